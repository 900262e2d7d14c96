// SPDX-License-Identifier: Apache-2.0
#pragma once

#ifndef _WIN32
#include <sys/socket.h>
#elif !defined(_WINSOCKAPI_)  // Version 1 of the socket header conflicts with its successor.
#include <winsock2.h>
#endif

#include "MQMessage.h"

namespace rocketmq {

// A message that a broker delivered, with a decompressed body.
class ROCKETMQ_CLASS MQMessageExt : public MQMessage {
 public:
  ROCKETMQ_ABI MQMessageExt() {}
  ROCKETMQ_ABI MQMessageExt(int queue_id, int64 born_ms, sockaddr born_host, int64 store_ms,
                            sockaddr store_host, const std::string& id)
      : id_(id),
        queue_id_(queue_id),
        born_ms_(born_ms),
        store_ms_(store_ms),
        born_host_(born_host),
        store_host_(store_host) {}
  ROCKETMQ_ABI ~MQMessageExt() override {}

  // The producer's id, which is the same in every redelivery, and the broker's id of this stored copy.
  ROCKETMQ_ABI const std::string& getMsgId() const { return id_; }
  ROCKETMQ_ABI void setMsgId(const std::string& id) { id_ = id; }
  ROCKETMQ_ABI const std::string& getOffsetMsgId() const { return offset_id_; }
  ROCKETMQ_ABI void setOffsetMsgId(const std::string& id) { offset_id_ = id; }

  // The position of this copy in its queue.
  ROCKETMQ_ABI int getQueueId() const { return queue_id_; }
  ROCKETMQ_ABI void setQueueId(int id) { queue_id_ = id; }
  ROCKETMQ_ABI int64 getQueueOffset() const { return queue_offset_; }
  ROCKETMQ_ABI void setQueueOffset(int64 offset) { queue_offset_ = offset; }

  // 0 in the first delivery.
  ROCKETMQ_ABI int getReconsumeTimes() const { return reconsume_times_; }
  ROCKETMQ_ABI void setReconsumeTimes(int count) { reconsume_times_ = count; }

  // When the message was sent and stored, in milliseconds since 1970.
  ROCKETMQ_ABI int64 getBornTimestamp() const { return born_ms_; }
  ROCKETMQ_ABI void setBornTimestamp(int64 milliseconds) { born_ms_ = milliseconds; }
  ROCKETMQ_ABI int64 getStoreTimestamp() const { return store_ms_; }
  ROCKETMQ_ABI void setStoreTimestamp(int64 milliseconds) { store_ms_ = milliseconds; }

  // The producer and the broker, each as a sockaddr_in. An IPv6 address does not fit, and reads as 0.0.0.0.
  ROCKETMQ_ABI sockaddr getBornHost() const { return born_host_; }
  ROCKETMQ_ABI void setBornHost(const sockaddr& host) { born_host_ = host; }
  ROCKETMQ_ABI sockaddr getStoreHost() const { return store_host_; }
  ROCKETMQ_ABI void setStoreHost(const sockaddr& host) { store_host_ = host; }

  // The same addresses as text, without the port. No host name is looked up.
  ROCKETMQ_ABI std::string getBornHostString() const;
  ROCKETMQ_ABI std::string getBornHostNameString() const { return getBornHostString(); }
  ROCKETMQ_ABI std::string getStoreHostString() const;

  // The record in the commit log: its position and size in bytes, the checksum of its stored body, and the
  // position of its half message.
  ROCKETMQ_ABI int64 getCommitLogOffset() const { return log_offset_; }
  ROCKETMQ_ABI void setCommitLogOffset(int64 offset) { log_offset_ = offset; }
  ROCKETMQ_ABI int getStoreSize() const { return record_bytes_; }
  ROCKETMQ_ABI void setStoreSize(int bytes) { record_bytes_ = bytes; }
  ROCKETMQ_ABI int getBodyCRC() const { return body_crc_; }
  ROCKETMQ_ABI void setBodyCRC(int crc) { body_crc_ = crc; }
  ROCKETMQ_ABI int64 getPreparedTransactionOffset() const { return half_offset_; }
  ROCKETMQ_ABI void setPreparedTransactionOffset(int64 offset) { half_offset_ = offset; }

  // Returns 1 if `sys_flag` has the protocol's multi-tag bit, and otherwise 0.
  ROCKETMQ_ABI static int parseTopicFilterType(int sys_flag);

  // Returns a description for logs, without the body.
  ROCKETMQ_ABI std::string toString() const;

 private:
  std::string id_;
  std::string offset_id_;
  int queue_id_ = 0;
  int reconsume_times_ = 0;
  int64 queue_offset_ = 0;
  int64 born_ms_ = 0;
  int64 store_ms_ = 0;
  sockaddr born_host_ = sockaddr();
  sockaddr store_host_ = sockaddr();
  int64 log_offset_ = 0;
  int record_bytes_ = 0;
  int body_crc_ = 0;
  int64 half_offset_ = 0;
};

}  // namespace rocketmq
