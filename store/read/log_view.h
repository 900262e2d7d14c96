// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <span>

#include "store/api/message_store.h"
#include "store/log/commit_log.h"
#include "store/read/cold_reads.h"

namespace orbitmq::store {

// Reads the log records for one queue slice. It uses one snapshot of the segment list, pins each segment once
// for all its recent records, and reads nearby old records with a single call. The returned bytes may outlive
// the view.
//
// Threads: one. May wait for the disk when records are old.
class LogView final {
 public:
  // How records near the end of the log are returned.
  enum class RecentRecords : uint8_t {
    kReferenced,
    // For records that have left the page cache: the thread that sends them must not wait for the disk.
    kCopied,
  };
  // Reads of old records are reported to `cold` with the id `reader`. `log` and `cold` must outlive the view.
  LogView(const CommitLog& log, RecentRecords recent, ColdReads& cold, size_t reader, MonoTime now)
      : log_(log),
        recent_(recent),
        segments_(log.segments()),
        appended_(log.appended()),
        cold_reads_(cold),
        reader_(reader),
        now_(now) {}

  // Reads the record of units.front(). The remaining units are those likely to be read next. Errors:
  // kNotFound if no segment contains the record, kCorrupt if it extends past its segment, kIoError.
  Result<Bytes> Read(std::span<const QueueUnit> units);

 private:
  Result<Bytes> ReadByReference(SegmentFile& segment, std::span<const QueueUnit> units, LogOffset end);
  Result<Bytes> ReadByCopy(const SegmentFile& segment, std::span<const QueueUnit> units);
  void SendHints(std::span<const QueueUnit> units);

  const CommitLog& log_;
  const RecentRecords recent_;
  const std::shared_ptr<const CommitLog::Segments> segments_;
  const LogOffset appended_;
  ColdReads& cold_reads_;
  const size_t reader_;
  const MonoTime now_;
  bool hinted_ = false;
  bool interleaved_ = true;  // All old records so far were interleaved with others, and in the page cache.
  // The range pinned or copied by the last read. It often contains the next record.
  LogOffset window_begin_;
  Bytes window_;
};

}  // namespace orbitmq::store
