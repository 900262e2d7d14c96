// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "orbitmq/client_options.h"
#include "orbitmq/client_state.h"
#include "orbitmq/export.h"
#include "orbitmq/function.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/subscription.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ProcessContext;
class SimpleConsumerCore;
}  // namespace client

// Options for SimpleConsumer::Start(), which validates them.
struct SimpleConsumerOptions {
  // NameServer addresses and other options common to all clients.
  ClientOptions client{};

  // Consumer group name: 1 to 120 characters from `[A-Za-z0-9_%|-]`. "DEFAULT_CONSUMER" is not allowed. Do
  // not share the group with consumers that pull: they would leave some queues to this consumer and duplicate
  // its messages in the others.
  std::string group{};

  // Topics to consume, with their filters. At least one is required. Must be the same for all members of the
  // group.
  std::vector<Subscription> subscriptions{};

  // Where a new group starts, resolved by the broker on the group's first SimpleConsumer::Receive().
  // ConsumeFrom::kLastOffset starts at the last message of a queue, or at the first if retention has not yet
  // deleted it. ConsumeFrom::kTimestamp is not allowed.
  ConsumeFrom consume_from = ConsumeFrom::kLastOffset;

  // If true, the group receives no further messages from a queue until it has acknowledged the outstanding
  // ones. Each queue is then consumed in order, including redeliveries. Must be the same for all members of
  // the group.
  bool fifo = false;

  // If true and there is a backlog, SimpleConsumer::Receive() fetches extra messages: as many as the
  // application received in the last 100 ms, up to 256. They are buffered for later calls with the same
  // ReceiveOptions::invisible_time, which must be at least 2 s. This saves round trips when processing is
  // fast. Cannot be combined with `fifo`.
  //
  // The application still gets the full invisible time, but an unacknowledged message may be redelivered up
  // to 0.5 s later. Prefetched messages that are not received within 0.5 s are released to the group. If the
  // release fails, because the process crashes or the broker does not respond in time, these messages use up
  // a delivery attempt without the application having seen them.
  bool prefetch = false;

  // How long the destructor waits for in-flight acknowledgements. Range: 0 to 1 day.
  Millis shutdown_drain{3000};

  // If true, the consumer receives the lite topics named in SimpleConsumer::SubscribeLite(), or all of them
  // if the group has `lite.sub.wildcard`. `subscriptions` must name only the group's `lite.bind.topic`,
  // without a filter, and cannot be changed. Each lite topic is ordered like a queue with `fifo`. `fifo` and
  // `consume_from` are ignored, and `prefetch` is not allowed.
  //
  // An unacknowledged message may be redelivered up to 0.1 s after its invisible time, and a shutdown waits
  // up to 1 s for the last pops.
  bool lite = false;
};

// Where SimpleConsumer::SubscribeLite() moves the group's offset. By default it does not: the group continues
// at its committed offset, or starts at the first message. At most one of `from` and `offset` may be set.
struct LiteStart {
  // The first message, the end of the lite topic, or `timestamp`.
  std::optional<ConsumeFrom> from{};

  // The store time for ConsumeFrom::kTimestamp, from 1970. Apache RocketMQ 5.5.0 ignores it.
  Timestamp timestamp{};

  // A ReceivedMessage::queue_offset(). Must not be negative.
  std::optional<int64_t> offset{};
};

// Options for one call to SimpleConsumer::Receive().
struct ReceiveOptions {
  // Maximum number of messages to return. Range: 1 to 1024.
  //
  // Request no more than can be processed within `invisible_time`. More than 32 are returned only from a
  // backlog, and never with SimpleConsumerOptions::fifo. Each call costs a round trip, so if processing is
  // fast, request a few hundred or enable SimpleConsumerOptions::prefetch.
  int messages_max = 16;

  // How long the returned messages stay hidden from the group. Range: 10 ms to 1 day.
  Millis invisible_time{30000};

  // How long to block if no message is available. Must not be negative; capped at 1 day.
  Millis wait{10000};
};

// Receives the result of SimpleConsumer::ReceiveAsync(). May be move-only.
using ReceiveCallback = Function<void(Result<std::vector<ReceivedMessage>> messages)>;

// A consumer that receives messages on demand and acknowledges each one individually (RocketMQ's pop mode).
// Movable, not copyable.
//
//     for (const ReceivedMessage& message : consumer.Receive().value()) {
//       if (!Handle(message)) continue;  // Redelivered after the invisible time.
//       const Status acked = consumer.Ack(message);
//     }
//
// Queues are not assigned to members, so a group may have more members than queues, and a stuck member delays
// only the messages that it holds. Nothing is prefetched unless SimpleConsumerOptions::prefetch is set.
//
// Delivery is at least once: a message that is not acknowledged within its invisible time is redelivered with
// a higher ReceivedMessage::reconsume_times(). After the group's `retryMaxTimes` (see `mqadmin
// updateSubGroup`), an OrbitMQ broker moves the message to the dead-letter queue, `%DLQ%<group>`, whereas an
// Apache RocketMQ broker keeps redelivering it.
//
// Threads: all methods are thread-safe. Blocking methods fail with kFailedPrecondition on the SDK's I/O
// thread, on which ClientOptions::log may run. The asynchronous methods never block, and call their callbacks
// as described for PullConsumer.
class ORBITMQ_EXPORT SimpleConsumer final {
 public:
  // Validates `options` and starts a consumer without waiting for any server. Fails as described for
  // PushConsumer::Start().
  static Result<SimpleConsumer> Start(SimpleConsumerOptions options);

  // Move constructor. Calls on the moved-from object fail with kFailedPrecondition, as after Shutdown().
  SimpleConsumer(SimpleConsumer&&) noexcept;

  // Shuts down this consumer as the destructor does, then takes over the other one.
  SimpleConsumer& operator=(SimpleConsumer&&) noexcept;

  SimpleConsumer(const SimpleConsumer&) = delete;
  SimpleConsumer& operator=(const SimpleConsumer&) = delete;

  // Calls Shutdown() with SimpleConsumerOptions::shutdown_drain if it has not been called yet, then blocks
  // until all callbacks have returned, unless it runs inside one. No blocking call may be in progress.
  ~SimpleConsumer();

  // Returns messages as soon as any broker has some for any subscribed topic, or an empty vector when
  // ReceiveOptions::wait expires. Topics and brokers are served round-robin.
  //
  // An unresponsive broker can extend the call by ClientOptions::request_timeout. The first call for a
  // subscription waits for the topic's route even if `wait` is 0.
  //
  // Returns kInvalidArgument if an option is invalid; the error text names it. If no broker could be queried
  // before `wait` expired, returns the cause, such as kNotFound (unknown topic or group), kPermissionDenied
  // or kUnavailable, and the call may be retried. If only some brokers fail, the failures are logged instead.
  Result<std::vector<ReceivedMessage>> Receive(const ReceiveOptions& options = {});

  // Asynchronous version of Receive(). Any number of calls may be in progress.
  void ReceiveAsync(const ReceiveOptions& options, ReceiveCallback callback);

  // Acknowledges `messages` as processed, and blocks for up to ClientOptions::request_timeout until the
  // brokers confirm. An acknowledgement after the invisible time still succeeds, but may not prevent
  // redelivery.
  //
  // Returns kInvalidArgument, and sends nothing, if a message did not come from a Receive() of this group.
  // After any other error, some of the messages may have been acknowledged; it is safe to retry.
  Status Ack(std::span<const ReceivedMessage> messages);

  // Acknowledges a single message. See the overload that takes a span.
  Status Ack(const ReceivedMessage& message) { return Ack({&message, 1}); }

  // Asynchronous version of Ack(). `messages` need not outlive the call.
  void AckAsync(std::span<const ReceivedMessage> messages, StatusCallback callback);

  // Acknowledges a single message asynchronously. See the overload that takes a span.
  void AckAsync(const ReceivedMessage& message, StatusCallback callback) {
    AckAsync({&message, 1}, std::move(callback));
  }

  // A cheaper version of AckAsync() that reports no result. Acknowledgements made within 5 ms are combined
  // into one request. If that request fails, the consumer logs the error and the messages are redelivered.
  Status AckInBackground(std::span<const ReceivedMessage> messages);

  // Acknowledges a single message without blocking. See the overload that takes a span.
  Status AckInBackground(const ReceivedMessage& message) { return AckInBackground({&message, 1}); }

  // Makes `message` visible again `invisible_time` from now (0 to 1 day), either to extend the processing
  // time or to retry sooner. Use the returned message in later calls: it carries the new receipt handle, and
  // an Apache RocketMQ broker ignores acknowledgements of the old one.
  //
  // Fails like Ack(). An OrbitMQ broker also returns kNotFound if the message is no longer in flight.
  Result<ReceivedMessage> ChangeInvisibleTime(const ReceivedMessage& message, Millis invisible_time);

  // Asynchronous version of ChangeInvisibleTime().
  void ChangeInvisibleTimeAsync(const ReceivedMessage& message, Millis invisible_time,
                                Function<void(Result<ReceivedMessage> renewed)> callback);

  // Returns the backlog that each broker reported at the last pop, and the consumer's memory use.
  Result<ConsumerStatistics> Statistics();

  // Adds or replaces the subscription to a topic. Receive() may still return messages that were fetched under
  // the previous subscription. Returns kInvalidArgument if the topic or the expression is invalid.
  Status Subscribe(const Subscription& subscription);

  // Removes the subscription to `topic`. Receive() may still return messages that were fetched earlier, and
  // received messages can still be acknowledged.
  Status Unsubscribe(const std::string& topic);

  // Subscribes to lite topics, which need not exist yet, and blocks until the masters confirm. Each request
  // is limited by ClientOptions::request_timeout. `start` applies to the names that are not yet subscribed.
  // In an exclusive group, the previous subscriber gets EventType::kLiteTopicRevoked.
  //
  // After an error, the call has added no subscription and may be retried, but it may have moved offsets and
  // evicted other subscribers. Errors, in addition to those of Receive():
  //
  // - kFailedPrecondition: SimpleConsumerOptions::lite is not set, or the group is a wildcard group.
  // - kInvalidArgument: a name or `start` is invalid, or the group is not bound to the topic.
  // - kResourceExhausted: the group's quota or the broker's subscription limit is reached.
  Status SubscribeLite(const std::vector<std::string>& lite_topics, const LiteStart& start = {});

  // Ends subscriptions to lite topics. Blocks and fails like SubscribeLite(), but a master that was not
  // reached is updated in the background. Receive() may still return messages that were fetched earlier.
  Status UnsubscribeLite(const std::vector<std::string>& lite_topics);

  // Pauses the lite topic of `message` for `time` (0 to 1 day). All of its unacknowledged messages are then
  // delivered again, without using up a delivery attempt, so do not process those that you still hold. Needs
  // SimpleConsumerOptions::lite, and otherwise fails like ChangeInvisibleTime().
  Status SuspendLite(const ReceivedMessage& message, Millis time);

  // Interrupts blocked Receive() calls, waits up to `drain` for in-flight requests and unregisters the
  // consumer. Unacknowledged messages are redelivered after their invisible time. Takes up to 2 s longer than
  // `drain` if brokers are unresponsive.
  //
  // Returns kTimeout if requests were still in flight. May be called more than once; other calls fail with
  // kFailedPrecondition afterwards.
  Status Shutdown(Millis drain);

  // Returns the id by which brokers identify this client. Empty for a moved-from object.
  const std::string& client_id() const;

 private:
  SimpleConsumer(std::shared_ptr<client::ProcessContext> context,
                 std::shared_ptr<client::SimpleConsumerCore> core);
  std::shared_ptr<client::ProcessContext> context_;
  std::shared_ptr<client::SimpleConsumerCore> core_;
};

}  // namespace orbitmq
