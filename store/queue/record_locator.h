// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/api/message_store.h"
#include "store/log/commit_log.h"

namespace orbitmq::store {

// Checks the log offsets in consume queue units, which have no checksum, against the log (decision 0179).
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
  // False after a read error.
  bool Holds(const QueueKey& queue, QueueOffset at, LogOffset position) const;

 private:
  const CommitLog& log_;
};

}  // namespace orbitmq::store
