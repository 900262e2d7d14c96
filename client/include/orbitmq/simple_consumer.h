// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "orbitmq/client_options.h"
#include "orbitmq/export.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/subscription.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ProcessWorld;
class SimpleConsumerCore;
}  // namespace client

// Start() checks every range.
struct SimpleConsumerOptions {
  ClientOptions client;
  // The consumer group: 1..120 characters of [A-Za-z0-9_%|-]; not "DEFAULT_CONSUMER". Do not share it with
  // consumers that pull: they would leave some queues to this one, and repeat its messages in the others.
  std::string group;
  std::vector<Subscription> subscriptions;  // At least one; the same in all members of the group.
  // Where a new group begins; the broker decides at the group's first Receive. With kLastOffset that is the
  // last message of a queue, or its first one if the broker still has that. kTimestamp is refused.
  ConsumeFrom consume_from = ConsumeFrom::kLastOffset;
  // True: the group gets no further message of a queue until it has acknowledged those that it has. So the
  // messages of a queue come in order, also when they come again. The same in all members of the group.
  bool fifo = false;
  // True: from a backlog, Receive fetches up to 256 messages more, as many as you have taken in the last
  // tenth of a second. It keeps them for the next calls with the same invisible_time, which must be 2 s or
  // more. That saves round trips if your work is quick. Not with `fifo`.
  //
  // You still get the whole invisible time, but a message without an ack may come again up to 0.5 s later.
  // What you do not ask for within 0.5 s goes back to the group. If that fails, because your process dies or
  // the broker does not answer in time, these messages have used up a try although you never saw them.
  bool prefetch = false;
  // How long the destructor waits for acks that are under way; 0 .. 1 day.
  Millis shutdown_drain{3000};
};

struct ReceiveOptions {
  // 1..1024. Ask for no more than you can process within invisible_time. More than 32 come only from a
  // backlog, and never with `fifo`. Each call is a round trip, so for quick work ask for some hundreds, or
  // set SimpleConsumerOptions::prefetch.
  int messages_max = 16;
  // How long the group does not get these messages again: 10 ms .. 1 day.
  Millis invisible_time{30000};
  // How long to wait if there is no message; not negative. More than a day counts as a day.
  Millis wait{10000};
};

// Takes messages when the application asks for them, and acknowledges each by itself (RocketMQ calls this
// "pop"). No member of the group owns a queue, so there may be more members than queues, and one that hangs
// holds up only the messages that it has. Nothing is fetched in advance, unless you set `prefetch`. Can be
// moved, not copied.
//
// Delivery is at least once: a message that is not acknowledged within its invisible time comes again, with
// a higher reconsume_times(). After the group's retryMaxTimes (mqadmin updateSubGroup) OrbitMQ's broker moves
// it to the topic %DLQ%<group>; Apache's goes on delivering it.
//
// Threads: you may call every method on any thread, and on several at a time. Calls that wait fail with
// kFailedPrecondition on the SDK's I/O thread, where ClientOptions::log may run. So do all calls after
// Shutdown or a move.
class ORBITMQ_EXPORT SimpleConsumer final {
 public:
  // Checks the options and starts the consumer, without waiting for a server. Errors: as PushConsumer::Start.
  static Result<SimpleConsumer> Start(SimpleConsumerOptions options);

  SimpleConsumer(SimpleConsumer&&) noexcept;
  SimpleConsumer& operator=(SimpleConsumer&&) noexcept;
  SimpleConsumer(const SimpleConsumer&) = delete;
  SimpleConsumer& operator=(const SimpleConsumer&) = delete;
  // Calls Shutdown(SimpleConsumerOptions::shutdown_drain) if you did not. No other call may still run.
  ~SimpleConsumer();

  // Returns messages as soon as any subscribed topic has some at any broker; none if `wait` is over. Topics
  // and brokers take turns. If a broker stops answering, a call can take ClientOptions::request_timeout
  // longer. Even with a `wait` of 0, the first call for a subscription waits for the topic's route.
  //
  // Errors: kInvalidArgument names the option. If no broker could be asked when `wait` is over, the reason,
  // such as kNotFound (topic, group), kPermissionDenied or kUnavailable; you may call again. If only some
  // brokers fail, that is logged.
  Result<std::vector<ReceivedMessage>> Receive(const ReceiveOptions& options = {});

  // Tells the brokers that the messages are processed, and waits up to ClientOptions::request_timeout for
  // their answers. After the invisible time this still succeeds, but a message may come again all the same.
  // After an error some of the messages may be acknowledged; it is safe to repeat the call.
  // kInvalidArgument: a message is not from a Receive of this group; then nothing is sent.
  Status Ack(std::span<const ReceivedMessage> messages);
  Status Ack(const ReceivedMessage& message) { return Ack({&message, 1}); }
  // Like Ack, but cheaper: it does not wait, and the acks of 5 ms share a request. If that fails, the
  // consumer logs it and the messages come again.
  Status AckInBackground(std::span<const ReceivedMessage> messages);
  Status AckInBackground(const ReceivedMessage& message) { return AckInBackground({&message, 1}); }

  // Lets the message come again `invisible_time` (0 .. 1 day) from now: to get more time for it, or to try
  // again sooner. Use the returned message for further calls, because Apache's broker ignores an ack of the
  // old one. Errors: as Ack; from OrbitMQ's broker also kNotFound if the message is no longer in flight.
  Result<ReceivedMessage> ChangeInvisibleTime(const ReceivedMessage& message, Millis invisible_time);

  // Adds or replaces a subscription. kInvalidArgument: the topic or the expression is wrong.
  Status Subscribe(const Subscription& subscription);
  // Messages that you have received can still be acknowledged. After this call or Subscribe, Receive may
  // still return messages that were fetched before.
  Status Unsubscribe(const std::string& topic);

  // Ends the calls of Receive, waits up to `drain` for requests that are under way (else kTimeout), and
  // unregisters. Messages that are not acknowledged come again after their invisible time. You may call it
  // again. It takes up to 2 s longer if brokers do not answer.
  Status Shutdown(Millis drain);

  // The name by which brokers know this client. Empty after a move.
  const std::string& client_id() const;

 private:
  SimpleConsumer(std::shared_ptr<client::ProcessWorld> world,
                 std::shared_ptr<client::SimpleConsumerCore> core);
  std::shared_ptr<client::ProcessWorld> world_;
  std::shared_ptr<client::SimpleConsumerCore> core_;
};

}  // namespace orbitmq
