// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "client/runtime/blocking_wait.h"
#include "common/base/clock.h"
#include "common/base/task.h"
#include "orbitmq/pull_consumer.h"

namespace orbitmq::client {

// Passes messages and rebalance notifications from the loop to the polling thread, and that thread's progress
// back to the loop. The queues' windows bound the number of buffered messages.
//
// Threads: any. Only Take blocks.
// Invariants:
//   1. For each queue, the application sees "assigned", then messages, then "revoked", in that order. It sees
//      "moved" before any message from the new offset.
//   2. A message is finished only after Take has returned it.
//   3. Queues that have messages are served round robin.
//   4. Take returns messages only if it has as many as the poll asked for, or one of them may wait no longer.
class PollBuffer final {
 public:
  // Whether the application is notified when the queue is assigned or revoked.
  enum class Notify : uint8_t { kNo, kYes };
  struct Progress {
    std::map<MessageQueue, int64_t> finished_below;
    std::set<MessageQueue> released;  // Revoked queues, once the application has polled again.
  };

  // For each queue, the end of the messages that Take has returned since the queue's position last changed.
  using ReturnedEnds = std::map<MessageQueue, int64_t>;

  // Called by the loop.

  void Add(const MessageQueue& queue, Notify notify);
  // The messages may wait for a full batch until EndLingering is called with `linger_end` or a later time.
  // With MonoTime::min(), they do not wait.
  void Put(const MessageQueue& queue, std::vector<ReceivedMessage> messages, MonoTime linger_end);
  // Returns when to call it next, or kNever if no message is waiting.
  MonoTime EndLingering(MonoTime now);
  // The queue has `unfinished` messages and cannot fetch more. If all of them are here, they stop waiting.
  void OnFetchLimit(const MessageQueue& queue, size_t unfinished);
  // Discards the queue's messages and progress when its position changes.
  void Discard(const MessageQueue& queue);
  // Like Discard, and notifies the application that a broker has moved the position.
  void Move(const MessageQueue& queue);
  bool HasUnreportedMove(const MessageQueue& queue) const;
  ReturnedEnds returned_ends() const;
  // Stops returning messages from the queue. Returns true if the application will be notified.
  bool Revoke(const MessageQueue& queue);
  void Remove(const MessageQueue& queue);
  // Makes Take return `error` once, when it has nothing else to return.
  void PutError(Status error);
  Progress TakeProgress();
  // Returns the offset of the queue's first buffered message.
  std::optional<int64_t> NextOffset(const MessageQueue& queue) const;

  // Removes the buffered messages of a paused queue, and returns the offset of the first.
  std::optional<int64_t> DiscardIfPaused(const MessageQueue& queue);
  // Runs `wake` once, as soon as Take would not block or Wake is called. `wake` may run on any thread, with
  // the mutex held.
  void WakeWhenReady(Task wake);
  void Wake();

  // Called by application threads.

  // Marks all messages returned by Take as finished, and returns their ends. Omits queues that are seeking.
  ReturnedEnds Finish();
  // Like Finish, and also releases the queues last reported as revoked. Returns true if the caller must ask
  // the loop to call TakeProgress. On success, the caller must call Take or CancelPoll next.
  Result<bool> BeginPoll(size_t messages_max);
  // Returns kCancelled after Close.
  Result<PollResult> Take(Duration timeout);
  void CancelPoll();
  // Until the matching EndSeek, which the loop calls, the queue's messages are neither returned nor finished:
  // the application may be seeking back because it could not process them.
  void BeginSeek(const MessageQueue& queue);
  void EndSeek(const MessageQueue& queue);
  bool paused(const MessageQueue& queue) const;
  // These return false if the queue is unknown.
  bool Pause(const MessageQueue& queue);
  bool Resume(const MessageQueue& queue);
  // Returns the queues that have not been revoked.
  std::vector<MessageQueue> Queues() const;
  void Close();

 private:
  struct Buffered {
    ReceivedMessage message;
    MonoTime linger_end;
  };
  struct QueueState {
    MessageQueue queue{};
    Notify notify = Notify::kNo;
    std::deque<Buffered> buffered{};
    bool at_fetch_limit = false;  // Reset when messages leave `buffered`.
    bool paused = false;
    bool revoked = false;
    size_t seek_count = 0;  // Seeks in progress.
    bool ready() const { return !buffered.empty() && !paused && !revoked && seek_count == 0; }
  };
  struct ReturnedRange {
    const QueueState* state = nullptr;
    int64_t end_offset = 0;
  };
  // Applies `change` to a queue's state with the mutex held, and updates ready_. Returns false if the queue
  // is unknown.
  template <class Change>
  bool UpdateQueue(const MessageQueue& queue, Change change);
  bool HasBatch() const ORBITMQ_REQUIRES(mutex_);
  bool HasResult() const ORBITMQ_REQUIRES(mutex_);
  void WakeIfReady() ORBITMQ_REQUIRES(mutex_);
  void Clear(QueueState& state) ORBITMQ_REQUIRES(mutex_);
  void FinishReturned() ORBITMQ_REQUIRES(mutex_);
  std::vector<ReceivedMessage> TakeMessages(size_t count_max) ORBITMQ_REQUIRES(mutex_);

  mutable Mutex mutex_;
  Condition changed_;
  Task wake_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<MessageQueue, QueueState> queues_ ORBITMQ_GUARDED_BY(mutex_);
  std::deque<QueueState*> ready_ ORBITMQ_GUARDED_BY(mutex_);  // Exactly the queues that are ready().
  // Notifications that Take has not returned yet.
  std::set<MessageQueue> unreported_assignments_ ORBITMQ_GUARDED_BY(mutex_);
  std::set<MessageQueue> unreported_revocations_ ORBITMQ_GUARDED_BY(mutex_);
  std::set<MessageQueue> unreported_moves_ ORBITMQ_GUARDED_BY(mutex_);
  ReturnedEnds returned_ends_ ORBITMQ_GUARDED_BY(mutex_);
  // The messages returned by the last Take.
  std::vector<ReturnedRange> returned_ranges_ ORBITMQ_GUARDED_BY(mutex_);
  std::set<MessageQueue> reported_revocations_ ORBITMQ_GUARDED_BY(mutex_);
  Progress progress_ ORBITMQ_GUARDED_BY(mutex_);
  Status unreported_error_ ORBITMQ_GUARDED_BY(mutex_);
  bool loop_notified_ ORBITMQ_GUARDED_BY(mutex_) = false;  // A call to TakeProgress is pending.
  MonoTime lingered_until_ ORBITMQ_GUARDED_BY(mutex_) = MonoTime::min();  // See EndLingering.
  size_t messages_max_ ORBITMQ_GUARDED_BY(mutex_) = 1;                    // Of the current poll.
  bool polling_ ORBITMQ_GUARDED_BY(mutex_) = false;
  bool closed_ ORBITMQ_GUARDED_BY(mutex_) = false;
};

}  // namespace orbitmq::client
