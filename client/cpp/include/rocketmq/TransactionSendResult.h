// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "SendResult.h"

namespace rocketmq {

// The outcome of a local transaction. After UNKNOWN, the broker sends a transaction check.
enum LocalTransactionState { COMMIT_MESSAGE, ROLLBACK_MESSAGE, UNKNOWN };

// The result of storing a half message, and what the local transaction returned.
class ROCKETMQ_CLASS TransactionSendResult : public SendResult {
 public:
  using SendResult::SendResult;

  ROCKETMQ_ABI LocalTransactionState getLocalTransactionState() const { return state_; }
  ROCKETMQ_ABI void setLocalTransactionState(LocalTransactionState state) { state_ = state; }

 private:
  LocalTransactionState state_ = UNKNOWN;
};

}  // namespace rocketmq
