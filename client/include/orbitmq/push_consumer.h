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
#include "orbitmq/export.h"
#include "orbitmq/message_listener.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/result.h"
#include "orbitmq/subscription.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
class ProcessWorld;
class PushConsumerCore;
}  // namespace client

// Defaults are those of the Java client. Start() checks every range.
struct PushConsumerOptions {
  ClientOptions client;
  // The consumer group: 1..120 characters of [A-Za-z0-9_%|-]; not "DEFAULT_CONSUMER".
  std::string group;
  std::vector<Subscription> subscriptions;  // At least one.
  MessageModel model = MessageModel::kClustering;
  // Only with kBroadcasting: the file in which this member keeps its offsets, so that it goes on there after
  // a restart or a crash. Empty = in memory only. It has the form of Java's offsets.json, and is replaced
  // every ClientOptions::offset_persist_interval and at the shutdown. The consumer creates the directory, and
  // files with the endings .bak, .tmp and .lock in it. Each consumer needs a file of its own.
  std::string offset_file{};
  // True: the listener gets the messages of a queue one call at a time, in the order of their offsets;
  // different queues run in parallel. A message that fails holds back its queue until it succeeds or has used
  // up `reconsume_times_max`. With kClustering a member locks each queue at its broker, so all members must
  // be ordered (in Java: MessageListenerOrderly). If a member dies, its queues wait up to 60 s, unless it
  // returns with the same client id. After a fault a queue may go back to its last committed offset.
  bool ordered = false;
  // How long an ordered queue pauses after a call has failed: 10 ms .. 30 s.
  Millis ordered_pause{1000};
  ConsumeFrom consume_from = ConsumeFrom::kLastOffset;
  // The time for ConsumeFrom::kTimestamp; unset = half an hour before Start().
  std::optional<WallTime> consume_timestamp;
  // A queue is young as long as the broker still has its first message, usually at least 3 days. True: a new
  // group gets every message of a young queue, whatever `consume_from` says, as with Java's client. False:
  // `consume_from` decides for young queues too. With kBroadcasting `consume_from` always decides.
  bool young_queues_from_first = true;
  Allocation allocation{};  // How the members divide the queues; all must use the same strategy.
  // How many calls of the listener may run at a time: 1..1000. The consumer starts threads when it needs
  // them; a quick listener needs one or two. If calls take long, a message waits about 1 ms before another
  // thread takes it.
  int consume_threads = 20;
  // If set, it runs the listener, and the consumer has no threads of its own.
  ListenerExecutor listener_executor;
  // The maximum number of messages per call of the listener: 1..1024.
  int consume_batch_size = 1;
  // The maximum number of messages per pull: 1..1024.
  int pull_batch_size = 32;
  // The consumer does not pull from a queue while the queue's unfinished messages exceed one of these limits:
  // their number (1..65535), their size in MiB (1..1024), or the distance between the first and the last of
  // their offsets (1..65535).
  int32_t queue_messages_max = 1000;
  int32_t queue_mebibytes_max = 100;
  int32_t queue_span_max = 2000;
  // How often a message that the listener gives back is delivered again before it goes to the dead letter
  // queue, the topic %DLQ%<group>; -1 = 16, but no limit if `ordered` is set.
  int32_t reconsume_times_max = -1;
  // If the listener does not return within this time, the consumer gives its messages back, so that a call
  // that hangs does not hold back the queue's offset forever. An ordered consumer only logs a warning. 1 ms
  // .. 7 days.
  Millis consume_timeout{15 * 60 * 1000};
  // True: the consumer pops a topic instead of pulling it while the brokers say so (mqadmin setConsumeMode),
  // and follows a change within rebalance_interval. Members that pop share all queues, and acknowledge each
  // message as a SimpleConsumer does. The same in all members of the group. Refused together
  // with `ordered`, kBroadcasting, kTimestamp, or young_queues_from_first = false.
  bool allow_pop = false;
  // How long the messages of a member that has died stay hidden from the group. A live member renews this
  // time when about half of it is over: for up to consume_timeout while a message waits for a thread, and as
  // long again from the start of its call. 1 s .. 1 day.
  Millis pop_invisible_time{60000};
  // How often the members check how they divide the queues: 1 s .. 1 day.
  Millis rebalance_interval{20000};
  // How long the destructor waits for running calls of the listener; 0 .. 1 day. The messages of calls that
  // take longer are delivered again.
  Millis shutdown_drain{3000};
};

// Receives messages as a member of a consumer group. Can be moved, not copied.
//
// Delivery is at least once: the consumer commits an offset only when every message before it is finished.
//
// Threads: you may call every method on any thread, also in listeners, except where stated.
class ORBITMQ_EXPORT PushConsumer final {
 public:
  // Checks the options, registers the consumer and starts it. In the background, the consumer gets its
  // routes, offsets and connections; it tries until it has them, and logs failures. With
  // ConsumeFrom::kLastOffset, Start() waits until the consumer knows where the queues end. This takes some
  // tenths of a second, or ClientOptions::request_timeout if servers do not answer; the consumer then begins
  // by the time at which messages were stored.
  //
  // Errors:
  //   kInvalidArgument    an option is wrong, and the text names it
  //   kAlreadyExists      this process has a consumer of this group under the same client id, or
  //                       another consumer uses `offset_file`
  //   kCorrupt            neither `offset_file` nor its .bak holds offsets
  //   kIoError, kPermissionDenied   `offset_file` cannot be read or written
  //   kResourceExhausted  the system lacks a thread or file descriptor; the text names the limit to raise
  // If only further threads are missing later, the consumer logs that and goes on with those that it has.
  static Result<PushConsumer> Start(PushConsumerOptions options, MessageListener listener);

  // After a move, the old object answers every call with kFailedPrecondition, as after Shutdown.
  PushConsumer(PushConsumer&&) noexcept;
  PushConsumer& operator=(PushConsumer&&) noexcept;
  PushConsumer(const PushConsumer&) = delete;
  PushConsumer& operator=(const PushConsumer&) = delete;
  // Calls Shutdown(PushConsumerOptions::shutdown_drain) if you did not. Then it waits until no listener runs,
  // so that you can destroy what the listener uses; every 10 s it logs the group and message that it waits
  // for. It does not wait for the listener after a Shutdown that ended with kTimeout (call Shutdown yourself
  // if you want a deadline), inside its own listener, or in exit() on the main thread.
  ~PushConsumer();

  // Adds or replaces a subscription. The change takes effect with a rebalance, which follows at once.
  // kInvalidArgument: the topic or the expression is wrong.
  Status Subscribe(Subscription subscription);
  Status Unsubscribe(const std::string& topic);

  // After Suspend has returned, no new call of the listener begins; calls that run or are just starting go
  // on. Resume continues with the next message.
  void Suspend();
  void Resume();

  // The queues that this member has at the moment, sorted. An ordered one may still wait for their locks.
  // If it pops, the id -1 means all queues of a broker.
  std::vector<MessageQueue> Assignment() const;

  // Stops delivering, waits up to `drain` for running listeners, commits what is finished and unregisters the
  // consumer, so that the other members take over at once. You may call it again. Inside its own listener it
  // does not wait: the shutdown goes on in the background. Returns kTimeout if a listener was still running;
  // the group gets its messages again. Returns the error of the disk if `offset_file` could not be written.
  // It takes up to 4 s longer (5 s if `ordered` is set) if brokers do not answer.
  Status Shutdown(Millis drain);

  // The name by which brokers know this client. Empty after a move.
  const std::string& client_id() const;

 private:
  PushConsumer(std::shared_ptr<client::ProcessWorld> world, std::shared_ptr<client::PushConsumerCore> core);
  std::shared_ptr<client::ProcessWorld> world_;
  std::shared_ptr<client::PushConsumerCore> core_;
};

}  // namespace orbitmq
