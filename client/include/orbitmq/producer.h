// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "orbitmq/client_options.h"
#include "orbitmq/client_state.h"
#include "orbitmq/export.h"
#include "orbitmq/function.h"
#include "orbitmq/message.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/send_result.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ProcessContext;
class ProducerCore;
}  // namespace client

// Compression algorithm for message bodies.
enum class BodyCompression : uint8_t {
  kNone,  // No compression.
  kZlib,  // zlib (DEFLATE).
  kLz4,   // LZ4.
  kZstd,  // Zstandard.
};

// Behaviour of an asynchronous send when ProducerOptions::async_count_max or ClientOptions::memory_bytes_max
// is reached. The sends to one topic, or those with a sharding key to one of its brokers, may use up to seven
// eighths of the memory that other sends leave free, so that they cannot lock those out.
enum class WhenFull : uint8_t {
  // Fail the send immediately with kBusy. If sends are rejected faster than their callbacks run, the call
  // waits for the callback thread to catch up, which keeps memory bounded. It waits at most 100 ms for a
  // callback that is stuck, and never with a ClientOptions::callback_executor.
  kFail,

  // Block until there is capacity, so that the caller slows down to the rate of the link. A send's timeout
  // starts when it is admitted. A send fails with kBusy if no other send completes for as long as its
  // timeout.
  //
  // A quota only delays the sends: each rejection by a quota restarts these timeouts, unless an earlier
  // attempt may have stored the message. This excludes requests, replies and one-way sends.
  //
  // Behaves like kFail inside the producer's own callbacks, because capacity is released only when later
  // callbacks start. Do not use it on the thread of a ClientOptions::callback_executor.
  kWait,
};

// Options for Producer::Start(), which validates them.
struct ProducerOptions {
  // NameServer addresses and other options common to all clients.
  ClientOptions client{};

  // Producer group name: 1 to 120 characters from `[A-Za-z0-9_%|-]`. "DEFAULT_PRODUCER" is not allowed.
  std::string group{};

  // Overall timeout for a send, including retries and backoff. Range: 1 ms to 1 day. Producer::SendAsync()
  // and Producer::SendBatchAsync() have `async_timeout` instead.
  //
  // If an attempt definitely stored nothing (no route, no master, no connection, or a broker that is
  // starting, stopping or overloaded), the producer retries with increasing backoff until this timeout
  // expires. Sends therefore survive a brief broker restart. Use a short timeout to fail fast.
  Millis send_timeout{3000};

  // Timeout for a single attempt. If a broker does not respond in time, the producer tries another broker,
  // and the message may be stored twice. 0 divides the remaining `send_timeout` by the number of brokers that
  // can still be tried, also for a send that has `async_timeout`.
  Millis attempt_timeout_max{0};

  // Maximum number of retries after an attempt that may have stored the message or that the broker failed
  // with an error. Each retry can store a duplicate. A send with a queue, sharding key, selector or
  // idempotency key is retried after such a failure only if the topic has a `dedup.window`, which prevents
  // the duplicate; an `ordered` producer then retries until the timeout. Range: 0 to 15.
  int retries = 2;

  // Whether to resend the message to another broker, if one has a master, when the result is not
  // SendStatus::kOk. The message is then stored twice.
  bool retry_when_not_stored_ok = false;

  // Maximum body size in bytes, before compression. At most 15 MiB. Brokers enforce their own limit,
  // `maxMessageSize` (4 MiB by default).
  size_t message_bytes_max = size_t{4} << 20;

  // With `compression`, bodies of at least this many bytes are compressed.
  size_t compress_bytes_min = 4096;

  // Algorithm for bodies that reach `compress_bytes_min`. It runs on the thread that sends, and saves disk
  // space and traffic. A body that does not shrink is sent unchanged. The Java client's default is kZlib.
  BodyCompression compression = BodyCompression::kNone;

  // Compression level, from 1 (fastest) to 9 (smallest).
  int compression_level = 5;

  // Number of queues per broker for a topic that the broker creates automatically on the first send. Range: 1
  // to 128.
  int32_t default_topic_queue_count = 4;

  // Whether to temporarily avoid brokers that fail or respond slowly, like Java's `sendLatencyFaultEnable`.
  // Even when this is false, a broker is avoided for 10 s after an attempt that got no response. Sends with a
  // queue, sharding key or selector never avoid a broker.
  bool latency_fault_avoidance = false;

  // Maximum number of asynchronous and one-way sends in flight. At least 1. An asynchronous send counts until
  // its callback, or the first callback of its automatic batch, starts. See `when_full`.
  size_t async_count_max = size_t{1} << 20;

  // How long the destructor waits for pending sends before cancelling them. Range: 0 to 1 day. By default, it
  // waits until each has succeeded or reached its own timeout; a TransactionProducer waits 3 s.
  Millis shutdown_drain = Millis::max();

  // Whether a send fails or blocks when `async_count_max` or ClientOptions::memory_bytes_max is reached.
  WhenFull when_full = WhenFull::kFail;

  // How long a message waits for others to share its request; see `batching`. Trades latency for fewer and
  // larger requests. Range: 0 to 10 s, and less than `send_timeout`. Must be 0 without `batching`.
  //
  // With a linger time, each batch has an id, so a topic of type `BatchCQ` stores it as one record.
  Millis batch_linger{0};

  // Maximum size of an automatic batch's bodies and properties. A full batch does not linger. At least 1 KiB;
  // `message_bytes_max` also limits it.
  size_t batch_bytes_max = size_t{256} << 10;

  // Whether a failed send stops the later ones with its topic and SendOptions::sharding_key. A key's sends
  // are then stored, and their callbacks called, in call order even through failovers and unknown outcomes.
  //
  // A key has one request in flight, which carries its backlog. A send's timeout starts when the earlier
  // sends of its key have completed, also for a blocking send. The producer retries until the timeout if
  // nothing was stored or, for at most its length, if the topic has a `dedup.window`. A result other than
  // SendStatus::kOk counts as an unknown outcome.
  //
  // If a send fails, its key is blocked: all later sends of the key fail with kFailedPrecondition, and store
  // nothing, until Producer::ResumeKey(). The exception is a blocking send that stored nothing, provided that
  // no later send of its key is waiting. Blocked keys are logged, and counted in ProducerStatistics.
  //
  // An ordered producer rejects SendOptions::queue and SendOptions::selector, and a sharding key in a one-way
  // send or a request. A TransactionProducer cannot be ordered.
  bool ordered = false;

  // Whether messages that are waiting to be sent share a request, which greatly reduces the load on client
  // and broker. They must have the same topic, queue, timeout and Message::wait_store_ok. Messages without a
  // key are spread evenly over the queues. The blocking sends of several threads share requests only with
  // each other, and never wait for that.
  //
  // A message is sent alone if a name in Message::properties other than `__SHARDINGKEY` starts with `_`,
  // `INNER_` or `TIMER_`, or if it may already be stored (Message::resend_token). To Apache's brokers, so is
  // a blocking send, and a message that is compressed or delayed or has a priority or a lite topic.
  //
  // Each callback receives its own result. If a broker rejects a batch, the producer splits it, so that only
  // the offending message fails.
  bool batching = true;

  // How long Producer::SendAsync() and Producer::SendBatchAsync() keep trying, with the retries described for
  // `send_timeout`. The time starts again whenever an earlier send to the same destination succeeds, so a
  // backlog does not expire while it drains. Range: up to 1 day, and more than `batch_linger`. 0 selects 30
  // s, or `send_timeout` if that is longer.
  Millis async_timeout{0};
};

// Chooses the queue for a message. Returns an index into `queues`, which the producer reduces modulo the
// number of queues. `queues` is never empty and is ordered as in Producer::PublishQueues(). If the selector
// throws, the send fails with kInvalidArgument.
//
// Threads: Producer::Send() and Producer::SendBatch() run the selector on the calling thread. All other
// methods run it on the producer's callback thread.
using QueueSelector = std::function<size_t(const std::vector<MessageQueue>& queues, const Message& message)>;

// Per-send options. At most one of `queue`, `sharding_key` and `selector` may be set.
struct SendOptions {
  // Timeout for this send, capped at 1 day. 0 selects ProducerOptions::send_timeout or
  // ProducerOptions::async_timeout.
  Millis timeout{0};

  // If set, the message is sent to this queue only.
  std::optional<MessageQueue> queue{};

  // If not empty, selects the queue by hash. Equal keys go to one queue, in call order, as long as the
  // topic's queue count does not change. The mapping matches Java's `SelectMessageQueueByHash`.
  //
  // The key is stored in the property `__SHARDINGKEY`, unless the message has that property already or the
  // key cannot be one: it must be UTF-8 without the bytes 0 to 2, and leave the properties below 28 KB. Pop
  // consumers receive the messages of a stored key one at a time.
  //
  // If nothing else selects the queue, that property does, as in a copy from ReceivedMessage::ToMessage().
  std::string sharding_key{};

  // If set, selects the queue. It is called again only if the route changes while the send waits.
  QueueSelector selector{};
};

// The result of an asynchronous send. A callback that does not need `messages` can take a Result<SendResult>.
struct SendOutcome : Result<SendResult> {
  // Wraps `result`, with no messages.
  SendOutcome(Result<SendResult> result) : Result(std::move(result)) {}  // NOLINT: implicit by design

  // If the send failed, its message or those of its explicit batch, with any changes by send hooks. Empty
  // if the send succeeded. They keep their ids (Message::resend_token), so sending them again within the
  // topic's `dedup.window` stores no duplicate. Without a window, check Status::persisted() first.
  std::vector<Message> messages{};
};

// Receives the result of an asynchronous send. May be move-only. See Producer::SendAsync().
//
// The callback may move from `outcome`, or take it by value. One that only reads it is cheaper, because the
// messages of an automatic batch then reuse its strings.
using SendCallback = Function<void(SendOutcome&& outcome)>;

// Receives the reply to an asynchronous request, or an error. May be move-only. See Producer::RequestAsync().
using ReplyCallback = Function<void(Result<ReceivedMessage> reply)>;

// Sends messages to brokers. Movable, not copyable.
//
//     ProducerOptions options;
//     options.client.namesrv_addr = "127.0.0.1:9876";
//     options.group = "checkout";
//     Result<Producer> producer = Producer::Start(options);
//     if (!producer.ok()) return producer.status();
//
//     Message message;
//     message.topic = "orders";
//     message.body = "hello";
//     Result<SendResult> result = producer->Send(std::move(message));
//
// A send can fail with:
//
// - kInvalidArgument: the message or the options are invalid.
// - kNotFound: no route for the topic was found before the timeout.
// - kBusy: the brokers remained overloaded, or too many asynchronous sends are in flight.
// - kTimeout: the timeout expired before the last attempt's request left this process. An earlier attempt may
//   have stored the message; check Status::persisted().
// - kUnknown: no response arrived. The broker may have stored the message.
// - kUnavailable: no connection or no master was available before the timeout.
// - kPermissionDenied: access control rejected the send, which is not retried, or the broker is read-only.
// - kNotSupported, kResourceExhausted, kInternal: the broker rejected the message.
// - kFailedPrecondition: the producer is shut down, the key is blocked (ProducerOptions::ordered), or the
//   call would deadlock.
// - kCancelled: Shutdown() cancelled the send.
//
// After a failure, Status::persisted() indicates whether the message may have been stored,
// Status::retriable() whether a retry can succeed, and Status::wire_code() the broker's response code.
//
// Threads: unless stated otherwise, all methods are thread-safe and may be called from callbacks and
// listeners.
class ORBITMQ_EXPORT Producer final {
 public:
  // Validates `options` and starts a producer. Connections are opened on the first send.
  //
  // Errors:
  //
  // - kInvalidArgument: an option is invalid. The error text names it.
  // - kAlreadyExists: this process already has a producer with the same group and client id.
  // - kResourceExhausted: a thread or file descriptor could not be created. The error text names the limit to
  //   raise.
  static Result<Producer> Start(ProducerOptions options);

  // Move constructor. Calls on the moved-from object fail with kFailedPrecondition, as after Shutdown().
  Producer(Producer&&) noexcept;

  // Shuts down this producer as the destructor does, then takes over the other one.
  Producer& operator=(Producer&&) noexcept;

  Producer(const Producer&) = delete;
  Producer& operator=(const Producer&) = delete;

  // Calls Shutdown() with ProducerOptions::shutdown_drain if it has not been called yet, then blocks until
  // all callbacks have returned. Objects that the callbacks use can be destroyed afterwards. While blocked,
  // the destructor logs a line every 10 s.
  //
  // The destructor does not wait for callbacks if an earlier Shutdown() returned kTimeout, if it runs inside
  // a callback, or if it runs during exit() on the main thread.
  ~Producer();

  // Sends a message and blocks until the broker responds or the send times out. May be called from listeners
  // and callbacks. See the class documentation for errors.
  Result<SendResult> Send(Message message, SendOptions options = {});

  // Sends a message without waiting for the response. Blocks only as described for WhenFull.
  //
  // If `callback` is empty, a failure is logged. Otherwise it is called exactly once on the producer's
  // callback thread, whatever the outcome, including invalid arguments, kBusy and shutdown. A slow callback
  // delays this producer's other callbacks but no other client. If the callback throws, the SDK logs the
  // exception.
  //
  // ClientOptions::callback_executor moves the callback to the application's own threads.
  //
  // The callback runs inline, before SendAsync() returns, only in these cases: in a child process after
  // fork(), on a moved-from producer, and when the callback thread cannot be created (kResourceExhausted).
  void SendAsync(Message message, SendOptions options, SendCallback callback);

  // Sends a message without requesting a response (fire and forget). An OK status means only that the
  // producer accepted the message, not that a broker received it.
  Status SendOneway(Message message, SendOptions options = {});

  // Sends `messages` in one request and blocks until the broker responds. The messages are stored at
  // consecutive offsets of one queue, and are not compressed.
  //
  // All messages must have the same topic and Message::wait_store_ok, must not be delayed or addressed to a
  // retry topic, and must total at most ProducerOptions::message_bytes_max bytes.
  Result<SendResult> SendBatch(std::vector<Message> messages, SendOptions options = {});

  // Asynchronous version of SendBatch(). `callback` is called as described for SendAsync().
  void SendBatchAsync(std::vector<Message> messages, SendOptions options, SendCallback callback);

  // Sends a message and blocks until a consumer responds to it with Reply(). Returns the first reply. The
  // timeout covers both the send and the wait.
  //
  // The reply arrives over this producer's connection and is lost if that connection is down. It has no
  // queue, offset or offset message id.
  //
  // Errors, in addition to those of Send():
  //
  // - kTimeout with Persisted::kYes: no reply arrived in time. A consumer may still receive and process the
  //   request.
  // - kCorrupt: the body of the reply cannot be decompressed.
  Result<ReceivedMessage> Request(Message message, SendOptions options = {});

  // Asynchronous version of Request(). `callback` is called as described for SendAsync(). The request counts
  // against ProducerOptions::async_count_max and ClientOptions::memory_bytes_max until its callback starts.
  // Shutdown() waits for outstanding replies as it does for sends.
  void RequestAsync(Message message, SendOptions options, ReplyCallback callback);

  // Replies to a message that was sent with Request() or with the request API of an Apache RocketMQ client.
  // `reply` must have no topic and no delay. Success means that the requesting client received the reply,
  // although possibly after its own timeout. Blocks for at most ProducerOptions::send_timeout.
  //
  // Errors, in addition to those of Send():
  //
  // - kInvalidArgument: `request` was not sent as a request.
  // - kNotFound: the requester is no longer connected to the broker.
  // - kInternal: the requester did not acknowledge the reply.
  Result<SendResult> Reply(const ReceivedMessage& request, Message reply);

  // Asynchronous version of Reply(). `callback` is called as described for SendAsync().
  void ReplyAsync(const ReceivedMessage& request, Message reply, SendCallback callback);

  // Sends all lingering batches now, and blocks until every send that was started before this call has
  // succeeded or failed and its callback has returned. A one-way send counts until it has left this process.
  // Replies to requests are not awaited. The producer stays usable.
  //
  // Returns kTimeout if that takes longer than `timeout`, which is capped at 1 day; the sends then continue.
  // Failed sends are reported to their callbacks, not here. With a ClientOptions::callback_executor, the
  // callbacks have only been passed to the executor; use FlushAsync() to wait for them. Returns
  // kFailedPrecondition on the producer's callback thread, where the call would deadlock.
  Status Flush(Millis timeout);

  // Asynchronous version of Flush(). `callback` is called after the callbacks of the flushed sends, and
  // otherwise as described for SendAsync().
  void FlushAsync(Millis timeout, StatusCallback callback);

  // Unblocks a sharding key after a failed send; see ProducerOptions::ordered. Returns OK if the key is not
  // blocked afterwards. Does not wait. The producer remembers a blocked key until this call.
  //
  // Errors:
  //
  // - kBusy: the callbacks of some of the key's sends have not returned, so the application has not seen all
  //   failed messages. The call succeeds in the last of these callbacks, and after Flush().
  // - kFailedPrecondition: the producer is not ordered, or is shut down.
  Status ResumeKey(const std::string& topic, const std::string& sharding_key);

  // Returns the current load of the producer, without blocking.
  ProducerStatistics Statistics() const;

  // Returns the queues that a send to `topic` can choose from, sorted by broker name and queue id. For a
  // globally ordered topic, the order is that of its `orderTopicConf`. The queues of a replica group that is
  // temporarily without a master are included, so that a failover does not move keys to other queues.
  //
  // If the route is not cached, queries the NameServers until one responds, for at most
  // ProducerOptions::send_timeout. Returns kNotFound if the topic does not exist, even if brokers would
  // create it on the first send.
  Result<std::vector<MessageQueue>> PublishQueues(const std::string& topic);

  // Cancels a timer message (see Message::deliver_at and Message::deliver_after) so that it is never
  // delivered. `recall_handle` is the message's SendResult::recall_handle and may come from another process.
  // OK means that the broker has recorded the recall. Repeating a recall also succeeds.
  //
  // Errors:
  //
  // - kInvalidArgument: the handle is malformed or belongs to another topic.
  // - kFailedPrecondition: the delivery time has passed. The message is delivered unless an earlier recall
  //   succeeded.
  // - kPermissionDenied: recall is disabled on the broker (`recallMessageEnable`), which is the default in
  //   Apache RocketMQ.
  // - kNotSupported: the broker does not support recall.
  // - kNotFound: the topic does not exist, or the handle matches no timer message. OrbitMQ's broker looks up
  //   the handle's message id, topic and delivery time in its key index, and skips this check if the index
  //   is disabled (`messageIndexEnable`) or lags behind.
  // - kUnavailable, kBusy, kTimeout: the broker did not accept the recall within
  //   ProducerOptions::send_timeout.
  // - kUnknown: no response arrived. Retry the call.
  Status Recall(const std::string& topic, const std::string& recall_handle);

  // Stops accepting sends, waits up to `drain` for those in flight, cancels the rest and unregisters the
  // producer. Cancelled sends fail with kCancelled; check Status::persisted() to see whether the message may
  // have been stored. Takes up to 2 s longer than `drain` if brokers are unresponsive.
  //
  // Returns kTimeout if a send was cancelled or a callback has not returned. May be called more than once.
  // When called from a callback, returns without waiting, and the shutdown continues in the background.
  Status Shutdown(Millis drain);

  // Returns the id by which brokers identify this client, such as `10.0.0.1@4711#1283...`. Empty for a
  // moved-from object.
  const std::string& client_id() const;

 private:
  friend class client::ProducerCore;
  Producer(std::shared_ptr<client::ProcessContext> context, std::shared_ptr<client::ProducerCore> core);
  std::shared_ptr<client::ProcessContext> context_;
  std::shared_ptr<client::ProducerCore> core_;
};

}  // namespace orbitmq
