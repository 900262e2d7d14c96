// SPDX-License-Identifier: Apache-2.0
#include "broker/service/retention_hold.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kHoldPollMin = std::chrono::milliseconds(5);
constexpr Duration kHoldPollMax = std::chrono::milliseconds(200);
// A slave may replay a journal for each poll. This bounds the share of the executor's time that polls take.
constexpr int kHoldPollDelayFactor = 20;
// Longer than a master takes to detect a dead slave, but bounded so that a stuck slave cannot fill the disk.
constexpr Duration kHoldForSlavesMax = std::chrono::seconds(30);
constexpr Duration kHoldWarnAfter = std::chrono::minutes(15);

}  // namespace

bool HasMessageBelow(store::MessageStore& store, const QueueKey& queue, int64_t from, LogOffset end) {
  const store::OffsetRange range = store.Range(queue).value_or(store::OffsetRange{});
  const QueueOffset first = std::max(QueueOffset{from}, range.min);
  if (first >= range.max) return false;
  const auto units = store.ReadUnits(queue, first, 1);
  if (units.empty() || units.front().log_offset < end) return true;
  // The unit may be corrupt, and the search checks its result against the log.
  const auto first_above = store.FirstOffsetFrom(queue, end);
  return !first_above.ok() || *first_above > first;
}

RetentionHold::RetentionHold(Dependencies deps) : deps_(std::move(deps)) {
  const std::string name = StrCat("the pending messages of ", deps_.service);
  deps_.store.AddDeletionListener(name, [this, &executor = deps_.executor](store::ExpiringSegment file) {
    executor.Post([this, file = std::move(file)]() mutable {
      held_ = HeldSegment{std::move(file), deps_.env.clock().Monotonic() + kHoldWarnAfter, kHoldPollMin};
      Poll();
    });
  });
}

void RetentionHold::Poll() {
  CHECK_ON(deps_.executor);
  HeldSegment& held = *held_;
  const MonoTime poll_start = deps_.env.clock().Monotonic();
  if (!SafeToDelete(held)) {
    const MonoTime now = deps_.env.clock().Monotonic();
    if (now >= held.warn_at) {
      held.warn_at = kNever;
      deps_.env.log().Warn(
          "keeping an old segment until the master has copied and replicated its pending messages",
          {{"service", deps_.service}, {"file_begin", held.file.begin.value}});
    }
    // Once the segment is superseded, a poll only compares watermarks.
    const Duration next_cost = held.superseded ? Duration{} : now - poll_start;
    const Duration poll_delay = std::max(held.poll_delay, next_cost * kHoldPollDelayFactor);
    held.poll_delay = std::min(held.poll_delay * 2, kHoldPollMax);
    timer_ = deps_.executor.PostAt(now + poll_delay, [this] { Poll(); });
    return;
  }
  timer_.Cancel();
  held.file.release();
  held_.reset();
}

bool RetentionHold::SafeToDelete(HeldSegment& held) {
  const store::ReplicatedLog& log = deps_.store.replication();
  const MonoTime now = deps_.env.clock().Monotonic();
  SupersededState state{deps_.terms.latest(), log.generation()};
  if (!held.superseded || held.superseded->term != state.term ||
      held.superseded->generation != state.generation) {
    held.superseded.reset();
    const SegmentUse use = deps_.prepare_deletion({held.file.begin, held.file.end});
    if (use != SegmentUse::kSuperseded) return use == SegmentUse::kUnused;
    state.log_end = deps_.store.watermarks().appended;
    state.slaves_deadline = now + kHoldForSlavesMax;
    held.superseded = std::move(state);
    held.poll_delay = kHoldPollMin;
  }
  // Copies that exist only on this broker are truncated if another replica takes over. Without the old
  // segment this broker would then be missing those messages, and would lose them if it became master again.
  const LogOffset log_end = held.superseded->log_end;
  if (deps_.store.watermarks().durable() < log_end) return false;
  return log.role() == store::LogRole::kFollower || log.fully_replicated() >= log_end ||
         now >= held.superseded->slaves_deadline;
}

}  // namespace orbitmq::broker
