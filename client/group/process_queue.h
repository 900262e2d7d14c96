// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "client/runtime/consume_batch.h"
#include "common/base/injected_bug.h"
#include "orbitmq/received_message.h"

namespace orbitmq::client {

// The window of messages that have been pulled from one queue but are not finished yet. Computes the offset
// that is safe to commit. Does no I/O.
//
// Threads: owned by the client's loop.
// Invariant: commit_point() never passes an unfinished message and never decreases.
class ProcessQueue final {
 public:
  // `begin` is the first offset to be read.
  explicit ProcessQueue(int64_t begin) : next_read_offset_(begin) {}

  // The memory of one pull response. Its messages share a buffer, so it is freed only with the last of them.
  struct Response {
    size_t bytes = 0;
    size_t unfinished = 0;
    MonoTime linger_end{};  // When its messages stop waiting for a batch to fill.
  };

  struct Entry {
    int64_t offset = 0;
    ReceivedMessage message;
    ConsumeTaskPtr task;        // The listener call that receives the message.
    bool sending_back = false;  // A send-back of the message is in progress.
    bool finished = false;      // Finished, but kept while earlier messages are unfinished.
    std::shared_ptr<Response> response{};
  };

  // Adds a message. Returns false if the offset has already been read (the broker returned older messages),
  // in which case the message should be ignored.
  bool Put(const ReceivedMessage& message);
  // Adds `bytes` to bytes() until the last `count` messages that were Put are all finished.
  void ChargeResponse(size_t count, size_t bytes, MonoTime linger_end = {});
  // Removes the messages at `offset` and above, none of which may be finished, so that they are read again.
  void Truncate(int64_t offset);
  // Marks everything below `offset` as read; offsets that were not Put were filtered out. Never moves
  // backwards.
  void AdvanceReadOffset(int64_t offset);
  // Returns null if the message is finished or unknown.
  Entry* Find(int64_t offset);
  // Returns false if the message is already finished or unknown.
  bool Finish(int64_t offset);

  int64_t commit_point() const {
    if (BugInjected(Bug::kCommitPastUnfinished)) return next_read_offset_;
    return entries_.empty() ? next_read_offset_ : entries_.front().offset;
  }
  int64_t next_read_offset() const { return next_read_offset_; }
  size_t count() const { return count_; }
  size_t bytes() const { return bytes_; }
  // The distance between the first and the last unfinished offset.
  int64_t span() const { return entries_.empty() ? 0 : entries_.back().offset - entries_.front().offset; }
  // Until when the oldest message may wait for its batch to fill. REQUIRES: count() > 0.
  MonoTime linger_end() const { return entries_.front().response->linger_end; }
  // Sorted by offset. The first and last entries are unfinished.
  const std::deque<Entry>& entries() const { return entries_; }

 private:
  void Release(Entry& entry);

  int64_t next_read_offset_;
  size_t count_ = 0;
  size_t bytes_ = 0;
  std::deque<Entry> entries_;
};

}  // namespace orbitmq::client
