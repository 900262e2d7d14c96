// SPDX-License-Identifier: Apache-2.0
#include "store/write/commit_waiters.h"

#include <algorithm>
#include <iterator>

#include "common/base/strings.h"
#include "common/env/wake_batch.h"

namespace orbitmq::store {
namespace {
// Completions per wake-up of the threads that send the responses. Keeps wake-ups rare without making the
// first response wait for the last.
constexpr size_t kWaitersPerWake = 128;
}  // namespace

void CommitWaiters::Add(std::vector<Waiter>& waiters) {
  if (waiters.empty()) return;
  {
    const MutexLock lock(mutex_);
    if (waiting_.empty()) {
      waiting_.swap(waiters);
    } else {
      waiting_.insert(waiting_.end(), std::make_move_iterator(waiters.begin()),
                      std::make_move_iterator(waiters.end()));
    }
  }
  waiters.clear();
}

std::vector<CommitWaiters::Waiter> CommitWaiters::TakeFirst(size_t count) {
  std::vector<Waiter> taken;
  if (first_waiting_ == 0 && count == waiting_.size()) {
    taken.swap(waiting_);
    return taken;
  }
  const auto begin = waiting_.begin() + static_cast<std::ptrdiff_t>(first_waiting_);
  taken.assign(std::make_move_iterator(begin),
               std::make_move_iterator(begin + static_cast<std::ptrdiff_t>(count)));
  first_waiting_ += count;
  if (first_waiting_ > waiting_.size() / 2) {
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(first_waiting_));
    first_waiting_ = 0;
  }
  return taken;
}

void CommitWaiters::CompleteUpTo(LogOffset flushed) {
  std::vector<Waiter> covered;
  {
    const MutexLock lock(mutex_);
    size_t end = first_waiting_;
    while (end < waiting_.size() && waiting_[end].end <= flushed) ++end;
    if (end == first_waiting_) return;
    covered = TakeFirst(end - first_waiting_);
  }
  std::vector<Waiter> to_replicate;
  if (next_stage_) {
    const auto rest = std::stable_partition(covered.begin(), covered.end(),
                                            [](const Waiter& waiter) { return !waiter.needs_replicas; });
    to_replicate.assign(std::make_move_iterator(rest), std::make_move_iterator(covered.end()));
    covered.erase(rest, covered.end());
  }
  Complete(covered);
  if (!to_replicate.empty()) next_stage_(to_replicate);
}

void CommitWaiters::Complete(std::vector<Waiter>& waiters) {
  for (size_t i = 0; i < waiters.size();) {
    const WakeBatch wakes;
    const size_t end = std::min(waiters.size(), i + kWaitersPerWake);
    for (; i < end; ++i) waiters[i].done(std::move(waiters[i].receipt));
  }
}

void CommitWaiters::Waiter::Fail(const Status& why, DurabilityFailure failure) {
  if (why.code() != StatusCode::kUnknown) return done(why);
  done({why, {std::move(receipt), failure}});
}

void CommitWaiters::Expire(MonoTime now, Duration timeout) {
  std::vector<Waiter> expired;
  {
    const MutexLock lock(mutex_);
    size_t end = first_waiting_;
    while (end < waiting_.size() && waiting_[end].deadline <= now) ++end;
    expired = TakeFirst(end - first_waiting_);
  }
  const int64_t timeout_ms = std::chrono::duration_cast<Millis>(timeout).count();
  for (Waiter& waiter : expired) {
    waiter.Fail(Status(StatusCode::kUnknown,
                       StrCat("the log up to offset ", waiter.end.value,
                              " was written, but not synced within ", timeout_ms, " ms (syncFlushTimeout)"))
                    .WithPersisted(Persisted::kMaybe),
                DurabilityFailure::kNotSynced);
  }
}

void CommitWaiters::FailAll(const Status& why) {
  std::vector<Waiter> all;
  {
    const MutexLock lock(mutex_);
    all = TakeFirst(waiting_.size() - first_waiting_);
  }
  const Status failure = why.WithFatal().WithPersisted(Persisted::kMaybe);
  for (Waiter& waiter : all) waiter.Fail(failure, DurabilityFailure::kNotSynced);
}

bool CommitWaiters::empty() const {
  const MutexLock lock(mutex_);
  return waiting_.empty();
}

std::optional<MonoTime> CommitWaiters::next_deadline() const {
  const MutexLock lock(mutex_);
  if (waiting_.empty()) return std::nullopt;
  return waiting_[first_waiting_].deadline;
}

}  // namespace orbitmq::store
