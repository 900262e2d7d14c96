// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/env/file_system.h"
#include "common/env/log.h"
#include "store/api/store_options.h"
#include "store/log/segment_file.h"

namespace orbitmq::store {

// The log's segments and watermarks. LogWriter and ReplicaWriter write through active(); this class does not
// parse records.
//
// Threads: reads and watermarks from any thread; the other methods are grouped by thread below. The writer
// thread is the log executor or, on a follower, also the thread that delivers a chunk (ReplicaWriter). The
// sync executor is StoreExecutors::sync. Recovery runs before anything else. Invariants:
//   1. Only Truncate and ResetTo lower a watermark.
//   2. dispatched <= visible <= appended.
//   3. The segment list is an immutable snapshot, so readers never wait for a roll or a deletion.
class CommitLog final {
 public:
  using Segments = std::vector<std::shared_ptr<SegmentFile>>;
  CommitLog(FileSystem& files, Logger& log, const StoreOptions& options);

  // --- recovery
  // Opens every segment; a missing directory means an empty log. kCorrupt, with the option to set, if a
  // file's size is not segment_bytes. Only the last file may be shorter, because a crash can interrupt its
  // creation; it is extended to the full size.
  Status Load();
  // Writes the bytes in [from, to) again, unchanged, so that the next sync takes them to the disk.
  Status Rewrite(LogOffset from, LogOffset to);
  // Deletes the segments after `end` and zeroes the rest of the segment that contains it.
  Status TruncateInPlace(LogOffset end);
  // Initializes the watermarks: the next byte is written at `end`, and dispatch resumes at `dispatched` (at
  // most `end`). Creates the segment for the next byte if it is missing.
  struct Start {
    LogOffset end;
    LogOffset dispatched;
  };
  Status StartAt(const Start& start);

  // --- the writer thread
  std::shared_ptr<SegmentFile> active() const;
  // Activates the spare segment. Returns false if none is prepared yet.
  bool Roll();
  void AdvanceAppended(LogOffset to) {
    ORBITMQ_DCHECK(to.value >= appended_.load(), "`appended` decreases only in Truncate and ResetTo");
    appended_.store(to.value, std::memory_order_release);
  }

  // --- the sync executor
  Status SyncRange(LogOffset from, LogOffset to);
  // Starts writing the range to disk without waiting for the result.
  void StartWriteback(LogOffset from, LogOffset to);
  void AdvanceFlushed(LogOffset to) {
    ORBITMQ_DCHECK(to.value >= flushed_.load(), "`flushed` decreases only in Truncate and ResetTo");
    ORBITMQ_DCHECK(to.value <= appended_.load(), "`flushed` never passes `appended`");
    flushed_.store(to.value, std::memory_order_release);
  }

  // --- replication
  void SetConfirmed(LogOffset to) { confirmed_.store(to.value, std::memory_order_release); }
  // See ReplicaProgress::deliverable. Returns the previous value.
  LogOffset ExchangeDeliverable(LogOffset to) { return {deliverable_.exchange(to.value)}; }
  // Makes the log visible up to `to` even though it is not confirmed.
  void AllowUnconfirmedUpTo(LogOffset to) {
    visible_unconfirmed_to_.store(to.value, std::memory_order_release);
  }

  // --- the dispatch executor
  void AdvanceDispatched(LogOffset to) {
    ORBITMQ_DCHECK(to.value >= dispatched_.load(), "`dispatched` decreases only in Truncate and ResetTo");
    ORBITMQ_DCHECK(to.value <= appended_.load(), "`dispatched` never passes `appended`");
    dispatched_.store(to.value, std::memory_order_release);
  }

  // --- the disk executor
  // Creates the segment after the active one, unless it already exists.
  Status PrepareSpareSegment();
  // Removes the oldest segment, unless it is the active one, and deletes its file. Bytes held by readers stay
  // valid.
  Status DeleteOldestSegment();

  // --- the disk executor, while writes, syncs and dispatch are paused
  // Durably truncates the log at `end`, which must be within the log. Deletes the later segments, newest
  // first, and erases the rest of the one that contains `end`. Bytes held by readers stay valid. Errors are
  // fatal(), because watermarks and files may then disagree.
  Status Truncate(LogOffset end);
  // Discards all segments and continues with an empty one at `begin`. Errors as for Truncate.
  Status ResetTo(LogOffset begin);

  // --- any thread
  std::shared_ptr<const Segments> segments() const;
  // Null if no segment contains `at` (deleted, beyond the end, or missing).
  std::shared_ptr<SegmentFile> Find(LogOffset at) const { return Find(*segments(), at); }
  static std::shared_ptr<SegmentFile> Find(const Segments& segments, LogOffset at);
  // The first segment that begins at or after `at`; null when there is none.
  std::shared_ptr<SegmentFile> FirstAtOrAfter(LogOffset at) const;
  // Whether the record at `at` may be returned by reference instead of copied. True if this process wrote it
  // recently, so that it is in memory.
  bool CanReadByReference(LogOffset at, LogOffset appended) const {
    return appended - at <= reference_bytes_ && at >= end_at_startup_;
  }
  // Unmaps the segments that are too old for reads by reference. Otherwise mappings and resident pages would
  // grow with the log, and the page cache, which keeps mapped pages, could not drop pages that cold readers
  // have finished with. Unmapping is slow. Threads: the disk executor.
  void UnmapOldSegments();
  // Reads [at, at + count), which must be within one segment. Recent bytes are in memory and are returned by
  // reference. Older bytes are copied, so that the sending thread never waits for the disk and a read error
  // is reported as a status instead of a signal.
  Result<Bytes> Read(LogOffset at, size_t count) const;

  LogOffset min() const { return {min_.load(std::memory_order_acquire)}; }
  LogOffset appended() const { return {appended_.load(std::memory_order_acquire)}; }
  LogOffset flushed() const { return {flushed_.load(std::memory_order_acquire)}; }
  LogOffset dispatched() const { return {dispatched_.load(std::memory_order_acquire)}; }
  LogOffset confirmed() const { return {confirmed_.load(std::memory_order_acquire)}; }
  // See Watermarks in message_store.h.
  LogOffset visible() const;
  // The end for lookups by log offset. It ignores ReplicaProgress::deliverable, because a producer that did
  // not wait for the slaves refers to its record immediately, for example to end a transaction.
  LogOffset addressable() const { return needs_confirmation_ ? visible() : locally_safe(); }
  int64_t segment_bytes() const { return segment_bytes_; }
  const std::string& directory() const { return directory_; }

 private:
  LogOffset locally_safe() const;
  void Publish(Segments segments);
  Status RemoveFrom(size_t first);
  void LowerWatermarksTo(LogOffset end);
  Result<std::shared_ptr<SegmentFile>> OpenSegment(const DirEntry& entry, bool last);

  FileSystem& files_;
  Logger& log_;
  const std::string directory_;
  const int64_t segment_bytes_;
  const int64_t reference_bytes_;
  const bool sync_;
  const bool needs_confirmation_;
  LogOffset end_at_startup_;  // The end of the log when this process opened it. Never changes afterwards.

  std::atomic<int64_t> min_{0};
  std::atomic<int64_t> appended_{0};
  std::atomic<int64_t> flushed_{0};
  std::atomic<int64_t> dispatched_{0};
  std::atomic<int64_t> confirmed_{needs_confirmation_ ? 0 : INT64_MAX};
  std::atomic<int64_t> deliverable_{INT64_MAX};
  std::atomic<int64_t> visible_unconfirmed_to_{0};

  mutable Mutex mutex_;
  std::shared_ptr<const Segments> segments_ ORBITMQ_GUARDED_BY(mutex_);
  std::shared_ptr<SegmentFile> spare_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::store
