// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <span>
#include <vector>

#include "orbitmq/message_queue.h"
#include "orbitmq/received_message.h"
#include "orbitmq/time.h"

namespace orbitmq {

enum class ConsumeResult : uint8_t {
  kSuccess,         // The messages are processed; their offsets may be committed.
  kReconsumeLater,  // Deliver them to this group again, after a growing delay; see ConsumeContext.
};

// What a listener knows about the messages of one call, and what it can decide. If only some of them fail,
// the listener gives these back and returns kSuccess:
//
//   for (const ReceivedMessage& message : messages) {
//     if (!Store(message)) context.GiveBack(message);
//   }
//   return ConsumeResult::kSuccess;
//
// With PushConsumerOptions::ordered, the queue pauses at the first message that is given back. Then that
// message and all behind it are delivered again, so stop at the first failure.
struct ConsumeContext {
  // The queue that all messages of the call come from.
  const MessageQueue& queue;
  // The delay after which messages that are given back are delivered again. 0 = the broker decides by the
  // number of tries (10 s, 30 s, 1 min, ...); 1..18 = this delay level; -1 = no further try: they go straight
  // to the dead letter queue. An ordered consumer heeds only -1.
  int32_t delay_level = 0;
  // Only with kSuccess: the first `acked_count` messages are processed, the others are given back. A value
  // above the number of messages means all.
  size_t acked_count = std::numeric_limits<size_t>::max();
  // Only with kSuccess: the queue offsets of further messages to give back.
  std::vector<int64_t> given_back = {};
  // Only for an ordered consumer: how long the queue pauses if this call fails. 0 =
  // PushConsumerOptions::ordered_pause; other values are brought into 10 ms .. 30 s.
  Millis pause{0};

  void GiveBack(const ReceivedMessage& message) { given_back.push_back(message.queue_offset()); }
};

// The application's function that processes messages. One call gets
// 1..PushConsumerOptions::consume_batch_size messages of one queue, in the order of their offsets. Calls for
// the same queue run in parallel, so there is no order between calls, unless PushConsumerOptions::ordered is
// set. `messages` is valid during the call only; copy a ReceivedMessage to keep it.
//
// Threads: the listener runs on the consumer's own threads or on PushConsumerOptions::listener_executor, in
// up to consume_threads calls at a time. It may block, and it may call any method of the SDK, including
// Producer::Send and Shutdown of its own consumer. It should be idempotent, because delivery is at least
// once. If it throws, the SDK logs the exception and treats it as kReconsumeLater.
using MessageListener =
    std::function<ConsumeResult(std::span<const ReceivedMessage> messages, ConsumeContext& context)>;

// An executor of the application that runs the listener, such as a thread pool that several consumers share.
// It receives a function and must see that this function is called once and soon, but only after the executor
// has returned. The SDK calls the executor on its own threads and at the end of such functions, so the
// executor must not block. If it throws or drops a function, the SDK tries again 100 ms later.
using ListenerExecutor = std::function<void(std::function<void()> call)>;

}  // namespace orbitmq
