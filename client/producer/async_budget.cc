// SPDX-License-Identifier: Apache-2.0
#include "client/producer/async_budget.h"

#include <algorithm>
#include <utility>

namespace orbitmq::client {
namespace {

// A link of 1 Mbit/s carries the initial window in about a second.
constexpr size_t kInitialWindowBytes = size_t{128} << 10;
constexpr size_t kWindowBytesMin = size_t{16} << 10;
// Sends may queue for this fraction of their timeout. The window reacts one round trip late, so the delay can
// reach twice that; the rest is a margin for retries and for a link that suddenly slows down.
constexpr int kTimeoutToQueueDelay = 8;
// Heartbeats and other requests share the connection and have their own, shorter timeouts.
constexpr Duration kQueueDelayTargetMax = std::chrono::milliseconds(500);

}  // namespace

AsyncBudget::AsyncBudget(size_t count_max, size_t bytes_max, Duration linger)
    : count_max_(count_max), bytes_max_(bytes_max), linger_(linger), window_bytes_(kInitialWindowBytes) {}

void AsyncBudget::Permit::Merge(Permit later) {
  ORBITMQ_DCHECK(later.budget_ == budget_ && later.pacing_ == pacing_, "only permits of one kind merge");
  count_ += later.count_;
  bytes_ += later.bytes_;
  later.budget_.reset();
}

AsyncBudget::Permit AsyncBudget::Permit::Split(size_t bytes) {
  if (count_ == 1) return std::move(*this);
  --count_;
  bytes_ -= bytes;
  return {budget_, bytes, pacing_, std::exchange(bytes_ahead_, bytes_ahead_ + bytes)};
}

bool AsyncBudget::Fits(size_t bytes, Pacing pacing) const {
  if (pacing == Pacing::kPaced && paced_bytes_ > 0 && paced_bytes_ + bytes > window_bytes_) return false;
  return count_ == 0 || (count_ < count_max_ && bytes <= bytes_max_ && bytes_ <= bytes_max_ - bytes);
}

bool AsyncBudget::QuarterOfLimitsFree() const {
  return count_ <= count_max_ - std::max<size_t>(count_max_ / 4, 1) && bytes_ <= bytes_max_ - bytes_max_ / 4;
}

bool AsyncBudget::TryAdmit(Waiter& send) {
  // An unpaced send may overtake sends that are waiting only for the window.
  const bool behind_waiters = !waiters_.empty() && (send.pacing == Pacing::kPaced || !QuarterOfLimitsFree());
  if (!behind_waiters && Fits(send.bytes, send.pacing)) Admit(send);
  return send.admitted;
}

void AsyncBudget::Admit(Waiter& send) {
  send.admitted = true;
  send.bytes_ahead = paced_bytes_;
  ++count_;
  bytes_ += send.bytes;
  if (send.pacing == Pacing::kPaced) paced_bytes_ += send.bytes;
}

std::optional<AsyncBudget::Permit> AsyncBudget::TryAcquire(size_t bytes, Pacing pacing) {
  const MutexLock lock(mutex_);
  Waiter send{bytes, pacing};
  if (!TryAdmit(send)) return std::nullopt;
  return Permit(shared_from_this(), bytes, pacing, send.bytes_ahead);
}

std::optional<AsyncBudget::Permit> AsyncBudget::Acquire(size_t bytes, Pacing pacing, Duration stall_timeout) {
  const MutexLock lock(mutex_);
  Waiter waiter{bytes, pacing};
  if (!TryAdmit(waiter)) waiters_.push_back(&waiter);
  while (!waiter.admitted) {
    const uint64_t progress_before = progress_count_;
    admitted_.WaitFor(mutex_, stall_timeout, [&waiter] { return waiter.admitted; });
    if (waiter.admitted || progress_count_ != progress_before) continue;
    // The sends in flight are stuck, so stop waiting for a quarter of the capacity.
    AdmitWaiters();
    if (waiter.admitted) break;
    std::erase(waiters_, &waiter);
    AdmitWaiters();
    return std::nullopt;
  }
  return Permit(shared_from_this(), bytes, pacing, waiter.bytes_ahead);
}

void AsyncBudget::AdmitWaiters() {
  const size_t waiting = waiters_.size();
  for (; !waiters_.empty() && Fits(waiters_.front()->bytes, waiters_.front()->pacing); waiters_.pop_front()) {
    Admit(*waiters_.front());
  }
  if (waiters_.size() < waiting) admitted_.NotifyAll();
}

void AsyncBudget::AdjustWindow(const Permit& permit) {
  const auto& [succeeded, latency, timeout, is_round_trip] = permit.sample_;
  // A send that did not queue may also raise the estimate, as after a move to a distant broker. Once the
  // window cannot shrink any further, a send within it counts as one.
  const bool unqueued = permit.bytes_ahead_ < (window_bytes_ == kWindowBytesMin ? kWindowBytesMin : 1);
  if (succeeded && is_round_trip && (!round_trip_ || latency < *round_trip_ || unqueued))
    round_trip_ = latency;
  const Duration unavoidable = std::max(linger_, round_trip_.value_or(Duration::zero()));
  const Duration queue_delay_max =
      std::clamp((timeout - unavoidable) / kTimeoutToQueueDelay, Duration::zero(), kQueueDelayTargetMax);
  if (latency > unavoidable + queue_delay_max) {
    window_bytes_ = std::max(window_bytes_ - std::min(window_bytes_, permit.bytes_ / 2), kWindowBytesMin);
  } else if (succeeded && (!waiters_.empty() || paced_bytes_ >= window_bytes_ / 2)) {
    // Only a window that is in use has shown that the link can carry it.
    window_bytes_ = std::min(window_bytes_ + permit.bytes_, std::max(bytes_max_, kWindowBytesMin));
  }
}

void AsyncBudget::Release(const Permit& permit) {
  const MutexLock lock(mutex_);
  ORBITMQ_DCHECK(count_ >= permit.count_ && bytes_ >= permit.bytes_, "a permit is released once");
  if (permit.paced()) {
    AdjustWindow(permit);
    paced_bytes_ -= permit.bytes_;
  }
  count_ -= permit.count_;
  bytes_ -= permit.bytes_;
  ++progress_count_;
  if (!waiters_.empty() && QuarterOfLimitsFree() && paced_bytes_ <= window_bytes_ - window_bytes_ / 4) {
    AdmitWaiters();
  }
}

void AsyncBudget::RecordThrottling() {
  const MutexLock lock(mutex_);
  ++progress_count_;
}

ProducerStatistics AsyncBudget::Statistics() const {
  const MutexLock lock(mutex_);
  return {count_, bytes_};
}

}  // namespace orbitmq::client
