// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/slow_disk_detector.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

namespace orbitmq::controller {
namespace {

// Both margins are wide, because a master's disk also serves consumers, and that load would follow the role.
constexpr int64_t kSlowSyncFactor = 10;
constexpr int64_t kSlowSyncMicrosMin = 20'000;
constexpr Duration kSlowDiskAfter = std::chrono::seconds(15);
constexpr Duration kSlowDiskBackOffMin = std::chrono::seconds(30);
constexpr Duration kSlowDiskBackOffMax = std::chrono::minutes(32);
constexpr Duration kSlowDiskForgottenAfter = std::chrono::hours(1);

std::optional<int64_t> SyncMicrosOf(const GroupState& group, BrokerId id) {
  const auto found = group.heartbeats.find(id);
  if (found == group.heartbeats.end() || !found->second.alive()) return std::nullopt;
  return found->second.state.sync_micros;
}

}  // namespace

// The replica that stands aside still counts, so that it can take the place of a slower one.
bool SlowDiskDetector::IsSlowNow(const GroupState& group, BrokerId id) const {
  const auto counts = [&](BrokerId replica) {
    return replica == slow_ || group.record.in_sync.contains(replica);
  };
  const std::optional<int64_t> own = SyncMicrosOf(group, id);
  if (!counts(id) || own < kSlowSyncMicrosMin) return false;
  const auto faster = std::ranges::count_if(group.heartbeats, [&](const auto& other) {
    const std::optional<int64_t> micros = SyncMicrosOf(group, other.first);
    return counts(other.first) && micros && *micros <= *own / kSlowSyncFactor;
  });
  return faster >= std::max(2, group.heartbeats.at(id).state.min_in_sync_replicas.value_or(0));
}

void SlowDiskDetector::Update(const GroupState& group, MonoTime now) {
  if (IsSlowNow(group, slow_)) {
    BackOff& back_off = back_offs_[slow_];
    back_off.until = now + back_off.length;
    suspect_ = kNoBroker;
    return;
  }
  if (slow_ != kNoBroker && now >= back_offs_[slow_].until) slow_ = kNoBroker;
  std::erase_if(back_offs_,
                [now](const auto& entry) { return now - entry.second.until > kSlowDiskForgottenAfter; });
  const auto found =
      std::ranges::find_if(group.record.in_sync, [&](BrokerId id) { return IsSlowNow(group, id); });
  const BrokerId suspect = found == group.record.in_sync.end() ? kNoBroker : *found;
  if (std::exchange(suspect_, suspect) != suspect) suspect_since_ = now;
  if (suspect == kNoBroker || now - suspect_since_ < kSlowDiskAfter) return;
  slow_ = suspect;
  BackOff& back_off = back_offs_[slow_];
  back_off.length = std::clamp(2 * back_off.length, kSlowDiskBackOffMin, kSlowDiskBackOffMax);
  back_off.until = now + back_off.length;
}

}  // namespace orbitmq::controller
