// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "RocketMQClient.h"

namespace rocketmq {

// Identifies one queue of a topic.
class ROCKETMQ_CLASS MQMessageQueue {
 public:
  ROCKETMQ_ABI MQMessageQueue() {}
  ROCKETMQ_ABI MQMessageQueue(const std::string& topic, const std::string& broker_name, int id)
      : topic_(topic), broker_name_(broker_name), id_(id) {}

  ROCKETMQ_ABI std::string getTopic() const { return topic_; }
  ROCKETMQ_ABI void setTopic(const std::string& topic) { topic_ = topic; }
  ROCKETMQ_ABI std::string getBrokerName() const { return broker_name_; }
  ROCKETMQ_ABI void setBrokerName(const std::string& name) { broker_name_ = name; }
  ROCKETMQ_ABI int getQueueId() const { return id_; }
  ROCKETMQ_ABI void setQueueId(int id) { id_ = id; }

  // Queues are ordered by topic, broker name and id. compareTo() returns -1, 0 or 1.
  ROCKETMQ_ABI int compareTo(const MQMessageQueue& other) const;
  ROCKETMQ_ABI bool operator==(const MQMessageQueue& other) const { return compareTo(other) == 0; }
  ROCKETMQ_ABI bool operator<(const MQMessageQueue& other) const { return compareTo(other) < 0; }

  // Returns the same text as rocketmq-client-cpp, because applications save offsets under it.
  ROCKETMQ_ABI std::string toString() const;

 private:
  std::string topic_;
  std::string broker_name_;
  int id_ = -1;
};

}  // namespace rocketmq
