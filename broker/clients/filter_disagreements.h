// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/clock.h"
#include "common/base/memory_budget.h"
#include "common/base/mutex.h"
#include "common/filter/message_filter.h"

namespace orbitmq::broker {

// A filter that a consumer group uses for a topic, with one of the members that have it.
struct MemberFilter {
  std::string client_id;
  uint64_t peer = 0;  // The member's connection id, or 0 if that was before the broker's restart.
  SubscriptionData subscription;
  FilterRef filter;  // Null matches every message.
  // Both are set while the member is expected to reconnect.
  MonoTime absent_until = kNever;
  std::shared_ptr<const MemoryBudget::Units> reservation{};
};

// The different filters of a clustering group for one topic, by FilterKey.
using Disagreement = std::map<std::string, MemberFilter>;
using DisagreementRef = std::shared_ptr<const Disagreement>;

// Names two of the members and their filters. Requires at least two.
std::string Describe(const Disagreement& disagreement);

// The topics for which the members of a group have at least two filters. DisagreementTracker maintains it.
//
// Threads: any; one leaf lock, which Find does not take while all groups agree.
class FilterDisagreements final {
 public:
  using ByTopic = std::map<std::string, DisagreementRef, std::less<>>;
  using ByGroup = std::map<std::string, ByTopic, std::less<>>;

  // Null if the members agree.
  DisagreementRef Find(std::string_view group, std::string_view topic) const;
  ByTopic OfGroup(std::string_view group) const;
  ByGroup All() const;
  void Set(const std::string& group, ByTopic topics);

 private:
  mutable Mutex mutex_;
  ByGroup groups_ ORBITMQ_GUARDED_BY(mutex_);
  std::atomic<bool> empty_{true};
};

}  // namespace orbitmq::broker
