// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <deque>

#include "common/env/coalesced_task.h"
#include "common/env/executor.h"
#include "common/env/log.h"
#include "store/api/topic_command.h"
#include "store/log/commit_log.h"
#include "store/write/queue_builder.h"
#include "store/write/write_state.h"

namespace orbitmq::store {

// Processes the records from `dispatched` to `visible`: adds each to its queue and the index, notifies the
// arrival listener, and advances `dispatched`. In between, it writes buffered units to the queue files.
//
// Threads: Signal, RunAt from any thread; the rest on the dispatch executor.
class Dispatcher final {
 public:
  struct Dependencies {
    Clock& clock;
    Logger& log;
    Executor& dispatch_executor;
    CommitLog& commit_log;
    QueueTable& queues;
    KeyIndex& index;
    QueueBuilder& builder;
    WriteState& write_state;
    const StoreOptions& options;
    ArrivalListener on_arrival;
    Task on_progress;  // `dispatched` has advanced.
    // Executes the command whose record is at `at`. Errors are retried as for a RunAt task.
    UniqueFunction<Status(const TopicCommand& command, LogOffset at)> execute;
  };
  explicit Dispatcher(Dependencies deps);

  void Start();
  void Signal() { step_task_.Signal(); }
  // Runs `task` when dispatch has reached exactly `at`. Tasks run in call order. Must be called before
  // anything above `at` becomes visible. If a task fails, dispatch stalls until it succeeds: a disk-full
  // error is retried, and any other error stops writes permanently (WriteState::Fail).
  void RunAt(LogOffset at, UniqueFunction<Status()> task);

  // The newest record dispatched, for the checkpoint.
  struct LastRecord {
    LogOffset log_offset;
    WallTime store_time;
  };

  // Keeps the dispatcher away from log, queues and index until Resume, so that they can be truncated.
  // Threads: the dispatch executor.
  void Pause() { paused_ = true; }
  // Truncates queues and index to match the log, which now ends at `to`, after the record `last`.
  // With `discard_all`, the log is empty and continues at `to`. Call between Pause and Resume.
  struct LogTruncation {
    LogOffset to;
    LastRecord last;
    bool discard_all = false;
  };
  Status Truncate(const LogTruncation& truncation);
  void Resume() {
    paused_ = false;
    step_task_.Signal();
  }

  void StartFrom(const LastRecord& last) { last_ = last; }
  const LastRecord& last() const { return last_; }
  // Writes the buffered units of up to `queues_max` queues to their files, and index entries according to
  // `index_mode`. Returns true if no queue has buffered units left.
  Result<bool> WriteOut(size_t queues_max, IndexFile::WriteMode index_mode);
  // The files that were written since the last call.
  UnsyncedFiles TakeUnsyncedFiles() { return std::exchange(unsynced_, {}); }
  void AddUnsyncedFiles(UnsyncedFiles unsynced);

 private:
  struct OffsetTask {
    LogOffset at;
    UniqueFunction<Status()> task;
  };
  Progress Step();
  // Background work between dispatch steps: writes out some queues and clears their stale units. Returns
  // kMore if work remains here or in dispatch (`dispatched`).
  Progress RunMaintenance(Progress dispatched);
  // Dispatches records of one segment from `at`; returns where it stopped.
  Result<LogOffset> DispatchRange(LogOffset at, LogOffset limit);
  bool IsOnlyPartlyVisible(LogOffset at, LogOffset limit, SegmentFile& segment) const;
  Status DispatchOne(const MessageView& record);
  void ArmTimer();
  // Runs the RunAt tasks whose offset has been reached. Returns false, and stalls, if one fails.
  bool RunDueTasks();
  // The offset of the next RunAt task. Nothing above it may be dispatched until the task has run.
  LogOffset NextTaskOffset() const;
  void Stall(const Status& why);

  Dependencies deps_;
  LastRecord last_;
  UnsyncedFiles unsynced_;
  mutable Mutex offset_tasks_mutex_;
  std::deque<OffsetTask> offset_tasks_ ORBITMQ_GUARDED_BY(offset_tasks_mutex_);
  QueueKey arrival_key_;  // Reused to avoid an allocation per record.
  bool stalled_ = false;
  bool paused_ = false;
  bool write_out_due_ = false;
  Timer timer_;
  CoalescedTask step_task_;
};

}  // namespace orbitmq::store
