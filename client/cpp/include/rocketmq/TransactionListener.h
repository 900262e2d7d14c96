// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "MQMessageExt.h"
#include "TransactionSendResult.h"

namespace rocketmq {

// The application's side of a transaction. Both methods see the same MQMessage::getTransactionId().
class ROCKETMQ_CLASS TransactionListener {
 public:
  virtual ~TransactionListener() = default;

  // Runs the local transaction, on the thread that sends the message.
  virtual LocalTransactionState executeLocalTransaction(const MQMessage& message, void* argument) = 0;

  // Looks up an outcome that the broker does not know. The message may come from any process of the group.
  // Calls run one at a time, on a thread of the producer. An exception is logged, and means UNKNOWN.
  virtual LocalTransactionState checkLocalTransaction(const MQMessageExt& message) = 0;
};

}  // namespace rocketmq
