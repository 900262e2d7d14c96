// SPDX-License-Identifier: Apache-2.0
// The messages, queues and results of rocketmq-client-cpp.
#include <cstddef>
#include <cstring>
#include <tuple>

#include "common/base/strings.h"
#include "common/base/system/c_library.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "rocketmq/PullResult.h"
#include "rocketmq/SendResult.h"

namespace rocketmq {
namespace {

namespace property = orbitmq::property;
using orbitmq::StrCat;

std::string IpTextOf(const sockaddr& host) {
  orbitmq::HostAddress address;
  std::memcpy(address.bytes.data(), reinterpret_cast<const char*>(&host) + offsetof(sockaddr_in, sin_addr),
              sizeof(in_addr));
  return address.IpText();
}

}  // namespace

const std::string MQMessage::PROPERTY_BUYER_ID(property::kBuyerId);
const std::string MQMessage::PROPERTY_CHECK_IMMUNITY_TIME_IN_SECONDS(property::kCheckImmunityTime);
const std::string MQMessage::PROPERTY_CONSUME_START_TIMESTAMP(property::kConsumeStartTime);
const std::string MQMessage::PROPERTY_CORRECTION_FLAG(property::kCorrectionFlag);
const std::string MQMessage::PROPERTY_DELAY_TIME_LEVEL(property::kDelayTimeLevel);
const std::string MQMessage::PROPERTY_KEYS(property::kKeys);
const std::string MQMessage::PROPERTY_MAX_OFFSET(property::kMaxOffset);
const std::string MQMessage::PROPERTY_MAX_RECONSUME_TIMES(property::kMaxReconsumeTimes);
const std::string MQMessage::PROPERTY_MIN_OFFSET(property::kMinOffset);
const std::string MQMessage::PROPERTY_MQ2_FLAG(property::kMq2Flag);
const std::string MQMessage::PROPERTY_MSG_REGION(property::kMsgRegion);
const std::string MQMessage::PROPERTY_ORIGIN_MESSAGE_ID(property::kOriginMessageId);
const std::string MQMessage::PROPERTY_PRODUCER_GROUP(property::kProducerGroup);
const std::string MQMessage::PROPERTY_REAL_QUEUE_ID(property::kRealQueueId);
const std::string MQMessage::PROPERTY_REAL_TOPIC(property::kRealTopic);
const std::string MQMessage::PROPERTY_RECONSUME_TIME(property::kReconsumeTime);
const std::string MQMessage::PROPERTY_RETRY_TOPIC(property::kRetryTopic);
const std::string MQMessage::PROPERTY_TAGS(property::kTags);
const std::string MQMessage::PROPERTY_TRACE_SWITCH(property::kTraceSwitch);
const std::string MQMessage::PROPERTY_TRANSACTION_CHECK_TIMES(property::kTransactionCheckTimes);
const std::string MQMessage::PROPERTY_TRANSACTION_PREPARED(property::kTransactionPrepared);
const std::string MQMessage::PROPERTY_TRANSACTION_PREPARED_QUEUE_OFFSET(
    property::kTransactionPreparedQueueOffset);
const std::string MQMessage::PROPERTY_TRANSFER_FLAG(property::kTransferFlag);
const std::string MQMessage::PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX(property::kUniqueKey);
const std::string MQMessage::PROPERTY_WAIT_STORE_MSG_OK(property::kWaitStoreMsgOk);
const std::string MQMessage::KEY_SEPARATOR = " ";

MQMessage::MQMessage(const std::string& topic, const std::string& tag, const std::string& keys, int flag,
                     const std::string& body, bool wait_store_ok)
    : topic_(topic), body_(body), flag_(flag) {
  if (!tag.empty()) setTags(tag);
  if (!keys.empty()) setKeys(keys);
  setWaitStoreMsgOK(wait_store_ok);
}

MQMessage::~MQMessage() = default;

void MQMessage::setKeys(const std::vector<std::string>& keys) {
  if (!keys.empty()) setKeys(orbitmq::Join(keys, " "));
}

int MQMessage::getDelayTimeLevel() const { return orbitmq::ParseInt<int>(getProperty("DELAY")).value_or(0); }

const std::string& MQMessage::getProperty(const std::string& name) const {
  static const std::string missing;
  const auto found = properties_.find(name);
  return found == properties_.end() ? missing : found->second;
}

std::string MQMessage::toString() const {
  return StrCat("topic=", topic_, " tag=", getTags(), " keys=", getKeys(), " body_bytes=", body_.size());
}

std::string MQMessageExt::getBornHostString() const { return IpTextOf(born_host_); }

std::string MQMessageExt::getStoreHostString() const { return IpTextOf(store_host_); }

int MQMessageExt::parseTopicFilterType(int sys_flag) {
  return (sys_flag & orbitmq::sys_flag::kMultiTags) != 0 ? 1 : 0;
}

std::string MQMessageExt::toString() const {
  return StrCat("id=", id_, " ", MQMessage::toString(), " queue=", queue_id_, " offset=", queue_offset_,
                " reconsume_times=", reconsume_times_);
}

int MQMessageQueue::compareTo(const MQMessageQueue& other) const {
  const auto left = std::tie(topic_, broker_name_, id_);
  const auto right = std::tie(other.topic_, other.broker_name_, other.id_);
  return left == right ? 0 : left < right ? -1 : 1;
}

std::string MQMessageQueue::toString() const {
  return StrCat("MessageQueue [topic=", topic_, ", brokerName=", broker_name_, ", queueId=", id_, "]");
}

std::string SendResult::toString() const {
  return StrCat("status=", static_cast<int>(status_), " id=", id_, " offset=", offset_, " in ",
                queue_.toString());
}

std::string PullResult::toString() const {
  return StrCat(EnumStrings[pullStatus], " messages=", msgFoundList.size(), " next=", nextBeginOffset,
                " min=", minOffset, " max=", maxOffset);
}

}  // namespace rocketmq
