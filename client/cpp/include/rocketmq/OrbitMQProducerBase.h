// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "MQClient.h"

namespace rocketmq {

namespace orbitmq_internal {
struct ProducerHandle;
}  // namespace orbitmq_internal

// What DefaultMQProducer and TransactionMQProducer have in common.
class ROCKETMQ_CLASS OrbitMQProducerBase : public OrbitMQClientBase {
 public:
  ROCKETMQ_ABI ~OrbitMQProducerBase() override;

  // Waits for sends, callbacks and transactions in progress, unless it is called from one, and stops the
  // producer. A repeated call waits too. It can be started again.
  ROCKETMQ_ABI virtual void shutdown();

  // The timeout of one attempt, limited to between 1 ms and 1 day. A blocking send with a queue or selector
  // gets this long, and every other send getRetryTimes() times as long. These totals apply immediately.
  ROCKETMQ_ABI int getSendMsgTimeout() const { return timeout_ms_; }
  ROCKETMQ_ABI void setSendMsgTimeout(int milliseconds) { timeout_ms_ = milliseconds; }

  // The maximum size of a body. No body or batch can exceed 15 MiB. Applies immediately.
  ROCKETMQ_ABI int getMaxMessageSize() const { return message_bytes_max_; }
  ROCKETMQ_ABI void setMaxMessageSize(int bytes);

  // Bodies of at least this size are compressed.
  ROCKETMQ_ABI int getCompressMsgBodyOverHowmuch() const { return compress_bytes_min_; }
  ROCKETMQ_ABI void setCompressMsgBodyOverHowmuch(int bytes) { compress_bytes_min_ = bytes; }

  // The zlib level: 1 to 9, 0 for no compression, or -1 for the default.
  ROCKETMQ_ABI int getCompressLevel() const { return compress_level_; }
  ROCKETMQ_ABI void setCompressLevel(int level) { compress_level_ = level; }

  // The maximum number of attempts that may each store the message, for a send without a queue or selector.
  // Values below 1 are ignored, and values above 15 mean 15.
  ROCKETMQ_ABI int getRetryTimes() const { return attempts_; }
  ROCKETMQ_ABI void setRetryTimes(int attempts);

  // Only stored: setRetryTimes() also applies to asynchronous sends.
  ROCKETMQ_ABI int getRetryTimes4Async() const { return async_attempts_; }
  ROCKETMQ_ABI void setRetryTimes4Async(int attempts) { async_attempts_ = attempts; }

 private:
  friend class DefaultMQProducer;
  friend class TransactionMQProducer;
  ROCKETMQ_ABI explicit OrbitMQProducerBase(const std::string& group);
  ROCKETMQ_ABI bool HasSdkClient() const final;

  int timeout_ms_ = 3000;
  int message_bytes_max_ = 4 << 20;
  int compress_bytes_min_ = 4096;
  int compress_level_ = 5;
  int attempts_ = 5;
  int async_attempts_ = 1;
  std::shared_ptr<orbitmq_internal::ProducerHandle> handle_;
};

}  // namespace rocketmq
