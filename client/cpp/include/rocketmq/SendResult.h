// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "MQMessageQueue.h"

namespace rocketmq {

// The master has stored the message in every case. The other values than SEND_OK mean that the flush or
// replication that it is configured to wait for did not complete. Only Apache's brokers return them.
enum SendStatus { SEND_OK, SEND_FLUSH_DISK_TIMEOUT, SEND_FLUSH_SLAVE_TIMEOUT, SEND_SLAVE_NOT_AVAILABLE };

// Where and how a message was stored.
class ROCKETMQ_CLASS SendResult {
 public:
  ROCKETMQ_ABI SendResult() {}
  ROCKETMQ_ABI SendResult(SendStatus status, const std::string& id, const std::string& offset_id,
                          const MQMessageQueue& queue, int64 offset, const std::string& region = "")
      : status_(status), id_(id), offset_id_(offset_id), queue_(queue), offset_(offset), region_(region) {}
  ROCKETMQ_ABI virtual ~SendResult() {}

  ROCKETMQ_ABI SendStatus getSendStatus() const { return status_; }

  // The ids that the producer and the broker assigned. Those of a batch are separated by commas.
  ROCKETMQ_ABI const std::string& getMsgId() const { return id_; }
  ROCKETMQ_ABI const std::string& getOffsetMsgId() const { return offset_id_; }

  // The position of the message, or of the first message of a batch.
  ROCKETMQ_ABI MQMessageQueue getMessageQueue() const { return queue_; }
  ROCKETMQ_ABI int64 getQueueOffset() const { return offset_; }

  // The region that the broker reported.
  ROCKETMQ_ABI const std::string& getRegionId() const { return region_; }
  ROCKETMQ_ABI void setRegionId(const std::string& region) { region_ = region; }

  // Empty unless the message belongs to a transaction.
  ROCKETMQ_ABI std::string getTransactionId() const { return transaction_id_; }
  ROCKETMQ_ABI void setTransactionId(const std::string& id) { transaction_id_ = id; }

  // Returns a description for logs.
  ROCKETMQ_ABI std::string toString() const;

 private:
  SendStatus status_ = SEND_OK;
  std::string id_;
  std::string offset_id_;
  MQMessageQueue queue_;
  int64 offset_ = 0;
  std::string region_;
  std::string transaction_id_;
};

}  // namespace rocketmq
