// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <utility>

#include "store/queue/queue_table.h"
#include "store/write/append_queue.h"
#include "store/write/block_preparer.h"
#include "store/write/flusher.h"
#include "store/write/replica_acks.h"
#include "store/write/replica_writer.h"
#include "store/write/store_executors.h"

namespace orbitmq::store {

// Writes records to the log and completes each request once it is as durable as requested. A leader accepts
// appends and a follower accepts its leader's stream; a store never does both.
//
//   AppendQueue -> LogWriter -> (appended) -> Flusher -> (flushed) -> ReplicaAcks -> (replicated)
//   ReplicaWriter ----------------^
//
// Threads: any, except where noted.
class WritePath final {
 public:
  struct Dependencies {
    Env& env;
    StoreExecutors& executors;
    CommitLog& commit_log;
    const QueueTable& queues;
    WriteState& write_state;
    const StoreOptions& options;
    Task on_appended;  // `appended` may have risen.
    Task on_flushed;   // `flushed` may have risen, or flushing failed.
  };
  explicit WritePath(Dependencies deps);
  // Fails all pending requests. Call after the executors have stopped.
  void FailAllPending();

  void Append(AppendRequest&& request);
  void AppendReplica(ReplicaChunk chunk, Completion<LogOffset> done) {
    replica_writer_.Push(std::move(chunk), std::move(done));
  }
  // Fails the queued chunks of the leader's stream.
  void FailPendingChunks(const Status& why) { replica_writer_.FailAll(why); }
  // Call when a blocked write may succeed: memory or disk space was freed, or a new segment is ready.
  void Signal();
  // Call when `dispatched` has advanced.
  void OnDispatched();
  // Whether no writes are pending.
  bool idle() const { return append_queue_.drained() && replica_writer_.idle(); }

  LogRole role() const {
    return follower_.load(std::memory_order_acquire) ? LogRole::kFollower : LogRole::kLeader;
  }
  // Rejects further appends. Appends already accepted are still written.
  void BecomeFollower();
  // Both re-enable appends. BecomeLeader promotes a follower and runs on the log executor; new records
  // continue the old leader's queue offsets, so all its records must have been dispatched. ResumeLeading is
  // for a leader that failed to become a follower.
  void BecomeLeader();
  void ResumeLeading();

  // Creates the next segment unless it exists. Threads: the disk executor.
  void PrepareSpareSegment();
  // Initializes the next queue offsets from the ends of the queues. Call before the executors run, or on the
  // log executor.
  void LoadQueueOffsets();
  // Owned by the log executor.
  QueueOffsets& queue_offsets() { return writer_.offsets(); }

  Flusher& flusher() { return flusher_; }
  ReplicaAcks& acks() { return acks_; }
  const Histogram& StageTimes(AppendStage stage) const { return stages_.Times(stage); }
  void AddStats(MessageStore::Stats& stats) const;

 private:
  void OnAppended();
  void OnFlushed(int64_t bytes);
  void RequestSpareSegment();
  bool HasWaiters() const { return !waiters_.empty() || !acks_.empty(); }
  void ArmExpiry();
  void ExpireWaiters();

  Dependencies deps_;
  std::atomic<bool> follower_;
  StageTracker stages_;
  ReplicaAcks acks_;
  CommitWaiters waiters_;
  LogWriter writer_;
  AppendQueue append_queue_;
  ReplicaWriter replica_writer_;
  Flusher flusher_;
  BlockPreparer preparer_{deps_.commit_log};
  std::atomic<bool> preparing_spare_{false};
  std::atomic<bool> expiry_armed_{false};
  Timer expiry_timer_;  // Owned by the expiry executor.
};

}  // namespace orbitmq::store
