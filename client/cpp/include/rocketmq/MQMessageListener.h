// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "MQMessageExt.h"
#include "MQMessageQueue.h"

namespace rocketmq {

// Whether a listener has processed all its messages, or wants all of them again.
enum ConsumeStatus { CONSUME_SUCCESS, RECONSUME_LATER };

// The kinds of listener. The first is treated as concurrent.
enum MessageListenerType { messageListenerDefaultly, messageListenerOrderly, messageListenerConcurrently };

// Processes the messages of a DefaultMQPushConsumer. Delivery is at least once.
//
// Threads: runs concurrently on the consumer's threads, and may block.
class ROCKETMQ_CLASS MQMessageListener {
 public:
  virtual ~MQMessageListener() = default;

  // Receives messages of one queue. An exception is logged, and means RECONSUME_LATER.
  virtual ConsumeStatus consumeMessage(const std::vector<MQMessageExt>& messages) = 0;
  virtual MessageListenerType getMessageListenerType() { return messageListenerDefaultly; }
};

// Receives messages in any order. With CLUSTERING, failed messages return after a growing delay.
class ROCKETMQ_CLASS MessageListenerConcurrently : public MQMessageListener {
 public:
  MessageListenerType getMessageListenerType() override { return messageListenerConcurrently; }
};

// Receives the messages of each queue in order, one per call. A failed message blocks its queue, and is
// repeated every second until it succeeds.
class ROCKETMQ_CLASS MessageListenerOrderly : public MQMessageListener {
 public:
  MessageListenerType getMessageListenerType() override { return messageListenerOrderly; }
};

}  // namespace rocketmq
