// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "MQMessageExt.h"

namespace rocketmq {

// The outcome of a pull.
enum PullStatus {
  FOUND,           // The result has messages.
  NO_NEW_MSG,      // The offset is the end of the queue.
  NO_MATCHED_MSG,  // The filter rejected all messages that were read.
  OFFSET_ILLEGAL,  // The offset is outside the queue.
  BROKER_TIMEOUT   // The pull failed. The log has the reason.
};

// The name of each PullStatus.
const char* const EnumStrings[] = {"FOUND", "NO_NEW_MSG", "NO_MATCHED_MSG", "OFFSET_ILLEGAL",
                                   "BROKER_TIMEOUT"};

// The messages of one pull, and the position of the next.
class ROCKETMQ_CLASS PullResult {
 public:
  ROCKETMQ_ABI PullResult(PullStatus status = NO_MATCHED_MSG, int64 next = 0, int64 begin = 0, int64 end = 0,
                          const std::vector<MQMessageExt>& messages = std::vector<MQMessageExt>())
      : pullStatus(status), nextBeginOffset(next), minOffset(begin), maxOffset(end), msgFoundList(messages) {}
  ROCKETMQ_ABI virtual ~PullResult() {}

  // Returns a description for logs.
  ROCKETMQ_ABI std::string toString() const;

  PullStatus pullStatus;
  int64 nextBeginOffset;  // Where to continue, whatever the status.
  int64 minOffset;        // The offset of the queue's oldest message. 0 after a failure.
  int64 maxOffset;        // The offset that the queue's next message will get. 0 after a failure.
  std::vector<MQMessageExt> msgFoundList;
};

}  // namespace rocketmq
