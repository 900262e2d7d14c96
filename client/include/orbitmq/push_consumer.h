// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "orbitmq/allocation.h"
#include "orbitmq/client_options.h"
#include "orbitmq/client_state.h"
#include "orbitmq/export.h"
#include "orbitmq/message_listener.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/result.h"
#include "orbitmq/subscription.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ProcessContext;
class PushConsumerCore;
}  // namespace client

// Options for PushConsumer::Start(), which validates them.
struct PushConsumerOptions {
  // NameServer addresses and other options common to all clients.
  ClientOptions client{};

  // Consumer group name: 1 to 120 characters from `[A-Za-z0-9_%|-]`. "DEFAULT_CONSUMER" is not allowed.
  std::string group{};

  // Topics to consume, with their filters. At least one is required.
  std::vector<Subscription> subscriptions{};

  // Whether group members share the messages or each receive all of them.
  MessageModel model = MessageModel::kClustering;

  // File in which this member stores its offsets, so that it can resume after a restart or crash. Only for
  // MessageModel::kBroadcasting. With kOffsetsInMemory, there is no file.
  //
  // If empty, the file is under `~/.rocketmq_offsets/orbitmq`, in a directory for this group, program name,
  // ClientOptions::instance_name and cluster. Consumers that agree in all of these get a file each, and after
  // a restart may repeat messages. If the directory cannot be created, as in a read-only container,
  // Start() fails.
  //
  // The file uses the format of Java's `offsets.json` and is replaced every
  // ClientOptions::offset_persist_interval and at shutdown. The consumer creates the directory, and companion
  // files in it with the suffixes `.bak`, `.tmp` and `.lock`. Each consumer needs its own file.
  std::string offset_file{};

  // Whether to deliver the messages of each queue in offset order, one listener call at a time. Different
  // queues are still processed concurrently. A failed message blocks its queue until it succeeds or exhausts
  // `reconsume_times_max`. After a fault, a queue may rewind to its last committed offset.
  //
  // In clustering mode each member locks its queues on the broker, so all members of the group must be
  // ordered (`MessageListenerOrderly` in Java). If a member crashes, its queues stall for up to 60 s unless
  // it restarts with the same client id.
  bool ordered = false;

  // How long an ordered queue pauses after a failed listener call. Range: 10 ms to 30 s.
  Millis ordered_pause{1000};

  // Where to start in a queue for which the group has no committed offset. See also
  // `untrimmed_queues_from_first`.
  ConsumeFrom consume_from = ConsumeFrom::kLastOffset;

  // Start time for ConsumeFrom::kTimestamp. If unset, 30 minutes before Start().
  std::optional<Timestamp> consume_timestamp{};

  // If true, a new group reads an untrimmed queue from the beginning even with kLastOffset, as the
  // Java client does. A queue counts as untrimmed while it has its first message and that is less than a day
  // old. If false, and always in broadcasting mode, `consume_from` applies to every queue.
  bool untrimmed_queues_from_first = true;

  // Strategy for dividing queues among group members. All members must use the same one.
  Allocation allocation{};

  // Maximum number of concurrent listener calls. Threads are started on demand, and a fast listener needs
  // only one or two. When calls are slow, a message waits about 1 ms before another thread picks it up.
  // Range: 1 to 1000.
  int consume_threads = 20;

  // If set, listener calls run on this executor, and the consumer starts no threads of its own.
  ListenerExecutor listener_executor{};

  // Maximum number of messages per listener call. See also `batch_linger`. Range: 1 to 1024.
  int consume_batch_size = 1;

  // Maximum number of messages per pull request. Range: 1 to 1024.
  //
  // A pull exceeds 32 messages only for a backlog, and then stays within 256 KiB, the memory budget and half
  // of the next two limits. By default, Apache's brokers return at most 32.
  int pull_batch_size = 1024;

  // Flow control: pulling from a queue pauses while it has more unprocessed messages than this.
  // ClientOptions::memory_bytes_max limits their total size. Range: 1 to 65535.
  int32_t queue_messages_max = 1000;

  // Flow control: pulling from a queue pauses while its lowest and highest unprocessed offsets are further
  // apart than this. Range: 1 to 65535.
  int32_t queue_span_max = 2000;

  // Maximum number of redeliveries of a failed message before it moves to the dead-letter queue,
  // `%DLQ%<group>`. With -1 or 16, the group's `retryMaxTimes` applies, which is 16 by default. If `ordered`
  // is set, the group's setting does not apply, and -1 means unlimited.
  //
  // A broadcasting consumer also ignores the group's setting. Unless it is ordered, it retries after 1, 2, 4,
  // 8 and then every 10 s. After the last retry, it drops the message and reports EventType::kMessageDropped.
  int32_t reconsume_times_max = -1;

  // If a listener call takes longer than this, the consumer sends its messages back, so that a stuck call
  // cannot block the queue's committed offset indefinitely. An ordered consumer only logs a warning. Range: 1
  // ms to 7 days.
  Millis consume_timeout{15 * 60 * 1000};

  // If true, the consumer pops instead of pulling from topics that the brokers have switched to pop mode
  // (`mqadmin setConsumeMode`). A mode change takes effect within `rebalance_interval`. In pop mode, members
  // share all queues and acknowledge each message individually, like a SimpleConsumer.
  //
  // Must be the same for all members of the group. Cannot be combined with `ordered`,
  // MessageModel::kBroadcasting, ConsumeFrom::kTimestamp or `untrimmed_queues_from_first = false`.
  bool allow_pop = false;

  // Invisible time in pop mode, which is how long the messages of a crashed member stay hidden from the
  // group. A live member renews it about halfway through: for up to `consume_timeout` while a message waits
  // for a thread, and for another `consume_timeout` from the start of the listener call. Range: 1 s to 1 day.
  Millis pop_invisible_time{60000};

  // Interval between periodic rebalances. Range: 1 s to 1 day.
  Millis rebalance_interval{20000};

  // Drain timeout that the destructor passes to PushConsumer::Shutdown(). After this time, the
  // member leaves the group even if listener calls are still running. Range: 0 to 1 day.
  Millis shutdown_drain{3000};

  // How long a message may wait for others from its queue, so that a listener call gets `consume_batch_size`
  // messages. The time counts from the arrival of the oldest waiting message. Range: 0 to 30 s, and with
  // `allow_pop` at most half of `pop_invisible_time`.
  //
  // A full batch does not wait, nor does one that flow control or ClientOptions::memory_bytes_max keeps from
  // growing. Shutdown and rebalances leave the waiting messages to the queue's next owner.
  Millis batch_linger{0};
};

// A consumer group member that delivers messages to a MessageListener. Movable, not copyable.
//
//     PushConsumerOptions options;
//     options.client.namesrv_addr = "127.0.0.1:9876";
//     options.group = "billing";
//     options.subscriptions = {{.topic = "orders"}};
//     Result<PushConsumer> consumer =
//         PushConsumer::Start(options, [](std::span<const ReceivedMessage> messages, ConsumeContext&) {
//           for (const ReceivedMessage& message : messages) Handle(message);
//           return ConsumeResult::kSuccess;
//         });
//
// Delivery is at least once: an offset is committed only after all messages before it have been processed.
//
// Threads: unless stated otherwise, all methods are thread-safe and may be called from listeners.
class ORBITMQ_EXPORT PushConsumer final {
 public:
  // Validates `options` and starts a consumer. Routes, offsets and connections are set up in the background;
  // failures are logged and retried. If an additional listener thread cannot be created later, the consumer
  // logs the failure and continues with its existing threads.
  //
  // With ConsumeFrom::kLastOffset, blocks until the end offsets of the queues are known, which takes a few
  // hundred milliseconds. If the servers do not respond, returns after ClientOptions::request_timeout, and
  // the consumer finds its starting offsets by store time instead.
  //
  // Errors:
  //
  // - kInvalidArgument: an option is invalid. The error text names it.
  // - kAlreadyExists: this process already has a consumer with the same group and client id, or another
  //   consumer is using PushConsumerOptions::offset_file.
  // - kCorrupt: neither the offset file nor its `.bak` copy contains valid offsets.
  // - kIoError, kPermissionDenied: the offset file cannot be read or written.
  // - kResourceExhausted: a thread or file descriptor could not be created. The error text names the limit to
  //   raise.
  static Result<PushConsumer> Start(PushConsumerOptions options, MessageListener listener);

  // Move constructor. Calls on the moved-from object fail with kFailedPrecondition, as after Shutdown().
  PushConsumer(PushConsumer&&) noexcept;

  // Shuts down this consumer as the destructor does, then takes over the other one.
  PushConsumer& operator=(PushConsumer&&) noexcept;

  PushConsumer(const PushConsumer&) = delete;
  PushConsumer& operator=(const PushConsumer&) = delete;

  // Calls Shutdown() with PushConsumerOptions::shutdown_drain if it has not been called yet, then blocks
  // until all listener calls have returned and their results have been committed. Objects that the listener
  // uses can be destroyed afterwards. While blocked, the destructor logs the group and the pending message
  // every 10 s.
  //
  // The destructor does not wait for the listener if an earlier Shutdown() returned kTimeout, if it runs
  // inside this consumer's listener, or if it runs during exit() on the main thread. To bound the wait, call
  // Shutdown() explicitly.
  ~PushConsumer();

  // Adds or replaces the subscription to a topic and triggers a rebalance, with which the change takes
  // effect. Returns kInvalidArgument if the topic or the expression is invalid.
  Status Subscribe(const Subscription& subscription);

  // Removes the subscription to `topic`, if there is one. The change takes effect asynchronously.
  Status Unsubscribe(const std::string& topic);

  // Pauses delivery. Listener calls that are running or already starting complete normally; no further call
  // starts after Pause() returns.
  void Pause();

  // Resumes delivery with the next message after Pause().
  void Resume();

  // Returns the queues currently assigned to this member, sorted. An ordered consumer may not hold all their
  // locks yet. In pop mode, a queue id of -1 stands for all queues of a broker.
  std::vector<MessageQueue> Assignment() const;

  // Returns the consumer's position, lag and memory use. Queries the brokers for the ends of the queues, and
  // blocks for up to ClientOptions::request_timeout.
  Result<ConsumerStatistics> Statistics();

  // Stops delivery, waits up to `drain` for running listener calls, commits the processed messages and leaves
  // the group, so that other members take over immediately. Takes up to 4 s longer than `drain` (5 s for an
  // ordered consumer) if brokers are unresponsive.
  //
  // Returns kTimeout if a listener call was still running. The member has then left the group, but completes
  // the call in the background, for as long as the process lives:
  //
  // - An ordered consumer keeps the lock of the call's queue, and then commits and unlocks it.
  // - In pop mode, the consumer keeps the messages invisible, and then acknowledges them.
  // - Otherwise the queue's next owner may receive the messages too. The consumer commits them unless another
  //   member has committed in the meantime.
  //
  // Returns the I/O error if PushConsumerOptions::offset_file could not be written. May be called more than
  // once. When called from this consumer's listener, returns without waiting, and the shutdown continues in
  // the background.
  Status Shutdown(Millis drain);

  // Returns the id by which brokers identify this client. Empty for a moved-from object.
  const std::string& client_id() const;

 private:
  PushConsumer(std::shared_ptr<client::ProcessContext> context,
               std::shared_ptr<client::PushConsumerCore> core);
  std::shared_ptr<client::ProcessContext> context_;
  std::shared_ptr<client::PushConsumerCore> core_;
};

}  // namespace orbitmq
