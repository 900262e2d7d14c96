// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>

#include "store/api/message_store.h"
#include "store/log/commit_log.h"

namespace orbitmq::store {

// Checks the log offsets in consume queue units, which have no checksum, against the log (decision 0180).
//
// Threads: any that may block.
class RecordLocator final {
 public:
  // `log` must outlive this object.
  explicit RecordLocator(const CommitLog& log) : log_(log) {}

  bool IsDeleted(LogOffset position) const { return position.value >= 0 && position < log_.min(); }
  struct Record {
    OffsetRange offsets;
    int32_t bytes = 0;
    bool Holds(QueueOffset at) const { return offsets.min <= at && at < offsets.max; }
  };
  // kNotFound if no record of `queue` starts at `position`, or a read error.
  Result<Record> Find(const QueueKey& queue, LogOffset position) const;
  // The methods below take a read error for the absence of a record.
  bool Holds(const QueueKey& queue, QueueOffset at, LogOffset position) const;
  // The position of message `at`, if that is in [low, high) and differs from `position` in exactly one bit.
  std::optional<LogOffset> FindOneBitAway(const QueueKey& queue, QueueOffset at, LogOffset position,
                                          LogOffset low, LogOffset high) const;

 private:
  bool IsRecordBoundary(LogOffset position) const;

  const CommitLog& log_;
};

}  // namespace orbitmq::store
