// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>

#include "common/base/clock.h"
#include "common/env/env.h"
#include "common/env/log.h"
#include "store/api/topic_command.h"
#include "store/lifecycle/checkpoint.h"
#include "store/lifecycle/log_tail.h"
#include "store/write/dispatcher.h"

namespace orbitmq::store {

// Makes the log, queues and index of a store consistent, whatever state a crash left them in:
//
//  1. The exact checkpoint, if present and consistent with the files, provides the bounds of queues and index
//     and the start of the scan. Otherwise the bounds come from the files, and the scan starts where Apache's
//     would.
//  2. The scan verifies every record, including its record CRC if OrbitMQ wrote one, and dispatches it again,
//     which is idempotent. If the disk is full, new queue units stay in memory and the dispatcher completes
//     the index later, so that the store can still be opened, read and cleaned.
//  3. The log is truncated after the last complete record, and queues and index are truncated to match.
//
// Recovery fails if the newest segments, or all of them, are missing, or if the queues were built from a
// different log (decision 0070): most likely a disk is not mounted, or the wrong one is. It also fails if the
// log is corrupt before its end; see LogTail.
//
// Threads: one, before the store's executors run.
class Recovery final {
 public:
  struct Dependencies {
    FileSystem& files;
    Clock& clock;
    Logger& log;
    const StoreOptions& options;
    CommitLog& commit_log;
    QueueTable& queues;
    KeyIndex& index;
    DeletedTopics& deleted;
    DeletedTopics& purged;
    QueueBuilder& builder;
    std::string boot_id;   // Of this machine. Empty if unknown.
    WallTime failed_at{};  // When the store last failed, as far as that was recorded.
  };
  explicit Recovery(Dependencies deps) : deps_(deps) {}

  struct Outcome {
    RecoveryReport report;
    Dispatcher::LastRecord last;  // Newest record of the log.
    Dispatcher::LastRecord
        last_dispatched;     // Newest record in queues and index; `last` unless the disk is full.
    Status disk_full;        // The error if queues or index are waiting for disk space, otherwise OK.
    UnsyncedFiles unsynced;  // Queue files that recovery wrote and did not sync.
    ApacheCheckpoint apache_checkpoint;  // As read from disk.
    CrcRanges crc_ranges;                // The ranges that are still valid, up to the log's end.
  };
  Result<Outcome> Run();

 private:
  enum class Source : uint8_t { kExact, kFiles };
  // Returns true if the exact checkpoint was used.
  Result<bool> TryExactCheckpoint(const Result<ExactCheckpoint>& exact);
  Status LoadEvidence(const Result<ExactCheckpoint>& exact);
  Status RewriteUnflushedTail();
  Result<bool> IsStale(const ExactCheckpoint& exact);
  Status StartFromFiles();
  Status BeginRebuild();
  // Both fail if the checkpoints or the queues refer to missing segments.
  Status CheckAgainstCheckpoints(const Result<ExactCheckpoint>& exact) const;
  Status CheckAgainstQueues(LogOffset queues_end) const;
  // Fails if the queues were built from a different log. Ignores the units of records at or above
  // `synced_below`, which are rebuilt anyway.
  Status CheckQueuesMatchLog(LogOffset synced_below) const;
  std::optional<LogOffset> FindConflictingRecord(const MessageView& record) const;
  // Completes topic deletions that a crash interrupted.
  Status FinishDeletions();
  Result<LogOffset> FindSyncedBoundary();
  Status Scan(LogTail& tail);
  Status Execute(const TopicCommand& command, const MessageView& record);
  Status AddToQueueAndIndex(const MessageView& record);
  Status WriteOut(size_t queues_max, IndexFile::WriteMode index_mode);
  // If `why` is a disk-full error, defers all further queue and index writes and returns OK.
  Status DeferIfDiskFull(const Status& why);
  Status TruncateLog(LogTail& tail);
  Status TruncateQueues();
  void HidePurgedAndExpired();

  Dependencies deps_;
  Outcome out_;
  Source source_ = Source::kFiles;
  LogOffset scan_begin_;
  bool queue_lost_ = false;     // If set, queues are rebuilt from the entire log.
  LogOffset dispatch_from_;     // Records below are only checked.
  LogOffset dispatched_end_;    // Records below are in queues and index.
  int64_t buffered_units_ = 0;  // Units buffered since the disk filled up.
  LogOffset log_end_;
  LogOffset log_min_before_;
  LogTail::Evidence evidence_;
  TopicFloors floors_;  // From the scanned records.
};

// The contents of <root>/abort while `process` uses the store: its id, as in Apache's broker, the machine's
// boot id, and the token of CrcRanges. Write it only after recovery has synced the log.
std::string AbortFileText(const ProcessIdentity& process, uint64_t token);

}  // namespace orbitmq::store
