// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "AsyncCallback.h"
#include "MQSelector.h"
#include "OrbitMQProducerBase.h"

namespace rocketmq {

// Sends messages. Every send throws if the producer is not running or an argument is invalid.
//
// Only the broker name and the id of a `queue` argument are used. `active_broker` has no effect, because a
// send that is free to choose always avoids brokers that do not respond.
class ROCKETMQ_CLASS DefaultMQProducer : public OrbitMQProducerBase {
 public:
  ROCKETMQ_ABI DefaultMQProducer(const std::string& group);

  // Starts the producer unless it is running. Throws if a setting is invalid.
  ROCKETMQ_ABI virtual void start();

  // These sends block until the broker responds, and throw unless the status is SEND_OK. The messages of a
  // batch must have the same topic and no delay. Each of the `retries` calls the selector again.
  ROCKETMQ_ABI virtual SendResult send(MQMessage& message, bool active_broker = false);
  ROCKETMQ_ABI virtual SendResult send(std::vector<MQMessage>& batch);
  ROCKETMQ_ABI virtual SendResult send(MQMessage& message, MessageQueueSelector* selector, void* argument,
                                       int retries, bool active_broker = false);

  // These sends block too, and throw on failure, but can return any SendStatus.
  ROCKETMQ_ABI virtual SendResult send(MQMessage& message, const MQMessageQueue& queue);
  ROCKETMQ_ABI virtual SendResult send(std::vector<MQMessage>& batch, const MQMessageQueue& queue);
  ROCKETMQ_ABI virtual SendResult send(MQMessage& message, MessageQueueSelector* selector, void* argument);

  // These sends copy the message and report to `callback`, which may be null. They wait only to fetch the
  // queues for a selector, and while working brokers catch up with 64 MiB of pending sends. In an outage,
  // they buffer up to 256 MiB, and then fail.
  ROCKETMQ_ABI virtual void send(MQMessage& message, SendCallback* callback, bool active_broker = false);
  ROCKETMQ_ABI virtual void send(MQMessage& message, const MQMessageQueue& queue, SendCallback* callback);
  ROCKETMQ_ABI virtual void send(MQMessage& message, MessageQueueSelector* selector, void* argument,
                                 SendCallback* callback);

  // These sends request no response, so the message can be lost without an error. They wait and buffer
  // like the asynchronous sends.
  ROCKETMQ_ABI virtual void sendOneway(MQMessage& message, bool active_broker = false);
  ROCKETMQ_ABI virtual void sendOneway(MQMessage& message, const MQMessageQueue& queue);
  ROCKETMQ_ABI virtual void sendOneway(MQMessage& message, MessageQueueSelector* selector, void* argument);
};

}  // namespace rocketmq
