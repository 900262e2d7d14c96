// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string_view>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/message/message_codec.h"

namespace orbitmq::net {

// Limits how fast one address can guess the password of one user. Other addresses are never affected, and
// other users at the same address only if their names share a hash bucket.
//
// Threads: any; one leaf lock.
class FailureLimiter final {
 public:
  static constexpr int32_t kBurst = 50;
  static constexpr Duration kInterval = std::chrono::milliseconds(100);  // Between failures after the burst.

  explicit FailureLimiter(const Clock& clock) : clock_(clock) {}

  bool AllowsAttempt(const HostAddress& from, std::string_view user) const;
  void RecordFailure(const HostAddress& from, std::string_view user);

 private:
  // Per bucket, the time at which its failures are forgotten.
  using Buckets = std::array<MonoTime, 64>;
  using Address = std::array<uint8_t, 16>;

  const Clock& clock_;
  mutable Mutex mutex_;
  std::map<Address, Buckets> by_address_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::net
