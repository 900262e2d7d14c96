// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/failure_limiter.h"

#include <algorithm>
#include <functional>

#include "remoting/access/limits.h"

namespace orbitmq::net {

bool FailureLimiter::AllowsAttempt(const HostAddress& from, std::string_view user) const {
  const MutexLock lock(mutex_);
  const auto found = by_address_.find(from.bytes);
  if (found == by_address_.end()) return true;
  const Buckets& buckets = found->second;
  const MonoTime forgotten_at = buckets[std::hash<std::string_view>()(user) % buckets.size()];
  return forgotten_at < clock_.Monotonic() + kBurst * kInterval;
}

void FailureLimiter::RecordFailure(const HostAddress& from, std::string_view user) {
  const MutexLock lock(mutex_);
  if (by_address_.size() == limits::kFailingAddressesMax && !by_address_.contains(from.bytes)) {
    const auto neighbour = by_address_.lower_bound(from.bytes);
    by_address_.erase(neighbour == by_address_.end() ? by_address_.begin() : neighbour);
  }
  Buckets& buckets = by_address_[from.bytes];
  MonoTime& forgotten_at = buckets[std::hash<std::string_view>()(user) % buckets.size()];
  forgotten_at = std::max(forgotten_at, clock_.Monotonic()) + kInterval;
}

}  // namespace orbitmq::net
