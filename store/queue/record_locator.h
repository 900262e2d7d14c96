// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>

#include "store/api/message_store.h"
#include "store/log/commit_log.h"

namespace orbitmq::store {

// Checks the log offsets in consume queue units, which have no checksum, against the log (decision 0180). A
// read error counts as the absence of a record.
//
// Threads: any that may block.
class RecordLocator final {
 public:
  // `log` must outlive this object.
  explicit RecordLocator(const CommitLog& log) : log_(log) {}

  bool IsDeleted(LogOffset position) const { return position.value >= 0 && position < log_.min(); }
  std::optional<int32_t> SizeAt(LogOffset position) const;  // nullopt if no record starts there.
  // The offsets in `queue` of the record at `position`; nullopt if none of its records starts there.
  std::optional<OffsetRange> OffsetsAt(const QueueKey& queue, LogOffset position) const;
  bool Holds(const QueueKey& queue, QueueOffset at, LogOffset position) const;
  // The position of message `at`, if that is in [low, high) and differs from `position` in exactly one bit.
  std::optional<LogOffset> FindOneBitAway(const QueueKey& queue, QueueOffset at, LogOffset position,
                                          LogOffset low, LogOffset high) const;

 private:
  bool IsRecordBoundary(LogOffset position) const;

  const CommitLog& log_;
};

}  // namespace orbitmq::store
