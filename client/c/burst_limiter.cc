// SPDX-License-Identifier: Apache-2.0
#include "client/c/burst_limiter.h"

#include <utility>

#include "client/c/handle.h"
#include "client/runtime/blocking_wait.h"
#include "common/base/mutex.h"

namespace orbitmq::client::c {
namespace {

// One-way sends have no callback that could wake a caller, so it polls.
constexpr Millis kBacklogPoll{5};
constexpr int kPollsMax = 40;

void SleepUntilNextPoll() {
  Mutex mutex;
  Condition never;
  const MutexLock lock(mutex);
  never.WaitFor(mutex, kBacklogPoll, [] { return false; });
}

}  // namespace

void BurstLimiter::Pace(const std::function<size_t()>& memory_bytes) {
  // Memory is released only when later callbacks start.
  if (HandleCallbackScope::Inside(this)) return;
  bool moved = false;
  int polls = 0;
  for (size_t bytes = memory_bytes(); bytes >= kPacedBytes; ++polls) {
    if (stalled_) return;
    if (polls == kPollsMax) {
      if (moved) return;
      ++stall_count_;
      stalled_ = true;
      return;
    }
    SleepUntilNextPoll();
    const size_t before = std::exchange(bytes, memory_bytes());
    moved |= bytes < before;
  }
  if (stalled_) stalled_ = false;
}

SendCallback BurstLimiter::Track(SendCallback callback) {
  return [self = shared_from_this(), stalls = stall_count_.load(),
          then = std::move(callback)](SendOutcome&& outcome) {
    // A send that started after the stall proves nothing: it may have gone to another broker.
    if (outcome.ok() && stalls != self->stall_count_) self->stalled_ = false;
    const HandleCallbackScope scope(self.get());
    if (then) then(std::move(outcome));
  };
}

}  // namespace orbitmq::client::c
