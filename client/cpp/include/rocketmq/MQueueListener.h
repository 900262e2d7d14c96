// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "MQMessageQueue.h"

namespace rocketmq {

// Never called, here or in rocketmq-client-cpp, because pull consumers do not rebalance.
class ROCKETMQ_CLASS MQueueListener {
 public:
  virtual ~MQueueListener() = default;
  virtual void messageQueueChanged(const std::string& topic, std::vector<MQMessageQueue>& all,
                                   std::vector<MQMessageQueue>& assigned) = 0;
};

}  // namespace rocketmq
