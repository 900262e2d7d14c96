// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>

#include "common/base/clock.h"
#include "store/log/log_scanner.h"

namespace orbitmq::store {

// Reads the end of the log for recovery, and decides where it ends (decision 0181). Invalid bytes end the log
// only if a crash can explain them, or if no valid record follows.
//
// Threads: one, before the store's executors run.
class LogTail final {
 public:
  struct Dependencies {
    FileSystem& files;
    Clock& clock;
    Logger& log;
    const StoreOptions& options;
    CommitLog& commit_log;
    const CrcRanges& crc_ranges;
  };
  // What is known about the previous process.
  struct Evidence {
    bool crashed = false;
    bool may_have_lost_power = false;  // Otherwise the kernel has kept everything that the process wrote.
    // It was OrbitMQ. Apache's broker leaves old records after the point at which it truncates its log.
    bool clears_tail = false;
    LogOffset flushed;            // It had flushed the log at least up to here,
    int64_t flushed_time_ms = 0;  // and up to a record with this store time.
  };
  LogTail(Dependencies deps, Evidence evidence, LogOffset from);

  // Advances scanner() to the next record, and returns false at the end of the log. Changes no file. kCorrupt
  // if the log is corrupt before its end.
  Result<bool> Next();
  const LogScanner& scanner() const { return scanner_; }

  // --- after Next has returned false
  LogOffset end() const { return end_; }
  const std::string& reason() const { return reason_; }  // Empty if the log ends as expected.
  int64_t trailing_bytes() const { return data_end_ - end_; }
  // Truncates the log at end(). First backs up the rest if it may have been acknowledged.
  Status Truncate();

 private:
  // Whether a crash has left a part of the current record unwritten. It has no valid record CRC, so this is a
  // guess: a producer can put zeros into properties too.
  Result<bool> IsPartlyWritten() const;
  Status CheckSuspectRecord() const;
  Status ExamineEnd(LogScanner::Found found);
  // Whether a crash can explain the invalid bytes at end_, although a valid record follows at `next`, or may
  // follow.
  Result<bool> IsTorn(LogScanner::Found found, std::optional<LogOffset> next) const;

  Dependencies deps_;
  const Evidence evidence_;
  LogScanner scanner_;
  int64_t newest_time_ms_ = 0;
  LogOffset end_;
  LogOffset data_end_;  // After the last non-zero byte.
  std::string reason_;
  bool records_follow_ = false;
};

// The error with which a startup fails if the disk cannot read the end of the log.
Status UnreadableTailError(const Status& read_error);

// Durably keeps the controllers from electing this replica while another may have a longer log, and makes the
// broker fence the consumer offsets. Call before removing records that may have been acknowledged.
Status MarkLogIncomplete(FileSystem& files, const std::string& root);

}  // namespace orbitmq::store
