// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/log_scanner.h"

namespace orbitmq::store {

// Iterates over the records that start in a range of a running store's log, and judges them as readers do.
//
// Threads: one at a time. Blocks.
class RecordWalk final {
 public:
  // A record must start at `from`, and `to` must not exceed the end of the log. `log` and `ranges` must
  // outlive the walk.
  RecordWalk(const CommitLog& log, const CrcRanges& ranges, RecordCrc crc, LogOffset from, LogOffset to)
      : log_(log), ranges_(ranges), crc_(crc), to_(to), scanner_(log, from, LogScanner::BodyChecks::kTrust) {}

  // False at the end of the range. Errors: kCorrupt for the bytes at position(), or that of a read.
  Result<bool> Next();
  const MessageView& record() const { return scanner_.record(); }
  // Where the current record, or the corruption, starts.
  LogOffset position() const { return position_; }

 private:
  const CommitLog& log_;
  const CrcRanges& ranges_;
  const RecordCrc crc_;
  const LogOffset to_;
  LogScanner scanner_;
  LogOffset position_;
};

}  // namespace orbitmq::store
