// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "common/env/coalesced_task.h"
#include "common/message/message_codec.h"
#include "store/queue/consume_queue.h"

namespace orbitmq::store {

// Derives the units around an unreadable message from the log again. It begins at an earlier unit that
// matches its record, and ends at a later one. Both are included, because a bad sector can begin or end
// inside a unit. It never fills a gap, since consumers would then skip a message.
//
// Threads: one at a time. Blocks on the queue's files.
class QueueRebuild final {
 public:
  // No record of the queue starts below `first_record`. `options` must outlive this object.
  QueueRebuild(std::shared_ptr<ConsumeQueue> queue, QueueOffset unreadable, LogOffset first_record,
               const StoreOptions& options);

  // Pass the log's records from here on to Add, in order, until it returns kIdle.
  LogOffset log_begin() const { return log_begin_; }
  // kNotFound if the log lacks a message of the queue.
  Result<Progress> Add(const MessageView& record);

  // --- after Add has returned kIdle
  bool changed() const { return changed_; }  // Whether a unit differs from the queue's.
  OffsetRange messages() const { return {begin_, *next_}; }
  // Threads: the dispatch executor.
  Status Write(UnsyncedFiles& unsynced) const { return queue_->Overwrite(first_unit_, units_, unsynced); }

 private:
  void FindAnchor();
  int64_t next_unit() const { return first_unit_ + std::ssize(units_) / unit_bytes_; }
  // Returns whether the queue already has these units.
  bool Append(const BatchUnit& unit, std::span<const int64_t> tags_codes);

  const std::shared_ptr<ConsumeQueue> queue_;
  const StoreOptions& options_;
  const int64_t unit_bytes_;
  const LogOffset queue_end_;
  // Where the search for the unreadable message ends. In a batch queue, a corrupt unit can mislead it, and is
  // then this one or its predecessor.
  const int64_t suspect_unit_;
  LogOffset log_begin_;
  QueueOffset begin_;   // The first message to rebuild.
  int64_t first_unit_;  // Its unit number.
  // The log is read from a record of the queue. Otherwise it may also hold a deleted topic's records.
  bool anchored_ = false;
  std::optional<QueueOffset> next_;  // The message after those in units_.
  std::string units_;
  bool changed_ = false;
};

}  // namespace orbitmq::store
