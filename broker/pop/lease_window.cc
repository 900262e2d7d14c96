// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/lease_window.h"

#include <algorithm>
#include <chrono>

namespace orbitmq::broker {
namespace {

// A fast consumer may prefetch this much work, which hides the latency of its receives.
constexpr Duration kPrefetchTime = Millis(250);
constexpr Duration kLeaseProbeDelayMin = std::chrono::seconds(30);

}  // namespace

void LeaseWindow::AddHeld(MonoTime popped_at, int64_t change) {
  if (popped_at < counted_from_) return;
  // The next jobs of a consumer that has been idle may be slow. If they are fast again, so is the regrowth.
  if (change > 0 && has_grown() && job_time_ < kPrefetchTime &&
      popped_at - last_completed_ > 2 * TargetTime())
    Restart(popped_at);
  if (round_start_ == kNever && change > 0) round_start_ = popped_at;
  counted_total_ += change;
  if ((counted_[popped_at] += change) == 0) counted_.erase(popped_at);
}

void LeaseWindow::RecordCompleted(MonoTime popped_at, int64_t count, MonoTime now) {
  counted_from_ = std::max(counted_from_, popped_at);
  while (!counted_.empty() && counted_.begin()->first < counted_from_)
    counted_total_ -= counted_.extract(counted_.begin()).mapped();
  last_completed_ = now;
  if (popped_at < sampled_from_) return;
  round_count_ += count;
  round_mean_ += (now - popped_at - round_mean_) * count / round_count_;
  // Jobs that began together end together, so a shorter round would overstate the pace.
  if (round_count_ >= kSizeMin && now - round_start_ >= round_mean_) EndRound(now);
}

Duration LeaseWindow::TargetTime() const { return 2 * job_time_ + kPrefetchTime; }

// While the consumer has idle threads, messages take no longer than a job, and the window doubles.
void LeaseWindow::EndRound(MonoTime now) {
  // Jobs that have become slower shrink the window to its minimum, where their time is measured afresh.
  job_time_ = has_grown() ? std::min(job_time_, round_mean_) : round_mean_;
  const Duration target = TargetTime();
  const std::chrono::duration<double> elapsed = std::max<Duration>(now - round_start_, Millis(1));
  const auto paced = static_cast<int64_t>(static_cast<double>(round_count_) * (target / elapsed));
  const bool had_grown = has_grown();
  // A low pace without waiting messages only shows that there was little to do.
  size_ = std::max(paced, round_mean_ > target ? kSizeMin : size_);
  round_start_ = now;
  round_count_ = 0;
  round_mean_ = {};
  if (had_grown && !has_grown()) Restart(now);
}

void LeaseWindow::Restart(MonoTime now) {
  size_ = kSizeMin;
  sampled_from_ = now;
  round_start_ = kNever;
  round_count_ = 0;
  round_mean_ = {};
}

size_t LeaseWindow::Available(MonoTime now) const {
  // If jobs become slow, the round that would shrink the window ends only when they do.
  const bool overdue = !counted_.empty() && now - counted_.begin()->first > 2 * TargetTime();
  const int64_t size = overdue ? kSizeMin : size_;
  // Waiting for room for several messages saves receives.
  if (const int64_t room = size - counted_total_; room >= std::min(size / 4, kSizeMin))
    return static_cast<size_t>(room);
  // If all were lost on their way, only a later message can show it. The pauses double, so that a consumer
  // with very long jobs gets few such messages.
  const MonoTime oldest = counted_.begin()->first;
  const MonoTime newest = counted_.rbegin()->first;
  return now - std::max(newest, last_completed_) >= std::max(kLeaseProbeDelayMin, newest - oldest) ? 1 : 0;
}

}  // namespace orbitmq::broker
