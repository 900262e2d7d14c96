// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>

#include "client/runtime/blocking_wait.h"
#include "orbitmq/client_state.h"
#include "orbitmq/time.h"

namespace orbitmq::client {

// Limits the asynchronous sends in flight to a count and a number of bytes, and paces the sends of a producer
// that waits for capacity (decision 0128).
//
// Fixed limits admit more than a slow link can carry before the sends time out. Paced sends are therefore
// also limited by a window, which doubles with each round trip while sends complete quickly and halves while
// they do not.
//
// Threads: any. A Permit keeps its budget alive.
class AsyncBudget final : public std::enable_shared_from_this<AsyncBudget> {
 public:
  enum class Pacing : uint8_t { kUnpaced, kPaced };

  // `linger` is the delay that batching adds to a send on purpose.
  AsyncBudget(size_t count_max, size_t bytes_max, Duration linger = {});

  // The part of the budget held by one send, or by a batch of sends. Released on destruction.
  class Permit final {
   public:
    Permit(Permit&&) noexcept = default;
    Permit& operator=(Permit&&) = delete;
    ~Permit() {
      if (budget_) budget_->Release(*this);
    }

    bool paced() const { return pacing_ == Pacing::kPaced; }
    struct Sample {
      bool succeeded = false;
      Duration latency{0};
      Duration timeout{0};
      bool round_trip = true;  // False for a one-way send, whose latency ends when it has been written.
    };
    // Records how the send went. The window is adjusted when the permit is released.
    void RecordResult(const Sample& sample) { sample_ = sample; }

    size_t bytes() const { return bytes_; }
    // Takes over a later send's permit, which must have the same budget and pacing.
    void Merge(Permit later);
    // Splits off the permit of one merged send.
    Permit Split(size_t bytes);

   private:
    friend class AsyncBudget;
    Permit(std::shared_ptr<AsyncBudget> budget, size_t bytes, Pacing pacing, size_t bytes_ahead)
        : budget_(std::move(budget)), bytes_(bytes), pacing_(pacing), bytes_ahead_(bytes_ahead) {}

    std::shared_ptr<AsyncBudget> budget_;
    size_t count_ = 1;
    size_t bytes_ = 0;
    Pacing pacing_;
    size_t bytes_ahead_;  // The paced bytes that were in flight when this send was admitted.
    Sample sample_;
  };

  // Returns nullopt if the budget is exhausted or other sends are already waiting for the same capacity. A
  // message larger than the entire budget or window is admitted when nothing else is in flight.
  std::optional<Permit> TryAcquire(size_t bytes, Pacing pacing = Pacing::kUnpaced);

  // Waits for capacity, first come first served. Returns nullopt if no permit is released for
  // `stall_timeout`. Like BlockingWait, this is only for application threads. A blocked thread waits until a
  // quarter of the capacity is free, because waking it for every message would cost more than sending the
  // message.
  std::optional<Permit> Acquire(size_t bytes, Pacing pacing, Duration stall_timeout);

  // Counts like a released permit for `stall_timeout`: the sends in flight are throttled, not stuck.
  void RecordThrottling();

  ProducerStatistics Statistics() const;

 private:
  struct Waiter {
    size_t bytes = 0;
    Pacing pacing = Pacing::kUnpaced;
    bool admitted = false;
    size_t bytes_ahead = 0;
  };

  void Release(const Permit& permit);

  bool Fits(size_t bytes, Pacing pacing) const ORBITMQ_REQUIRES(mutex_);
  bool QuarterOfLimitsFree() const ORBITMQ_REQUIRES(mutex_);
  bool TryAdmit(Waiter& send) ORBITMQ_REQUIRES(mutex_);
  void Admit(Waiter& send) ORBITMQ_REQUIRES(mutex_);
  void AdmitWaiters() ORBITMQ_REQUIRES(mutex_);
  void AdjustWindow(const Permit& permit) ORBITMQ_REQUIRES(mutex_);

  const size_t count_max_;
  const size_t bytes_max_;
  const Duration linger_;

  mutable Mutex mutex_;
  Condition admitted_;
  size_t count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  size_t bytes_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  size_t paced_bytes_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  size_t window_bytes_ ORBITMQ_GUARDED_BY(mutex_);
  // The estimated latency of a send that does not queue behind others.
  std::optional<Duration> round_trip_ ORBITMQ_GUARDED_BY(mutex_);
  uint64_t progress_count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  std::deque<Waiter*> waiters_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::client
