// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>

#include "store/queue/consume_queue.h"

namespace orbitmq::store {

// Answers the questions about a queue where a corrupt unit could cost messages, by checking units against
// their neighbours and the log (decision 0179). A stateless view; the queue must outlive it. Errors are those
// of reading the files.
//
// Threads: any that may block.
class UnitChecker final {
 public:
  explicit UnitChecker(const ConsumeQueue& queue) : queue_(queue), records_(queue.records()) {}

  // --- by queue offset
  // Whether the unit of message `at` points to its record, or stands for one that a repair has removed.
  bool IsConfirmed(QueueOffset at) const;
  // Whether the record of message `at`, which may be deleted, starts below `position`. False if in doubt.
  bool IsBelow(QueueOffset at, LogOffset position) const;
  // Like ConsumeQueue::FirstOffsetFrom for the entire queue, but the result follows any unit in doubt.
  Result<QueueOffset> FirstConfirmedFrom(LogOffset position) const;
  // The offsets below the queue's minimum whose records started at or above `position`. A unit that is gone
  // counts if the log, which begins at `log_min`, has been deleted beyond `position`.
  OffsetRange HiddenFrom(LogOffset position, LogOffset log_min) const;

  // --- by unit number
  // The first unit whose record may be at or above `log_min`. nullopt after a read error.
  std::optional<QueueOffset> FirstToKeep(LogOffset log_min, OffsetRange range) const;
  // The first unit that a truncation of the log at `log_end` removes. Errs towards keeping corrupt units.
  Result<QueueOffset> FirstToDrop(LogOffset log_end, ConsumeQueue::EndFillers fillers) const;
  std::optional<LogOffset> EndOfRecord(int64_t number) const;  // nullopt as for PositionOf.
  // The queue offset at which the queue ends, or begins, if it does so at unit `number`.
  Result<QueueOffset> MaxOffsetAt(int64_t number) const;
  Result<QueueOffset> MinOffsetAt(int64_t number, QueueOffset max) const;
  // Whether the offsets that are missing before `batch`, which is unit `number`, really have no messages.
  bool IsGapBefore(int64_t number, const BatchUnit& batch) const;
  // kCorrupt for a batch queue whose end offset is in doubt.
  Status CheckBatchEnd() const;

 private:
  // Where the unit's record starts. nullopt if the unit is zeroed or out of order.
  std::optional<LogOffset> PositionOf(int64_t number) const;
  // The first unit whose log offset is at or above `at`; the end if there is none.
  QueueOffset FirstAtOrAfter(LogOffset at, OffsetRange range) const;
  Result<bool> Confirms(const QueueUnit& unit, QueueOffset at) const;
  bool MatchesRecord(const BatchUnit& batch) const;
  // The offsets of a batch unit, taken from its record if they are corrupt.
  Result<OffsetRange> OffsetsOf(int64_t number) const;

  const ConsumeQueue& queue_;
  const RecordLocator& records_;
};

}  // namespace orbitmq::store
