// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/env/log.h"
#include "store/api/message_store.h"
#include "store/queue/queue_directory.h"

namespace orbitmq::store {

// The bounds of one queue as stored in checkpoints. min and max are unit numbers.
struct QueueBounds {
  QueueKey queue;
  QueueOffset min;
  QueueOffset max;
  LogOffset end_log_offset;  // The end of the queue's newest record.
};

// The index of one queue: unit (entry) n holds the log position of message n.
//
// Format: files of file_units * 20 bytes, named by the byte offset of their first unit. Each unit is i64 log
// offset, i32 record size, i64 tags code, big-endian (docs/internals/store-format/indexes.md
// "Consume queues"). New units are buffered in memory (the tail) and written to the sparse files in batches.
// An idle queue has no descriptor, mapping or buffer, and shares its topic name and lock with other queues,
// so it costs about 130 bytes (bench/store_bench open).
//
// A batch queue (docs/internals/store-format/indexes.md "Batch queues") has one longer unit per record, so
// its unit numbers are not queue offsets. This is transparent to readers, which get a copy of the record's
// unit for each message in it. An ordinary queue stores the unit of an inner batch once per message, with
// the message's own tags code if the batch is packed.
//
// Threads: Put, WriteOut, ClearStaleUnits on the dispatch executor (recovery before that); RemoveExpired on
// the disk executor; AdvanceMin on either; reads from any thread. Invariants:
//   1. Unit n is stored at byte n * 20.
//   2. [min, max) is readable: from the files below `written_`, and from the tail above it.
//   3. Log offsets increase from one record to the next.
class ConsumeQueue final {
 public:
  // `number` must be unique among all queues, including deleted ones, since the store was opened.
  ConsumeQueue(QueueFiles& files, std::shared_ptr<const std::string> topic, QueueId id, uint32_t number)
      : files_(files),
        mutex_(files.locks[number % files.locks.size()]),
        topic_(std::move(topic)),
        id_(id),
        number_(number),
        batch_offsets_(files.unit_bytes == kBatchUnitBytes ? std::make_unique<OffsetRange>() : nullptr) {}

  const std::string& topic() const { return *topic_; }
  QueueId id() const { return id_; }
  QueueKey key() const { return {*topic_, id_}; }
  bool batched() const { return batch_offsets_ != nullptr; }
  OffsetRange range() const;
  QueueBounds bounds() const;
  LogOffset end_log_offset() const;  // As in bounds(), without copying the name.

  enum class PutOutcome : uint8_t {
    kStored,
    kDuplicate,       // The record is already in the queue.
    kTopicRecreated,  // The topic was deleted and re-created; the old units were dropped.
    kRejected,        // The record's queue offset is inconsistent with the queue. QueueTable logs it.
  };
  struct PutResult {
    PutOutcome outcome = PutOutcome::kStored;
    // State changes that QueueTable must track. became_dirty: the tail is no longer empty.
    // reached_write_threshold: the tail should be written out soon. bounds_became_dirty: the bounds changed
    // for the first time since TakeDirtyBounds.
    bool became_dirty = false;
    bool reached_write_threshold = false;
    bool bounds_became_dirty = false;
  };
  // See EncodeUnits for `tags_codes`.
  PutResult Put(const BatchUnit& record, std::span<const int64_t> tags_codes = {});
  PutResult Put(const QueueUnit& unit, QueueOffset at) { return Put(BatchUnit{unit, at}); }

  // Up to `count` units starting at `from`. They end before the first unreadable or zeroed one.
  std::vector<QueueUnit> Read(QueueOffset from, size_t count) const;
  // Like Read, but returns an error if a file cannot be opened or read, because a reader would skip units
  // that appear to be missing. It also returns zeroed units, and is empty only if the message has been hidden
  // or deleted.
  Result<std::vector<QueueUnit>> ReadUnlessHidden(QueueOffset from, size_t count) const;
  // The offset in `range` after the last unit that `is_before`, which must hold for all earlier ones too. It
  // is asked only about units that have a position. Errors: those of ReadUnlessHidden.
  Result<QueueOffset> PartitionPoint(OffsetRange range,
                                     const std::function<bool(const QueueUnit&)>& is_before) const;
  // The first offset in `range` whose record does not start below `position`.
  Result<QueueOffset> FirstOffsetFrom(OffsetRange range, LogOffset position) const {
    return PartitionPoint(range, [position](const QueueUnit& unit) { return unit.log_offset < position; });
  }
  // The unit just below range().min; nullopt if it is a filler, or its file has been deleted.
  Result<std::optional<QueueUnit>> LastHiddenUnit() const { return UnitBefore(unit_range().min); }

  // Where the oldest visible record starts; nullopt if there is none, and 0 if its unit is unreadable. Reads
  // a file only once per minimum.
  std::optional<LogOffset> OldestLogOffset();

  // The first offset that this process wrote in the last two spans of the log (QueueFiles::span_bits), or
  // INT64_MAX. Units from there on are most likely in the page cache. Reads no file.
  QueueOffset FirstRecentOffset(LogOffset log_end) const;

  // Writes the tail to the files. On failure it stays in memory for a retry.
  Status WriteOut(UnsyncedFiles& unsynced);

  // Replaces the encoded units from number `from` on, as far as the files hold them. Threads: the dispatch
  // executor.
  Status Overwrite(int64_t from, std::string_view units, UnsyncedFiles& unsynced);

  // Returns the bounds for a checkpoint and re-arms bounds_became_dirty. nullopt if the queue was removed.
  std::optional<QueueBounds> TakeDirtyBounds();

  // AdvanceMin raises min past the units of records below `log_min`, and returns true if this is the first
  // change since TakeDirtyBounds. RemoveExpired then deletes the files that contain only units below min.
  [[nodiscard]] bool AdvanceMin(LogOffset log_min);
  Status RemoveExpired();
  // Whether this is a light queue that has files, although all its records are below `log_min`.
  bool HasOnlyExpiredFiles(LogOffset log_min) const;
  // If so, deletes the files and directories but keeps the offsets. Threads: the dispatch executor.
  Status RemoveFilesIfExpired(LogOffset log_min);
  // Subsequent reads find nothing, and no further units are written to the files.
  void MarkRemoved();
  // Calls MarkRemoved, then durably deletes all files and the directory. Some may remain after an error.
  Status RemoveFiles();
  // Deletes a lite queue's files and directories without syncing. They may reappear after a power loss.
  Status DiscardFiles() const { return directory().RemoveAllExpired(); }

  // --- recovery
  // Finds the end as Apache does, by scanning from the third-last file to the first empty unit. Starts with
  // an earlier file if that file's units may belong to records at or above `synced_below`, because a power
  // loss may have left holes there.
  Status Load(LogOffset synced_below);
  Status Restore(const QueueBounds& bounds);
  // Marks the current units as written by an earlier process; see FirstRecentOffset.
  void MarkOpened();
  // Drops units of records at or above `log_end`.
  // Fillers at the new end keep their offsets from being reused. A follower drops them, because its leader
  // may have records there.
  enum class EndFillers : uint8_t { kKeep, kDrop };
  Status TruncateAbove(LogOffset log_end, EndFillers fillers = EndFillers::kKeep);
  // Zeroes the files above max, so that stale units are never mistaken for valid ones. Skips files that are
  // already clean.
  Status ClearUnitsPastEnd(UnsyncedFiles& unsynced);
  // MarkHasStaleUnits defers ClearUnitsPastEnd until the next WriteOut at the latest. ClearStaleUnits runs a
  // deferred ClearUnitsPastEnd.
  void MarkHasStaleUnits();
  Status ClearStaleUnits(UnsyncedFiles& unsynced);
  // Adds every file of the queue to `unsynced`, so that it will be synced.
  Status AddFilesToSync(UnsyncedFiles& unsynced) const { return directory().AddFilesToSync(unsynced); }

  // --- for UnitChecker; positions are unit numbers instead of queue offsets
  QueueDirectory directory() const { return {files_, *topic_, id_, number_}; }
  const RecordLocator& records() const { return files_.records; }
  OffsetRange unit_range() const;
  // The unit that holds message `at`, or the next one after a gap. For a batch queue, kNotFound outside
  // range().
  Result<int64_t> NumberOf(QueueOffset at) const;
  std::vector<QueueUnit> ReadUnits(QueueOffset from, size_t count) const;
  // Unlike ReadUnits, this also reads below the minimum. nullopt for a filler or a missing unit.
  Result<std::optional<QueueUnit>> UnitBefore(QueueOffset at) const;
  // Like UnitBefore(number + 1), with the offsets of the unit. Also nullopt after a read error.
  std::optional<BatchUnit> UnitAt(int64_t number) const;
  Result<std::vector<BatchUnit>> ReadBatchUnits(int64_t from, int64_t count) const;

 private:
  Result<std::vector<QueueUnit>> ReadMessages(QueueOffset from, size_t count) const;
  Result<std::vector<QueueUnit>> TryRead(QueueOffset from, size_t count) const;
  Result<std::vector<QueueUnit>> TryReadUnits(QueueOffset from, size_t count) const;  // By unit number.
  Status LoadBatchOffsetRange();
  Status WriteBatchEndChecksum() const;
  void Add(const BatchUnit& record, std::span<const int64_t> tags_codes) ORBITMQ_REQUIRES(mutex_);
  int64_t FirstRecentAt(int64_t log_end) const ORBITMQ_REQUIRES(mutex_);
  bool MarkBoundsDirty() ORBITMQ_REQUIRES(mutex_);
  std::string& tail() ORBITMQ_REQUIRES(mutex_);

  QueueFiles& files_;
  Mutex& mutex_;
  const std::shared_ptr<const std::string> topic_;
  const QueueId id_;
  const uint32_t number_;
  // Null unless this is a batch queue. The values are guarded by mutex_.
  const std::unique_ptr<OffsetRange> batch_offsets_;
  int64_t min_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  int64_t max_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  int64_t written_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  // The first offsets that this process wrote in the span of end_log_offset_, and since the span before it.
  int64_t first_in_span_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  int64_t first_recent_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  int64_t end_log_offset_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  // Where the record of unit min_ starts; -1 if unknown. Saves AdvanceMin a read per queue.
  int64_t oldest_log_offset_ ORBITMQ_GUARDED_BY(mutex_) = -1;
  std::unique_ptr<std::string> tail_ ORBITMQ_GUARDED_BY(mutex_);  // Null when empty.
  // The file containing unit `written_` still needs fillers.
  bool needs_leading_fillers_ ORBITMQ_GUARDED_BY(mutex_) = false;
  bool removed_ ORBITMQ_GUARDED_BY(mutex_) = false;
  bool files_expired_ ORBITMQ_GUARDED_BY(mutex_) =
      false;                                         // Set by RemoveFilesIfExpired until the next write.
  bool changed_ ORBITMQ_GUARDED_BY(mutex_) = false;  // Since TakeDirtyBounds.
  bool needs_clearing_ ORBITMQ_GUARDED_BY(mutex_) = false;  // See MarkHasStaleUnits.
};

}  // namespace orbitmq::store
