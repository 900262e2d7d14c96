// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "orbitmq/allocation.h"
#include "orbitmq/client_options.h"
#include "orbitmq/client_state.h"
#include "orbitmq/export.h"
#include "orbitmq/function.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/subscription.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ProcessContext;
class PullConsumerCore;
}  // namespace client

// Options for PullConsumer::Start(), which validates them.
struct PullConsumerOptions {
  // NameServer addresses and other options common to all clients.
  ClientOptions client{};

  // Consumer group name, under which brokers store the offsets: 1 to 120 characters from `[A-Za-z0-9_%|-]`.
  // "DEFAULT_CONSUMER" is not allowed. All other members of the group must also be pull consumers, such as
  // Java's `DefaultLitePullConsumer`.
  std::string group{};

  // Initial subscriptions. If empty, call PullConsumer::Subscribe() or PullConsumer::Assign() before polling.
  std::vector<Subscription> subscriptions{};

  // If true, each call to PullConsumer::Poll() marks the messages of the previous call as processed. The
  // consumer commits them within ClientOptions::offset_persist_interval, when their queue is revoked, and at
  // shutdown. If false, only PullConsumer::Commit() and an offset reset advance the group's offsets.
  bool auto_commit = true;

  // Whether group members share the messages or each receive all of them.
  MessageModel model = MessageModel::kClustering;

  // File that stores the offsets in broadcasting mode. See PushConsumerOptions::offset_file.
  std::string offset_file{};

  // Where to start in a queue for which the group has no committed offset.
  ConsumeFrom consume_from = ConsumeFrom::kLastOffset;

  // Start time for ConsumeFrom::kTimestamp. If unset, 30 minutes before Start().
  std::optional<Timestamp> consume_timestamp{};

  // Whether a new group reads a queue from the beginning if its first message is less than a day old. See
  // PushConsumerOptions::untrimmed_queues_from_first.
  bool untrimmed_queues_from_first = true;

  // Strategy for dividing queues among group members. All members must use the same one.
  Allocation allocation{};

  // Interval between periodic rebalances. Range: 1 s to 1 day.
  Millis rebalance_interval{20000};

  // Maximum number of messages per pull request. The consumer prefetches in the background, ahead of
  // PullConsumer::Poll(). Range: 1 to 1024.
  //
  // A pull exceeds 32 messages only for a backlog, and then stays within 256 KiB, the memory budget and half
  // of the next two limits. By default, Apache's brokers return at most 32.
  int pull_batch_size = 1024;

  // Per-queue prefetch limit on the number of messages. ClientOptions::memory_bytes_max limits their total
  // size. Range: 1 to 65535.
  int32_t queue_messages_max = 2000;

  // Per-queue prefetch limit on the distance between the lowest and highest offset. Range: 1 to 65535.
  int32_t queue_span_max = 4000;

  // How long a message may wait for others, from any queue, so that PullConsumer::Poll() returns as many as
  // it was asked for. The time counts from the arrival of the oldest waiting message. A poll that times out
  // earlier returns no messages, and they keep waiting. Range: 0 to 30 s.
  //
  // Notifications do not wait, nor do messages that have reached a prefetch limit.
  Millis batch_linger{0};
};

// The result of one PullConsumer::Poll(): messages, a notification, or nothing if the poll timed out.
// Handling notifications is optional. PullConsumer::Assign() does not generate `assigned` or `revoked`.
struct PollResult {
  // The messages. Messages from the same queue are in offset order.
  std::vector<ReceivedMessage> messages{};

  // Messages whose body could not be decompressed, with the body as stored. The consumer logs an error for
  // each and commits them like any other message.
  std::vector<ReceivedMessage> unreadable{};

  // Queues newly assigned to this member. Their messages arrive in later polls, so this is the point at which
  // to call PullConsumer::Seek().
  std::vector<MessageQueue> assigned{};

  // Queues being revoked from this member. Commit them immediately: commits are accepted until the next poll
  // and for at most 3 s after the rebalance, and the next owner waits for them. If that member or the broker
  // is Apache's, it does not wait.
  std::vector<MessageQueue> revoked{};

  // Queues whose position the broker has moved, because of an offset reset or because a failover shortened
  // the queue. Later polls continue at the new PullConsumer::Position(). The messages that earlier polls
  // returned from these queues can no longer be committed.
  std::vector<MessageQueue> moved{};
};

// Receives the result of PullConsumer::PollAsync(). May be move-only.
using PollCallback = Function<void(Result<PollResult> result)>;

// The offsets currently stored in a queue, as the half-open range [begin, end).
struct OffsetRange {
  int64_t begin = 0;  // Offset of the oldest message.
  int64_t end = 0;    // Offset at which the next message will be stored.

  // Compares both offsets.
  friend bool operator==(const OffsetRange&, const OffsetRange&) = default;
};

// A consumer that the application drives with a poll loop. Movable, not copyable.
//
//     while (running) {
//       const PollResult result = consumer.Poll(Millis(100)).value();
//       for (const ReceivedMessage& message : result.messages) Handle(message);
//     }
//     const Status committed = consumer.Commit();
//
// Delivery is at least once. There are no automatic retries and no dead-letter queue; to reprocess a message,
// Seek() to it. A member keeps its queues no matter how rarely it polls.
//
// A consumer uses either Subscribe() or Assign(). Once it has used one, the other fails with
// kFailedPrecondition.
//
// In addition to server and connection errors, methods can fail with:
//
// - kFailedPrecondition: the consumer was shut down, moved from, or inherited through fork().
// - kNotFound: the queue does not exist. For Seek(), Position(), Pause(), Resume() and Commit(), this also
//   means that the queue is not assigned to this consumer, which a rebalance can cause at any time.
//
// Threads: all methods are thread-safe, but only one thread may poll at a time. Methods that contact a server
// block for up to ClientOptions::request_timeout per request (5 s for Commit()). The asynchronous methods
// never block. Their callback may be empty or move-only, and is otherwise called exactly once, on the
// consumer's callback thread or on ClientOptions::callback_executor. It runs inline only if the consumer was
// moved from or inherited through fork(), or if the callback thread cannot be created.
class ORBITMQ_EXPORT PullConsumer final {
 public:
  // Validates `options` and starts a consumer. Blocks and fails as described for PushConsumer::Start().
  static Result<PullConsumer> Start(PullConsumerOptions options);

  // Move constructor. Calls on the moved-from object fail with kFailedPrecondition, as after Shutdown().
  PullConsumer(PullConsumer&&) noexcept;

  // Shuts down this consumer as the destructor does, then takes over the other one.
  PullConsumer& operator=(PullConsumer&&) noexcept;

  PullConsumer(const PullConsumer&) = delete;
  PullConsumer& operator=(const PullConsumer&) = delete;

  // Calls Shutdown() if it has not been called yet, then blocks until all callbacks have returned, unless it
  // runs inside one. No blocking call may be in progress.
  ~PullConsumer();

  // Adds or replaces the subscription to a topic. The topic's queues are divided among the members of the
  // group. Returns kInvalidArgument if the topic or the expression is invalid.
  Status Subscribe(const Subscription& subscription);

  // Removes the subscription to `topic`, if there is one.
  Status Unsubscribe(const std::string& topic);

  // Replaces the assignment with exactly `queues`. Queues that were already assigned keep their positions. On
  // error, the assignment is unchanged.
  //
  // The consumer uses the group's offsets but does not join the group, so nothing prevents other consumers
  // from reading the same queues.
  //
  // `filters` may contain one subscription for each topic in `queues`; other topics are read unfiltered. A
  // light message queue needs an entry in `filters` that names its parent topic.
  Status Assign(const std::vector<MessageQueue>& queues, const std::vector<Subscription>& filters = {});

  // Returns the queues currently assigned to this consumer, sorted.
  std::vector<MessageQueue> Assignment() const;

  // Returns up to `messages_max` messages (which must be at least 1) or a notification, as soon as either
  // is available. Blocks for at most `timeout`, which is capped at 1 day; 0 does not block. To get fuller
  // batches, set PullConsumerOptions::batch_linger.
  //
  // An unreachable server is not an error: the consumer logs the failure and keeps retrying. Returns
  // kFailedPrecondition if another Poll() is in progress, or if the consumer has never subscribed or
  // assigned. Returns kPermissionDenied if there is nothing else to return and access control has rejected a
  // request since the last such error. The consumer remains usable, and resumes once it has access.
  Result<PollResult> Poll(Millis timeout, size_t messages_max = 32);

  // Asynchronous version of Poll(). The messages are taken just before `callback` starts, so a commit until
  // then does not cover them, and a seek or pause applies to them. The callback may start the next poll.
  void PollAsync(Millis timeout, size_t messages_max, PollCallback callback);

  // Stops Poll() from returning messages of `queues`, until they are resumed or revoked. If kNotFound is
  // returned for a queue, the other queues are still paused.
  Status Pause(const std::vector<MessageQueue>& queues);

  // Resumes paused queues at their next message. If kNotFound is returned for a queue, the other queues are
  // still resumed.
  Status Resume(const std::vector<MessageQueue>& queues);

  // Sets the offset at which Poll() continues in `queue`, and discards prefetched messages. With
  // PullConsumerOptions::auto_commit, the committed offset moves as well. Returns kInvalidArgument if
  // `offset` is not between the `begin` and `end` that Offsets() returns.
  Status Seek(const MessageQueue& queue, int64_t offset);

  // Seeks to the oldest message in `queue`.
  Status SeekToBegin(const MessageQueue& queue);

  // Seeks to the end of `queue`, so that only new messages are returned.
  Status SeekToEnd(const MessageQueue& queue);

  // Seeks to the first message stored at or after `time` by the broker's clock, or to the end if there is
  // none.
  Status SeekToTime(const MessageQueue& queue, Timestamp time);

  // Returns the offset at which Poll() continues in `queue`. Returns kTimeout if the broker has not yet
  // reported the group's starting offset.
  Result<int64_t> Position(const MessageQueue& queue);

  // Asynchronous version of Seek(). Until it completes, polls return no messages of `queue`, and neither
  // polls nor commits mark the last ones as processed. Later commits, and later seeks and position queries
  // for `queue`, wait for it. If it fails, polls continue at the previous position, and a Commit() without
  // arguments that has waited for it omits `queue`.
  void SeekAsync(const MessageQueue& queue, int64_t offset, StatusCallback callback);

  // Asynchronous version of SeekToBegin(). See SeekAsync().
  void SeekToBeginAsync(const MessageQueue& queue, StatusCallback callback);

  // Asynchronous version of SeekToEnd(). See SeekAsync().
  void SeekToEndAsync(const MessageQueue& queue, StatusCallback callback);

  // Asynchronous version of SeekToTime(). See SeekAsync().
  void SeekToTimeAsync(const MessageQueue& queue, Timestamp time, StatusCallback callback);

  // Asynchronous version of Position().
  void PositionAsync(const MessageQueue& queue, Function<void(Result<int64_t> position)> callback);

  // Commits the Position() of every assigned queue, which covers all messages that Poll() has returned, and
  // blocks until the brokers confirm. If a broker fails, returns its error; the consumer then keeps retrying
  // for as long as it owns the queue.
  //
  // Returns kFailedPrecondition if the broker has moved a queue's offset and Poll() has not yet reported that
  // in PollResult::moved. The other queues are still committed.
  Status Commit();

  // Commits `message` and all earlier messages of its queue. Returns kFailedPrecondition if
  // PullConsumerOptions::auto_commit is set, or if the broker has moved the queue's offset since `message`
  // was polled (see PollResult::moved).
  Status Commit(const ReceivedMessage& message);

  // Commits the given offsets, each of which is the offset of the first unprocessed message in its queue.
  // Positions do not change.
  //
  // If an offset is beyond what has been fetched, the consumer queries the broker for the end of that queue.
  // If this query fails, nothing is committed.
  //
  // Errors:
  //
  // - kInvalidArgument: an offset is negative or beyond the end of its queue. Nothing is committed.
  // - kNotFound: a queue is not assigned to this consumer. The other queues are still committed.
  // - kFailedPrecondition: PullConsumerOptions::auto_commit is set. Or the broker has moved a queue's offset
  //   (see PollResult::moved), and only messages from before the move lead to the given offset; the other
  //   queues are still committed. Seek() first to commit such an offset deliberately.
  Status Commit(const std::map<MessageQueue, int64_t>& offsets);

  // Asynchronous version of Commit(). Covers the messages that had been returned when it was called.
  void CommitAsync(StatusCallback callback);

  // Asynchronous version of the Commit() that takes a message.
  void CommitAsync(const ReceivedMessage& message, StatusCallback callback);

  // Asynchronous version of the Commit() that takes offsets.
  void CommitAsync(const std::map<MessageQueue, int64_t>& offsets, StatusCallback callback);

  // Returns the consumer's position, lag and memory use. Queries the brokers for the ends of the queues.
  Result<ConsumerStatistics> Statistics();

  // Returns the readable queues of any topic, sorted. The result is at most
  // ClientOptions::route_poll_interval old. A light message queue must be subscribed or assigned first, and
  // appears as queue 0 on each broker of its parent topic.
  Result<std::vector<MessageQueue>> Queues(const std::string& topic);

  // Returns the range of offsets stored in `queue`. The queue need not be assigned to this consumer, but a
  // light message queue must be subscribed or assigned first.
  Result<OffsetRange> Offsets(const MessageQueue& queue);

  // Returns the group's committed offset on the broker, or std::nullopt if there is none. Accepts the same
  // queues as Offsets(). Returns kFailedPrecondition in broadcasting mode.
  Result<std::optional<int64_t>> Committed(const MessageQueue& queue);

  // Interrupts a blocked Poll(), commits the processed messages and leaves the group. Messages from the last
  // poll do not count as processed unless Commit() was called, and are redelivered to the group.
  //
  // Takes up to 4 s if brokers are unresponsive, which is not an error. Returns the I/O error if
  // PullConsumerOptions::offset_file could not be written. May be called more than once.
  Status Shutdown();

  // Returns the id by which brokers identify this client. Empty for a moved-from object.
  const std::string& client_id() const;

 private:
  PullConsumer(std::shared_ptr<client::ProcessContext> context,
               std::shared_ptr<client::PullConsumerCore> core);
  std::shared_ptr<client::ProcessContext> context_;
  std::shared_ptr<client::PullConsumerCore> core_;
};

}  // namespace orbitmq
