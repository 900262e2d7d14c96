// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/config/config.h"

namespace orbitmq {

// The resources that all clients of a server share. Each has one row in limit_table.cc, from which its
// option, metrics, warnings, error text and documentation are derived (decision 0125).
enum class Limit : uint8_t {
  // All servers.
  kConnections,
  kRequestMemory,
  kPeerBacklog,
  kQueuedRequests,
  // Brokers only.
  kTopics,
  kLightQueues,
  kConsumerGroups,
  kConsumerOffsets,
  kClientMemory,
  kQueueLockMemory,
  kParkedRequests,
  kPopInFlight,
  kQueuedAcks,
  kLiteSubscriptions,
  kOpenTransactions,
  kUnconfirmedReplies,
  kAppendQueue,
};
inline constexpr size_t kLimitCount = static_cast<size_t>(Limit::kAppendQueue) + 1;

// Which limits a process has: those of every server, or those of a broker as well.
enum class LimitScope : uint8_t { kServer, kBroker };
constexpr size_t LimitCount(LimitScope scope) {
  return scope == LimitScope::kBroker ? kLimitCount : static_cast<size_t>(Limit::kTopics);
}

struct LimitSpec {
  Limit limit;
  std::string_view name;  // The value of the metrics' `limit` label.
  std::string_view option;
  int64_t default_capacity;
  IntRange range;
  Reload reload;
  std::string_view description;  // The option's documentation: what is counted, and in which unit.
  std::string_view holder;       // What the fair share applies to, for example "connection".
  std::string_view effect;       // What clients see at the limit; a sentence.
  std::string_view remedy;       // What an operator can do other than raising the option; an imperative.
};
const LimitSpec& SpecOf(Limit limit);

// The configured capacities, initially the defaults.
class LimitOptions final {
 public:
  LimitOptions();
  int64_t& operator[](Limit limit) { return capacities_[static_cast<size_t>(limit)]; }
  int64_t operator[](Limit limit) const { return capacities_[static_cast<size_t>(limit)]; }

 private:
  std::array<int64_t, kLimitCount> capacities_{};
};
const OptionTable<LimitOptions>& LimitOptionTable(LimitScope scope);

}  // namespace orbitmq
