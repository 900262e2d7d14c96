// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/client_options.h"
#include "orbitmq/export.h"
#include "orbitmq/message.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/send_result.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ProcessWorld;
class ProducerCore;
}  // namespace client

enum class BodyCompression : uint8_t { kNone, kZlib, kLz4, kZstd };

// What an asynchronous send does while ProducerOptions::async_count_max or async_bytes_max is reached.
enum class WhenFull : uint8_t {
  kFail,  // The send fails with kBusy at once.
  // The call waits until a quarter of the limit is free again, and the send fails with kBusy when its time is
  // up. Inside the producer's own callbacks this acts like kFail, because room becomes free only when further
  // callbacks begin.
  kWait,
};

// Defaults are those of the Java client. Start() checks every range.
struct ProducerOptions {
  ClientOptions client;
  // The producer group: 1..120 characters of [A-Za-z0-9_%|-]; not "DEFAULT_PRODUCER".
  std::string group;
  // Time limit of a whole send, including retries and pauses; 1 ms .. 1 day. If a try certainly stored
  // nothing (no route, no master, no connection, or a broker that is starting, stopping or overloaded), the
  // producer tries again with growing pauses until this time is up. So sends survive a short restart of a
  // broker. Set a short time if you need to know of failures soon.
  Millis send_timeout{3000};
  // How long one try may take. If a broker has not answered by then, the producer tries another one, and the
  // message may be stored twice. 0 = the time left of send_timeout, divided by the number of brokers that can
  // still be tried.
  Millis attempt_timeout_max{0};
  // How often the producer tries again after a try that may have stored the message, or that the broker
  // answered with an error; 0..15. Each further try can store the message once more. A send with a queue, key
  // or selector is not tried again after such a failure.
  int retries = 2;
  // If the answer is not SendStatus::kOk, send the message to another broker too, provided that one has a
  // master. The message is then stored twice.
  bool retry_when_not_stored_ok = false;
  // The largest body in bytes, before compression; at most 15 MiB. Brokers have their own limit, the option
  // maxMessageSize (default 4 MiB).
  size_t message_bytes_max = size_t{4} << 20;
  // Bodies of at least this many bytes are compressed.
  size_t compress_bytes_min = 4096;
  BodyCompression compression = BodyCompression::kZlib;
  // 1 (fast) .. 9 (small).
  int compression_level = 5;
  // The number of queues per broker for a topic that the broker creates at the first send; 1..128.
  int32_t default_topic_queue_count = 4;
  // Avoid brokers for a while that fail or answer slowly, as Java's option sendLatencyFaultEnable does. Even
  // if this is off, the producer avoids a broker for 10 s after a try without any answer. Sends with a queue,
  // key or selector avoid no broker.
  bool latency_fault_avoidance = false;
  // Limits of the asynchronous and one-way sends under way: their number, and the bytes of their bodies; at
  // least 1 each. An asynchronous send counts until its callback begins. `when_full` says what happens at the
  // limit. A message larger than async_bytes_max is accepted when nothing else is under way.
  size_t async_count_max = 65536;
  size_t async_bytes_max = size_t{256} << 20;
  // How long the destructor waits for pending sends before it cancels them; 0 .. 1 day.
  Millis shutdown_drain{3000};
  WhenFull when_full = WhenFull::kFail;
  // Automatic batches: a message of SendAsync waits up to this long for others with the same topic,
  // SendOptions and wait_store_ok, and the producer sends them in one request. This costs client and broker
  // much less. 0 = off; up to 10 s, and less than send_timeout. The producer sends a message alone and at
  // once if it is compressed or delayed, has a selector, or has at least `batch_bytes_max` bytes; it first
  // sends the messages of the same topic that wait. Each callback gets its own result. If a batch fails, all
  // its messages fail.
  Millis batch_linger{0};
  // The producer sends a batch as soon as its bodies and properties have this many bytes; 1 KiB ..
  // message_bytes_max.
  size_t batch_bytes_max = size_t{32} << 10;
};

// Chooses one of `queues`, which is never empty and is in the order of Producer::PublishQueues. It returns an
// index, which is taken modulo the number of queues. Send and SendBatch call it on the thread that called
// them, the other methods on the producer's callback thread. If it throws, the send fails with
// kInvalidArgument.
using QueueSelector = std::function<size_t(const std::vector<MessageQueue>& queues, const Message& message)>;

// Options of one send. At most one of `queue`, `sharding_key` and `selector` may be set.
struct SendOptions {
  // The time limit of this send. 0 = ProducerOptions::send_timeout; more than 1 day counts as 1 day.
  Millis timeout{0};
  // Send to exactly this queue.
  std::optional<MessageQueue> queue;
  // Messages with equal keys go to the same queue as long as the topic's number of queues does not change.
  // Java's SelectMessageQueueByHash chooses the same queue. Empty = not used.
  std::string sharding_key;
  // Called again for each try.
  QueueSelector selector;
};

using SendCallback = std::function<void(Result<SendResult>)>;
using ReplyCallback = std::function<void(Result<ReceivedMessage>)>;

// Sends messages. Can be moved, not copied.
//
// Threads: you may call every method on any thread, also in callbacks and listeners, except where stated.
// Errors of a send:
//   kInvalidArgument     the message or the options are wrong
//   kNotFound            no route to the topic was found in time
//   kBusy                the brokers stayed overloaded, or too many asynchronous sends are under way
//   kTimeout             the time was up before anything left this process
//   kUnknown             the answer is missing; the broker may have stored the message
//   kUnavailable         there was no connection, or no master, in time
//   kPermissionDenied, kNotSupported, kResourceExhausted, kInternal: the broker refused the message
//   kFailedPrecondition  the producer is shut down, or the call would wait for itself
//   kCancelled           Shutdown cancelled the send
// Status::persisted() tells whether the message may be stored although the send failed, retriable() whether a
// later try can succeed, and wire_code() what the broker answered.
class ORBITMQ_EXPORT Producer final {
 public:
  // Checks the options and registers the producer, which connects at the first send. Errors:
  //   kInvalidArgument    an option is wrong, and the text names it
  //   kAlreadyExists      this process has a producer of this group under the same client id
  //   kResourceExhausted  the system lacks a thread or file descriptor; the text names the limit to raise
  static Result<Producer> Start(ProducerOptions options);

  // After a move, the old object answers every call with kFailedPrecondition, as after Shutdown.
  Producer(Producer&&) noexcept;
  Producer& operator=(Producer&&) noexcept;
  Producer(const Producer&) = delete;
  Producer& operator=(const Producer&) = delete;
  // Calls Shutdown(ProducerOptions::shutdown_drain) if you did not. Then it waits until every callback has
  // returned, so that you can destroy what the callbacks use, and logs that every 10 s. It does not wait for
  // callbacks after a Shutdown that ended with kTimeout, inside a callback, or in exit() on the main thread.
  ~Producer();

  // Sends a message and waits for the broker's answer, at most for the timeout. You may call it in listeners
  // and callbacks.
  Result<SendResult> Send(Message message, SendOptions options = {});

  // Sends a message and returns at once, unless WhenFull::kWait makes it wait. The producer calls `callback`
  // (may be empty) exactly once on its callback thread, whatever happens: also for bad arguments, for kBusy
  // and at Shutdown. It calls `callback` before SendAsync returns in three cases only: in a child process
  // after fork(), on a producer that was moved from, and when the system has no thread for callbacks
  // (kResourceExhausted). A slow callback delays the other callbacks of this producer, but no other client.
  // If a callback throws, the SDK logs the exception.
  void SendAsync(Message message, SendOptions options, SendCallback callback);

  // Sends a message without an answer, so nothing tells whether it arrived. The Status only tells whether the
  // producer accepted the message.
  Status SendOneway(Message message, SendOptions options = {});

  // Sends all messages in one request. They must have the same topic and wait_store_ok, no delay and no retry
  // topic, and together at most message_bytes_max bytes. They get consecutive offsets in one queue. They are
  // not compressed.
  Result<SendResult> SendBatch(std::vector<Message> messages, SendOptions options = {});
  void SendBatchAsync(std::vector<Message> messages, SendOptions options, SendCallback callback);

  // Sends a message and waits for the first reply that a consumer gives to it with Reply. The timeout is for
  // both together. The reply comes over this producer's connection, so it has no queue, offset or
  // offset_message_id, and it is lost if that connection is down. Errors are those of a send, and:
  //   kTimeout  with Persisted::kYes: no reply came in time. A consumer may still get and handle the request.
  //   kCorrupt  the body of the reply cannot be decompressed
  Result<ReceivedMessage> Request(Message message, SendOptions options = {});
  // The same with a callback, under the rules of SendAsync. The request counts against async_count_max and
  // async_bytes_max until its callback begins. Shutdown waits for replies as it does for sends.
  void RequestAsync(Message message, SendOptions options, ReplyCallback callback);

  // Answers a message that was sent with Request, or as a request of Apache's clients. `reply` must have no
  // topic and no delay. OK: the requester's client has got the reply, though perhaps after its timeout. The
  // time limit is ProducerOptions::send_timeout. Errors are those of a send, and:
  //   kInvalidArgument  `request` was not sent as a request
  //   kNotFound         the requester is not connected to the broker any more
  //   kInternal         the requester did not confirm the reply
  Result<SendResult> Reply(const ReceivedMessage& request, Message reply);
  // The same with a callback, under the rules of SendAsync.
  void ReplyAsync(const ReceivedMessage& request, Message reply, SendCallback callback);

  // Returns the queues that a send to `topic` can choose from: sorted by broker and number, or for a globally
  // ordered topic as its orderTopicConf lists them. If the route is not known, it asks the NameServers until
  // one answers, for at most ProducerOptions::send_timeout. kNotFound: the topic does not exist, even if the
  // brokers would create it at the first send.
  Result<std::vector<MessageQueue>> PublishQueues(const std::string& topic);

  // Withdraws a message that waits for its Message::deliver_at or deliver_after, so that nobody gets it;
  // `recall_handle` is what SendResult said, also in another process. OK: the broker has noted it. It does
  // not look whether the message is still there, so a second recall is OK, too. Errors:
  //   kInvalidArgument     this is no handle, or that of another topic
  //   kFailedPrecondition  the time of the message has come; too late, unless an earlier recall was OK
  //   kPermissionDenied    the broker allows no recalls; Apache's default (recallMessageEnable)
  //   kNotSupported        the broker knows no recalls
  //   kNotFound            the topic does not exist
  //   kUnavailable, kBusy, kTimeout: the broker did not take the recall within ProducerOptions::send_timeout
  //   kUnknown             the answer is missing; call it again
  Status Recall(const std::string& topic, const std::string& recall_handle);

  // Refuses new sends, waits up to `drain` for those under way, cancels the rest with kCancelled (persisted()
  // tells whether the message may be stored) and unregisters the producer. You may call it again. Inside a
  // callback it does not wait: the shutdown goes on in the background. Returns kTimeout if it cancelled a
  // send or a callback has not returned. It takes up to 2 s longer if brokers do not answer.
  Status Shutdown(Millis drain);

  // The name by which brokers know this client, such as "10.0.0.1@4711#1283...". Empty after a move.
  const std::string& client_id() const;

 private:
  Producer(std::shared_ptr<client::ProcessWorld> world, std::shared_ptr<client::ProducerCore> core);
  std::shared_ptr<client::ProcessWorld> world_;
  std::shared_ptr<client::ProducerCore> core_;
};

}  // namespace orbitmq
