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
#include "orbitmq/export.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/subscription.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ProcessWorld;
class PullConsumerCore;
}  // namespace client

// Start() checks every range.
struct PullConsumerOptions {
  ClientOptions client;
  // The consumer group, under whose name brokers keep the offsets: 1..120 characters of [A-Za-z0-9_%|-]; not
  // "DEFAULT_CONSUMER". Its other members must be pull consumers too, such as Java's DefaultLitePullConsumer.
  std::string group;
  // Empty = you will call Subscribe or Assign.
  std::vector<Subscription> subscriptions;
  // True: the messages of a Poll count as finished when you call Poll again, and the consumer commits them
  // within ClientOptions::offset_persist_interval, when it loses their queue, and when it shuts down.
  // False: only Commit does that.
  bool auto_commit = true;

  // The rest has the same meaning and range as in PushConsumerOptions.
  MessageModel model = MessageModel::kClustering;
  std::string offset_file{};
  ConsumeFrom consume_from = ConsumeFrom::kLastOffset;
  std::optional<WallTime> consume_timestamp;
  bool young_queues_from_first = true;
  Allocation allocation;
  Millis rebalance_interval{20000};
  // The consumer fetches ahead of Poll, within these limits for each queue.
  int pull_batch_size = 32;
  int32_t queue_messages_max = 1000;
  int32_t queue_mebibytes_max = 100;
  int32_t queue_span_max = 2000;
};

// What one Poll brings: messages, or the notice of a rebalance, or nothing if the time is over. You need not
// look at notices. Assign causes none.
struct Polled {
  // Those of one queue are in the order of their offsets.
  std::vector<ReceivedMessage> messages{};
  // Messages whose body cannot be decompressed, with the body as it was stored. The consumer logs an error
  // for each, and commits them like the others.
  std::vector<ReceivedMessage> unreadable{};
  // Queues that this member has got. Their messages come with later calls, so this is the time to Seek.
  std::vector<MessageQueue> assigned{};
  // Queues that this member loses. Commit at once: you can until the next Poll, and for at most 3 s after the
  // rebalance, but the next owner waits only half a second before it reads the offset.
  std::vector<MessageQueue> revoked{};
};

// The offsets that a queue has at the moment.
struct OffsetRange {
  int64_t begin = 0;  // Of the oldest message.
  int64_t end = 0;    // Of the next message that will be stored.
  friend bool operator==(const OffsetRange&, const OffsetRange&) = default;
};

// Receives messages in a loop of the application. Can be moved, not copied.
//
//   while (running) {
//     const Polled polled = consumer.Poll(Millis(100)).value();
//     for (const ReceivedMessage& message : polled.messages) Handle(message);
//   }
//   const Status committed = consumer.Commit();
//
// Delivery is at least once. There are no retries and no dead letters: to get a message again, Seek to it. A
// member keeps its queues however seldom it polls.
//
// Threads: you may call every method on any thread, but poll in one loop only. The consumer has a thread of
// its own only for `offset_file`. Methods that ask a server wait up to ClientOptions::request_timeout for
// each answer (Commit: 5 s).
//
// Errors of all methods, besides those of servers and connections:
//   kFailedPrecondition  the consumer was shut down, moved from, or inherited by fork()
//   kNotFound            there is no such queue, or (Seek, Position, Pause, Resume, Commit) this consumer
//                        does not have it, which a rebalance can cause at any time
class ORBITMQ_EXPORT PullConsumer final {
 public:
  // Waits and fails like PushConsumer::Start.
  static Result<PullConsumer> Start(PullConsumerOptions options);

  PullConsumer(PullConsumer&&) noexcept;
  PullConsumer& operator=(PullConsumer&&) noexcept;
  PullConsumer(const PullConsumer&) = delete;
  PullConsumer& operator=(const PullConsumer&) = delete;
  // Calls Shutdown if you did not. Calls on other threads must have returned.
  ~PullConsumer();

  // A consumer either subscribes or assigns. Its first choice holds; the other gets kFailedPrecondition.

  // Adds or replaces a subscription. The members of the group divide the topic's queues among themselves.
  // kInvalidArgument: the topic or the expression is wrong.
  Status Subscribe(const Subscription& subscription);
  Status Unsubscribe(const std::string& topic);
  // Reads exactly these queues from now on; those that it had before keep their positions. The consumer uses
  // the group's offsets but does not join the group, so nothing stops others from reading the same queues. A
  // topic that is not in `filters` is read whole. After an error the consumer has the queues that it had.
  // A light message queue must be in `filters`, which name its parent topic.
  Status Assign(const std::vector<MessageQueue>& queues, const std::vector<Subscription>& filters = {});
  // The queues that this consumer has at the moment, sorted.
  std::vector<MessageQueue> Assignment() const;

  // Returns as soon as there is a notice or a message, with up to `messages_max` (at least 1) messages. Waits
  // at most `timeout`: 0 = not at all; more than a day counts as a day. A server that is down is no error:
  // the consumer logs that and keeps trying. kFailedPrecondition also if another Poll is waiting, or if the
  // consumer has never subscribed or assigned.
  Result<Polled> Poll(Millis timeout, size_t messages_max = 32);

  // Poll returns no messages of paused queues. Resume continues with the next message. A pause ends when the
  // consumer loses the queue. With kNotFound, the call has still taken effect for the other queues.
  Status Pause(const std::vector<MessageQueue>& queues);
  Status Resume(const std::vector<MessageQueue>& queues);

  // Sets where Poll goes on in a queue, and discards what was fetched ahead. With `auto_commit` the group's
  // offset follows. kInvalidArgument: `offset` is not between begin and end of Offsets(queue).
  Status Seek(const MessageQueue& queue, int64_t offset);
  Status SeekToBegin(const MessageQueue& queue);
  Status SeekToEnd(const MessageQueue& queue);
  // To the first message that was stored at or after `time` by the broker's clock; to the end if none was.
  Status SeekToTime(const MessageQueue& queue, WallTime time);
  // The offset at which Poll goes on. kTimeout: the broker has not told yet where the group begins.
  Result<int64_t> Position(const MessageQueue& queue);

  // Commits the Position of every queue, and so all that Poll has returned, and waits for the confirmation.
  // If a broker fails, Commit returns the error, and the consumer keeps trying as long as it has the queue.
  Status Commit();
  // Commits this message and all before it in its queue. kFailedPrecondition with `auto_commit`.
  Status Commit(const ReceivedMessage& message);
  // Commits for each queue the offset of the first message that is not finished (0 and up). Positions do not
  // change. With kNotFound, the other queues were still committed. kFailedPrecondition with `auto_commit`.
  // kInvalidArgument: an offset is negative or past the end of Offsets(queue). Nothing is committed then, nor
  // if that end cannot be learned; the broker is asked for it only if an offset is past what was fetched.
  Status Commit(const std::map<MessageQueue, int64_t>& offsets);

  // These three work for any topic and queue. A light message queue must be subscribed or assigned first; it
  // is queue 0 at each broker of its parent.

  // The readable queues of a topic, sorted; at most ClientOptions::route_poll_interval old.
  Result<std::vector<MessageQueue>> Queues(const std::string& topic);
  Result<OffsetRange> Offsets(const MessageQueue& queue);
  // The group's offset at the broker; nothing = it has none. kFailedPrecondition with kBroadcasting.
  Result<std::optional<int64_t>> Committed(const MessageQueue& queue);

  // Ends a waiting Poll, commits what is finished and leaves the group. The messages of the last Poll are not
  // finished unless you have called Commit: the group gets them again. You may call it again. It takes up to
  // 4 s if brokers do not answer, which is no error. Returns the error of the disk if `offset_file` could not
  // be written.
  Status Shutdown();

  // The name by which brokers know this client. Empty after a move.
  const std::string& client_id() const;

 private:
  PullConsumer(std::shared_ptr<client::ProcessWorld> world, std::shared_ptr<client::PullConsumerCore> core);
  std::shared_ptr<client::ProcessWorld> world_;
  std::shared_ptr<client::PullConsumerCore> core_;
};

}  // namespace orbitmq
