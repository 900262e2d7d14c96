// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "orbitmq/function.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/received_message.h"
#include "orbitmq/time.h"

namespace orbitmq {

// Return value of a MessageListener.
enum class ConsumeResult : uint8_t {
  kSuccess,         // The messages were processed, and their offsets may be committed.
  kReconsumeLater,  // Redeliver the messages to this group after a backoff. See ConsumeContext.
};

// Passed to each listener call. Identifies the source queue and lets the listener control retries.
//
// If only some messages of a batch fail, send those back and return kSuccess:
//
//     for (const ReceivedMessage& message : messages) {
//       if (!Store(message)) context.SendBack(message);
//     }
//     return ConsumeResult::kSuccess;
//
// With PushConsumerOptions::ordered, the queue pauses at the first message that is sent back. That message
// and all later ones are then redelivered, so stop processing at the first failure.
struct ConsumeContext {
  // The queue from which all messages of this call were read.
  const MessageQueue& queue;

  // Delay before failed messages are redelivered. Ordered and broadcasting consumers use only -1.
  //
  // - 0: the broker chooses the delay from the group's retry policy (by default 10 s, 30 s, 1 min, ...).
  // - 1 to 18: use this delay level.
  // - -1: do not retry; move the messages straight to the dead-letter queue, or drop broadcast messages.
  int32_t delay_level = 0;

  // Number of leading messages that were processed; the rest are sent back. A value larger than the batch
  // means all messages. Applies only if the listener returns kSuccess.
  size_t acked_count = std::numeric_limits<size_t>::max();

  // Queue offsets of additional messages to send back, usually filled by SendBack(). Applies only if the
  // listener returns kSuccess.
  std::vector<int64_t> sent_back = {};

  // For ordered consumers, how long the queue pauses if this call fails. 0 selects
  // PushConsumerOptions::ordered_pause. Other values are clamped to between 10 ms and 30 s.
  Millis pause{0};

  // Why the messages failed. Their retries and dead letters carry up to 512 bytes of it; see
  // ReceivedMessage::failure_reason(). If the listener throws, the exception's text replaces it.
  std::string failure_reason = {};

  // The reasons of individual messages by queue offset, usually filled by SendBack(). They take precedence.
  std::map<int64_t, std::string> failure_reasons = {};

  // Marks `message` as failed, so that it is retried even though the listener returns kSuccess.
  void SendBack(const ReceivedMessage& message) { sent_back.push_back(message.queue_offset()); }

  // Marks `message` as failed, and says why.
  void SendBack(const ReceivedMessage& message, std::string reason) {
    SendBack(message);
    failure_reasons[message.queue_offset()] = std::move(reason);
  }
};

// The application callback that processes messages for a PushConsumer.
//
// Each call receives between 1 and PushConsumerOptions::consume_batch_size messages from one queue, in offset
// order. Unless PushConsumerOptions::ordered is set, calls for the same queue run concurrently and in no
// particular order. `messages` is valid only during the call; copy a ReceivedMessage to keep it.
//
// Delivery is at least once, so the listener should be idempotent. If it throws, the SDK logs the exception
// and treats the call as kReconsumeLater, with the exception's text as the reason. The same happens if it
// calls pthread_exit(), and the SDK replaces the thread. The listener may be move-only.
//
// Threads: the listener runs on the consumer's own threads or on PushConsumerOptions::listener_executor, with
// up to PushConsumerOptions::consume_threads concurrent calls. It may block and may call any SDK method,
// including Producer::Send() and Shutdown() on its own consumer.
using MessageListener =
    Function<ConsumeResult(std::span<const ReceivedMessage> messages, ConsumeContext& context)>;

// An application-supplied executor for listener calls, such as a thread pool shared by several consumers.
//
// The executor must arrange for `call` to run once and promptly, but not inline: `call` may start only after
// the executor has returned. If the executor throws or drops `call`, the SDK retries after 100 ms.
//
// Threads: the SDK invokes the executor from its own threads and at the end of a previous `call`, so the
// executor must not block.
using ListenerExecutor = std::function<void(std::function<void()> call)>;

}  // namespace orbitmq
