// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "RocketMQClient.h"

namespace rocketmq {

// A message to send. The send validates it, and omits properties that are empty or that describe an earlier
// send or delivery. A message can therefore be sent again or forwarded, and gets a new id each time.
class ROCKETMQ_CLASS MQMessage {
 public:
  // The names of system properties. A blocking send of one message stores its id in the first.
  ROCKETMQ_ABI static const std::string PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX, PROPERTY_BUYER_ID,
      PROPERTY_CHECK_IMMUNITY_TIME_IN_SECONDS, PROPERTY_CONSUME_START_TIMESTAMP, PROPERTY_CORRECTION_FLAG,
      PROPERTY_DELAY_TIME_LEVEL, PROPERTY_KEYS, PROPERTY_MAX_OFFSET, PROPERTY_MAX_RECONSUME_TIMES,
      PROPERTY_MIN_OFFSET, PROPERTY_MQ2_FLAG, PROPERTY_MSG_REGION, PROPERTY_ORIGIN_MESSAGE_ID,
      PROPERTY_PRODUCER_GROUP, PROPERTY_REAL_QUEUE_ID, PROPERTY_REAL_TOPIC, PROPERTY_RECONSUME_TIME,
      PROPERTY_RETRY_TOPIC, PROPERTY_TAGS, PROPERTY_TRACE_SWITCH, PROPERTY_TRANSACTION_CHECK_TIMES,
      PROPERTY_TRANSACTION_PREPARED, PROPERTY_TRANSACTION_PREPARED_QUEUE_OFFSET, PROPERTY_TRANSFER_FLAG,
      PROPERTY_WAIT_STORE_MSG_OK;
  // A space.
  ROCKETMQ_ABI static const std::string KEY_SEPARATOR;

  ROCKETMQ_ABI MQMessage() : MQMessage("", "") {}
  ROCKETMQ_ABI MQMessage(const std::string& topic, const std::string& body) : MQMessage(topic, "", body) {}
  ROCKETMQ_ABI MQMessage(const std::string& topic, const std::string& tag, const std::string& body)
      : MQMessage(topic, tag, "", body) {}
  ROCKETMQ_ABI MQMessage(const std::string& topic, const std::string& tag, const std::string& keys,
                         const std::string& body)
      : MQMessage(topic, tag, keys, 0, body, true) {}
  ROCKETMQ_ABI MQMessage(const std::string& topic, const std::string& tag, const std::string& keys, int flag,
                         const std::string& body, bool wait_store_ok);
  ROCKETMQ_ABI virtual ~MQMessage();

  // 1 to 127 characters from `[A-Za-z0-9_%|-]`.
  ROCKETMQ_ABI const std::string& getTopic() const { return topic_; }
  ROCKETMQ_ABI void setTopic(const std::string& topic) { topic_ = topic; }
  ROCKETMQ_ABI void setTopic(const char* topic, int size) { topic_.assign(topic, static_cast<size_t>(size)); }

  // Binary, and at least one byte.
  ROCKETMQ_ABI const std::string& getBody() const { return body_; }
  ROCKETMQ_ABI void setBody(const std::string& body) { body_ = body; }
  ROCKETMQ_ABI void setBody(const char* body, int size) { body_.assign(body, static_cast<size_t>(size)); }

  // One optional tag. If it has `||` or surrounding whitespace, only a subscription to `*` receives it.
  ROCKETMQ_ABI const std::string& getTags() const { return getProperty("TAGS"); }
  ROCKETMQ_ABI void setTags(const std::string& tag) { setProperty("TAGS", tag); }

  // Keys by which operators can look the message up, separated by spaces. An empty vector changes nothing.
  ROCKETMQ_ABI const std::string& getKeys() const { return getProperty("KEYS"); }
  ROCKETMQ_ABI void setKeys(const std::string& keys) { setProperty("KEYS", keys); }
  ROCKETMQ_ABI void setKeys(const std::vector<std::string>& keys);

  // An entry of the broker's delay table, from 1. A higher level selects the last entry, and 0 or less none.
  ROCKETMQ_ABI int getDelayTimeLevel() const;
  ROCKETMQ_ABI void setDelayTimeLevel(int level) { setProperty("DELAY", std::to_string(level)); }

  // If false, Apache's brokers, and those with sendWithoutWaitEnable, respond before the message is durable.
  ROCKETMQ_ABI bool isWaitStoreMsgOK() const { return getProperty("WAIT") != "false"; }
  ROCKETMQ_ABI void setWaitStoreMsgOK(bool wait) { setProperty("WAIT", wait ? "true" : "false"); }

  // The properties include the four values above. A missing property reads as an empty string.
  ROCKETMQ_ABI const std::string& getProperty(const std::string& name) const;
  ROCKETMQ_ABI void setProperty(const std::string& name, const std::string& value) {
    properties_[name] = value;
  }
  ROCKETMQ_ABI std::map<std::string, std::string> getProperties() const { return properties_; }
  ROCKETMQ_ABI void setProperties(std::map<std::string, std::string> all) { properties_.swap(all); }

  // An application-defined value that reaches the consumer unchanged.
  ROCKETMQ_ABI int getFlag() const { return flag_; }
  ROCKETMQ_ABI void setFlag(int flag) { flag_ = flag; }

  // The protocol's flags. A send computes its own, and throws if bit 0x1 says that the body is compressed.
  ROCKETMQ_ABI int getSysFlag() const { return sys_flag_; }
  ROCKETMQ_ABI void setSysFlag(int flags) { sys_flag_ = flags; }

  // Set in the messages that a TransactionListener receives.
  ROCKETMQ_ABI std::string getTransactionId() const { return transaction_id_; }
  ROCKETMQ_ABI void setTransactionId(const std::string& id) { transaction_id_ = id; }

  // Returns a description for logs, without the body.
  ROCKETMQ_ABI std::string toString() const;

 private:
  std::string topic_;
  std::string body_;
  std::map<std::string, std::string> properties_;
  int flag_;
  int sys_flag_ = 0;
  std::string transaction_id_;
};

}  // namespace rocketmq
