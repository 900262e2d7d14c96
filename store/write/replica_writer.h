// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <deque>

#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/executor.h"
#include "store/api/replicated_log.h"
#include "store/log/commit_log.h"
#include "store/write/write_state.h"

namespace orbitmq::store {

// Writes a follower's log by appending the leader's chunks as they arrive. Chunks contain only complete
// records, so a killed follower is never left with a partially received record.
//
// If nothing else is queued, Push writes a small chunk inline: one of the leader's clients is waiting for
// this follower's acknowledgement, and a round trip to the log executor takes longer than the write.
//
// Threads: Push, Signal, FailAll from any thread, but only one Push at a time; it may wait for the disk. Only
// one thread writes at any moment; LogWriter, the log's other writer, is idle on a follower. Invariant:
// chunks are written and completed in Push order.
class ReplicaWriter final {
 public:
  struct Dependencies {
    Executor& log_executor;
    Logger& log;
    CommitLog& commit_log;
    WriteState& write_state;
    const StoreOptions& options;
    Task on_appended;
    Task on_need_segment;
  };
  explicit ReplicaWriter(Dependencies deps);

  // If the chunk is written inline, `done` is called inline too.
  void Push(ReplicaChunk chunk, Completion<LogOffset> done);
  // Call when a blocked write may succeed: a segment is ready, disk space was freed, or dispatch caught up.
  void Signal() { step_task_.Signal(); }
  bool idle() const { return pending_count_.load(std::memory_order_acquire) == 0; }
  // Fails all queued chunks with `why`.
  void FailAll(const Status& why);
  // Runs `write` as the only writer, or not at all if a chunk is being written.
  template <class Write>
  void IfNotWriting(Write write) {
    if (!BeginWriting()) return;
    write();
    if (EndWriting()) Signal();
  }

 private:
  struct Pending {
    ReplicaChunk chunk;
    Completion<LogOffset> done;
  };
  Progress Step();
  // Returns false if another thread is writing. That thread then also writes the newly queued chunks.
  bool BeginWriting();
  // Returns whether another thread tried to write in the meantime.
  bool EndWriting();
  bool Requeue(Pending& pending, uint64_t failed);
  // Returns true if the chunk was written or permanently rejected.
  bool Write(Pending& pending);

  Dependencies deps_;
  std::atomic<int64_t> pending_count_{0};
  Mutex mutex_;
  std::deque<Pending> incoming_ ORBITMQ_GUARDED_BY(mutex_);
  bool writing_ ORBITMQ_GUARDED_BY(mutex_) = false;
  bool contended_ ORBITMQ_GUARDED_BY(mutex_) = false;
  uint64_t fail_all_count_ ORBITMQ_GUARDED_BY(mutex_) = 0;  // The number of FailAll calls.
  CoalescedTask step_task_;
};

}  // namespace orbitmq::store
