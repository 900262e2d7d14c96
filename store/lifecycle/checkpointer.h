// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <vector>

#include "common/env/env.h"
#include "store/api/store_files.h"
#include "store/lifecycle/checkpoint.h"
#include "store/write/dispatcher.h"
#include "store/write/flusher.h"

namespace orbitmq::store {

// Writes checkpoints. It captures the bounds of queues and index on the dispatch executor, flushes the log up
// to that point, syncs the queue files and the index on the disk executor, and only then writes the exact
// checkpoint and Apache's.
//
// Threads: the disk executor, except where noted. Invariant: only one checkpoint is written at a time;
// requests that arrive meanwhile trigger one more.
class Checkpointer final {
 public:
  struct Dependencies {
    FileSystem& files;
    Clock& clock;
    Logger& log;
    Executor& dispatch_executor;
    Executor& disk_executor;
    CommitLog& commit_log;
    QueueTable& queues;
    KeyIndex& index;
    Dispatcher& dispatcher;
    Flusher& flusher;
    WriteState& write_state;
    const StoreOptions& options;
  };
  explicit Checkpointer(Dependencies deps) : deps_(deps), file_(deps_.files, deps_.options.root) {}

  // Adopts the checkpoint that recovery found, and the offset where its scan began. Call before the
  // executors run.
  void StartFrom(const ApacheCheckpoint& found, LogOffset scan_begin) {
    apache_checkpoint_ = found;
    synced_below_ = scan_begin;
  }
  void Start();
  // Writes a checkpoint now (any thread). `done` runs on the disk executor.
  void Write(Completion<Done> done);
  // Call after removing queues, so that a checkpoint in progress captures them again, then call Write.
  // Threads: the dispatch executor.
  void NotifyQueuesRemoved() { removals_.fetch_add(1); }
  // Durably withdraws both checkpoints, and saves no other until EndTruncation. Call before truncating the
  // log below them.
  Status BeginTruncation(const Dispatcher::LogTruncation& truncation);
  // Call after the queues and the index were truncated, or the truncation failed, then call Write. Threads:
  // the dispatch executor.
  void EndTruncation();
  // The queue units of the records below this offset are on the disk. A failed checkpoint can raise it.
  LogOffset synced_below() const { return synced_below_; }

 private:
  struct Capture {
    ExactCheckpoint exact;
    UnsyncedFiles unsynced;
    Status index_written;
    int64_t removals = 0;
    bool full = false;  // `exact` holds all queues, not only those that changed.
  };
  void ArmTimer();
  void BeginCheckpoint();
  // Runs on the dispatch executor. Before capturing, writes the buffered units of all queues to their files
  // in `steps` batches, so that thousands of queues do not stall dispatch.
  void WriteOutTails(bool full, size_t steps);
  void CaptureBounds(bool full, Status index_written);
  void SyncNextFiles();
  Status TrySyncFileSystem(StoreFile tree);
  Status SyncFile(const std::string& path);
  void CaptureAgain();
  bool QueueFilesSuffice() const;
  Status Save();
  void FinishCheckpoint(const Status& status);

  Dependencies deps_;
  ApacheCheckpoint apache_checkpoint_;  // The current contents of the file.
  ExactCheckpointFile file_;
  LogOffset saved_dispatched_{-1};
  LogOffset synced_below_{};
  std::atomic<int64_t> removals_{0};
  std::atomic<bool> truncating_{false};
  bool busy_ = false;
  std::vector<Completion<Done>> next_callbacks_;
  std::vector<Completion<Done>> current_callbacks_;
  std::unique_ptr<Capture> capture_;
  Timer timer_;
};

}  // namespace orbitmq::store
