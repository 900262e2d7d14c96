// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "store/index/key_index.h"
#include "store/log/commit_log.h"
#include "store/log/crc_ranges.h"
#include "store/queue/queue_table.h"
#include "store/read/cold_reads.h"
#include "store/read/read_failure_monitor.h"

namespace orbitmq::store {

// Consecutive records of one queue, in memory.
struct RecordBlock {
  struct Record {
    std::string_view bytes;  // A part of the block's bytes.
    QueueOffset end;         // Of its messages.
    LogOffset log_offset;
    WallTime store_time;
  };
  Bytes bytes;
  std::vector<Record> records;
};

// Implements all local reads: by queue offset, time, log offset and key. Queue reads see the log up to
// `dispatched`; reads by log offset and by key see it up to `visible`.
//
// Threads: any. Reads of recent records take leaf locks only; others may wait for the disk.
class StoreReader final {
 public:
  struct Dependencies {
    Clock& clock;
    Logger& log;
    Executor& disk_executor;
    const CommitLog& commit_log;
    const QueueTable& queues;
    const KeyIndex& index;
    const StoreOptions& options;
    // Called on the disk executor, every few seconds while a message stays unreadable.
    std::function<void(const QueueKey&, QueueOffset)> on_unreadable;
  };
  explicit StoreReader(Dependencies deps);
  // Call before the first read.
  void StartFrom(const CrcRanges& ranges) { crc_ranges_at_startup_ = ranges; }

  // Whether a read may wait for the disk.
  enum class ReadMode : uint8_t { kMemory, kDisk };
  struct ReadParams {
    const QueueKey& queue;
    QueueOffset from;
    const ReadLimits& limits;
    const MessageFilter* filter;  // May be null.
    ReadMode mode;
  };
  // nullopt only with kMemory, if the read would need the disk.
  std::optional<QueueSlice> Read(const ReadParams& params) const;
  // Like Read, but fills `slice` with copies from `block`, which must hold params.from. Never blocks.
  std::optional<QueueSlice> ReadBlock(const ReadParams& params, const RecordBlock& block,
                                      QueueSlice slice) const;
  Result<Bytes> ReadAt(LogOffset at) const;
  Result<QueryReply> Query(const QueryRequest& request) const;
  QueueOffset OffsetAtTime(const QueueKey& key, WallTime time, TimeBoundary boundary) const;
  std::optional<WallTime> StoreTimeAt(const QueueKey& key, QueueOffset offset) const;
  std::optional<WallTime> EarliestStoreTime() const;
  std::optional<WallTime> StoreTimeOfRecordAt(LogOffset at) const;
  Status lasting_failure() const { return failures_.lasting_failure(); }
  bool has_failure() const { return failures_.has_failure(); }
  // Call after a repair, on the disk executor.
  void ReadFailedMessageAgain() { failures_.ReadAgainNow(); }
  const CrcRanges& crc_ranges() const { return crc_ranges_at_startup_; }

 private:
  struct Scan;
  bool InPageCache(std::span<const QueueUnit> units, LogOffset log_end) const;
  void Collect(std::span<const QueueUnit> units, Scan& scan) const;
  // Adds the record of units.front() to the slice. The other units are those that may be read next.
  bool AddRecord(std::span<const QueueUnit> units, Scan& scan) const;
  // The rest of AddRecord. `rejected` tells whether the filter rejects the unit's tags code.
  bool CheckAndAdd(Bytes record, const QueueUnit& unit, bool rejected, Scan& scan) const;
  // kCorrupt unless the checksums of `record` match.
  Status Verify(std::string_view record, const MessageView& view, const Scan& scan) const;
  bool WasRemovedByRepair(const QueueUnit& unit) const;
  bool StopAt(Scan& scan, Status failure) const;  // Returns false, for AddRecord.
  std::optional<WallTime> StoreTimeOf(const QueueUnit& unit) const;

  Dependencies deps_;
  CrcRanges crc_ranges_at_startup_;
  mutable ColdReads cold_reads_;
  mutable ReadFailureMonitor failures_;
};

}  // namespace orbitmq::store
