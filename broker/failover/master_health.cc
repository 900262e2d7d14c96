// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/master_health.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/unfit_reasons.h"

namespace orbitmq::broker {
namespace {

// With a shorter span between samples, an ordinary write would look like a stall.
constexpr Duration kSampleSpanMin = std::chrono::milliseconds(100);
// A longer span means that the whole process was paused, which is not evidence of a slow disk.
constexpr Duration kSampleSpanMax = std::chrono::milliseconds(500);
constexpr Duration kStallTimeMax = std::chrono::milliseconds(1500);
constexpr int kStallDecayDivisor = 4;
constexpr std::string_view kLogStalled = "the disk is too slow: log writes have stalled";
constexpr Duration kTooFewReplicasMax = std::chrono::seconds(2);
// A slave saves up to this many files before it follows a new master, probably on the same kind of disk.
constexpr int kSavesBeforeFollowing = 8;
constexpr Duration kRequestThreadsHangTimeout = std::chrono::seconds(10);
// Equal disks fill together. The slaves report first, so that the role does not move to one of those.
constexpr Duration kLacksUnarchivedMax = std::chrono::seconds(4);
constexpr Duration kDiskFullMax = std::chrono::milliseconds(1500);  // Disks are checked every second.
constexpr Duration kUnfitHoldTime = std::chrono::seconds(30);

}  // namespace

void MasterHealth::MarkUnfit(std::string why, MonoTime now) {
  unfit_reason_ = std::move(why);
  unfit_until_ = now + kUnfitHoldTime;
}

std::string MasterHealth::Evaluate(const Sample& sample) {
  if (const Duration span = sample.time - last_sample_.time; span >= kSampleSpanMin) {
    const bool waited =
        last_sample_.appends_pending || sample.appends_rejected > last_sample_.appends_rejected;
    const Duration counted = std::min(span, kSampleSpanMax);
    stall_time_ += waited && sample.written == last_sample_.written ? counted : -counted / kStallDecayDivisor;
    stall_time_ = std::clamp<Duration>(stall_time_, Duration(0), kStallTimeMax);
    if (stall_time_ == kStallTimeMax) MarkUnfit(std::string(kLogStalled), sample.time);
    last_sample_ = sample;
  }
  if (!sample.too_few_replicas) enough_replicas_at_ = sample.time;
  if (!sample.lacks_unarchived) had_unarchived_at_ = sample.time;
  const bool full = sample.writable.reason() == Reason::kDiskFull;
  if (full && std::exchange(full_until_, sample.time + kUnfitHoldTime) <= sample.time)
    full_since_ = sample.time;
  const bool awaits_slaves = full && sample.is_master && sample.time - full_since_ < kDiskFullMax;
  if (!sample.writable.ok() && !awaits_slaves)
    return StrCat("the store is not writable: ", sample.writable.text());
  if (sample.time - sample.request_threads_alive_at > kRequestThreadsHangTimeout)
    return "the request threads are hanging";
  if (sample.time < unfit_until_) return unfit_reason_;
  // Equal disks are slow together. The slaves report first, so that the role does not move to one of those.
  if (!sample.is_master && stall_time_ >= kStallTimeMax / 2) return std::string(kLogStalled);
  if (sample.time - enough_replicas_at_ > kTooFewReplicasMax + kSavesBeforeFollowing * sample.save_time)
    return std::string(proto::kUnfitTooFewReplicas);
  if (sample.lacks_unarchived &&
      (!sample.is_master || sample.time - had_unarchived_at_ > kLacksUnarchivedMax))
    return "it lacks segments that are not in tiered storage yet";
  if (sample.slow_disk && sample.readable.ok())
    return "its disk has been much slower than those of the other replicas; it returns by itself, 30 s or "
           "more after the disk has recovered";
  return std::string(sample.readable.text());
}

}  // namespace orbitmq::broker
