// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "MQMessage.h"
#include "MQMessageQueue.h"

namespace rocketmq {

// Chooses the queue for a message.
class ROCKETMQ_CLASS MessageQueueSelector {
 public:
  virtual ~MessageQueueSelector() = default;

  // `queues` is never empty, and is sorted by broker name and id unless the topic has an `orderTopicConf`.
  // Runs inside the send call, even an asynchronous one, so an exception reaches the caller.
  virtual MQMessageQueue select(const std::vector<MQMessageQueue>& queues, const MQMessage& message,
                                void* argument) = 0;
};

}  // namespace rocketmq
