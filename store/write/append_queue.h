// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/executor.h"
#include "store/api/append_stage.h"
#include "store/write/log_writer.h"

namespace orbitmq::store {

// Queues appends for the log executor, which removes them in batches (decision 0019).
//
// Back-pressure is based on size and age. An append is rejected immediately if the queue is full, or if the
// oldest append has waited too long, which indicates a stalled log. The age limit is append_queue_age_max for
// a full queue and rises to kEmptyQueueAgeFactor times that for a nearly empty one, so that a short disk
// stall rejects nothing while there is capacity. An accepted append is written unless it has waited
// kExpiryAgeFactor times append_queue_age_max, by which time its sender has timed out.
//
// Threads: Push from any thread; Step on the log executor, RejectExpiredIncoming on the expiry executor.
class AppendQueue final {
 public:
  struct Dependencies {
    Clock& clock;
    Executor& log_executor;
    // Rejects expired appends while the log executor is blocked.
    Executor& expiry_executor;
    CommitLog& commit_log;
    LogWriter& writer;
    WriteState& write_state;
    StageTracker& stages;
    const StoreOptions& options;
    Task on_appended;      // `appended` may have risen, or waiters were added.
    Task on_need_segment;  // The spare segment has been used: create the next one, then call Signal.
  };
  explicit AppendQueue(Dependencies deps);

  void Push(AppendRequest&& request);
  // A closed queue rejects all appends. An append that races with Close is either rejected, or accepted and
  // reflected in drained(). A follower's queue starts out closed. Threads: any.
  void Close();
  void Open();
  // The error, with Apache's text, for an append to a follower, whose log only the leader's stream may write.
  static Status FollowerRejection();
  void Signal() { step_task_.Signal(); }
  // Call when `dispatched` has advanced. Threads: any.
  void OnDispatched() {
    if (blocked_by_dispatch_lag_.load()) Signal();
  }
  // Whether no append is queued or being written. Threads: any.
  bool drained() const { return pending_count_.load(std::memory_order_acquire) == 0; }
  // The size of the appends that are queued or being written.
  int64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  int64_t rejected_full_count() const { return rejected_full_count_.load(std::memory_order_relaxed); }
  int64_t rejected_count() const { return rejected_count_.load(std::memory_order_relaxed); }
  bool waits_for_segment() const { return waits_for_segment_.load(); }
  // How often the log had to wait for its next segment.
  int64_t segment_waits() const { return segment_waits_.load(std::memory_order_relaxed); }

  static constexpr int kEmptyQueueAgeFactor = 10;
  static constexpr int kExpiryAgeFactor = 12;

 private:
  Progress Step();
  // The age limit for the oldest append at the queue's current fill level.
  Duration AgeLimit() const;
  bool BlockedByDispatchLag();
  void RejectExpiredInBatch(MonoTime now);
  void RejectExpiredIncoming();
  // Fails `pending` with kBusy, naming the slow stage.
  void Reject(AppendRequest& pending, MonoTime oldest, MonoTime now);
  void RemoveFromCounts(std::span<const AppendRequest> removed);
  void PublishOldestQueuedTime();

  Dependencies deps_;
  Mutex mutex_;
  std::vector<AppendRequest> incoming_ ORBITMQ_GUARDED_BY(mutex_);
  bool closed_ ORBITMQ_GUARDED_BY(mutex_);
  std::atomic<int64_t> bytes_{0};
  std::atomic<int64_t> pending_count_{0};
  std::atomic<int64_t> rejected_count_{0};
  std::atomic<int64_t> rejected_full_count_{0};
  std::atomic<int64_t> segment_waits_{0};
  std::atomic<MonoTime> oldest_in_batch_{kNever};
  std::atomic<bool> waits_for_segment_{false};
  std::atomic<bool> blocked_by_dispatch_lag_{false};
  std::atomic<bool> expiry_check_posted_{false};
  // Owned by the log executor. batch_[next_..] is still to be written.
  std::vector<AppendRequest> batch_;
  size_t next_ = 0;
  CoalescedTask step_task_;
};

}  // namespace orbitmq::store
