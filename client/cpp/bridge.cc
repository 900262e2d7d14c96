// SPDX-License-Identifier: Apache-2.0
#include "client/cpp/bridge.h"

#include <cstring>

#include "client/c/c_message.h"
#include "client/message/received_rep.h"
#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/base/system/c_library.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"

namespace rocketmq::orbitmq_internal {
namespace {

namespace c = orbitmq::client::c;
namespace property = orbitmq::property;

sockaddr ToSocketAddress(const orbitmq::HostAddress& host) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(host.port));
  if (!host.ipv6) std::memcpy(&address.sin_addr, host.bytes.data(), sizeof(address.sin_addr));
  sockaddr out;
  std::memcpy(&out, &address, sizeof(out));
  return out;
}

// Fills `out` in place, because moving an MQMessageExt copies its body.
void CopyReceived(const orbitmq::ReceivedMessage& message, MQMessageExt& out) {
  const orbitmq::MessageView& record = orbitmq::client::ReceivedRep::Of(message).view;
  std::map<std::string, std::string> properties;
  properties.merge(message.properties());
  out.setProperties(std::move(properties));
  out.setTopic(std::string(message.topic()));
  out.setBody(message.body().data(), static_cast<int>(message.body().size()));
  out.setFlag(message.flag());
  out.setSysFlag(message.sys_flag() &
                 ~(orbitmq::sys_flag::kCompressed | orbitmq::sys_flag::kCompressionMask));
  out.setMsgId(std::string(message.message_id()));
  out.setOffsetMsgId(message.offset_message_id());
  out.setQueueId(message.queue().queue_id);
  out.setQueueOffset(message.queue_offset());
  out.setReconsumeTimes(message.reconsume_times());
  out.setBornTimestamp(orbitmq::ToEpochMillis(message.born_time()));
  out.setStoreTimestamp(orbitmq::ToEpochMillis(message.store_time()));
  out.setBornHost(ToSocketAddress(record.born_host));
  out.setStoreHost(ToSocketAddress(record.store_host));
  out.setCommitLogOffset(message.log_offset());
  out.setStoreSize(record.total_bytes);
  out.setBodyCRC(static_cast<int>(record.body_crc != 0 ? record.body_crc : orbitmq::BodyCrc(record.body)));
  out.setPreparedTransactionOffset(record.prepared_transaction_offset);
}

}  // namespace

MQClientException ToException(const orbitmq::Status& error) {
  return {std::string(error.text()), error.wire_code() > 0 ? error.wire_code() : -1, "librocketmq", 0};
}

void ThrowIfFailed(const orbitmq::Status& status) {
  if (!status.ok()) throw ToException(status);
}

void ThrowMisuse(std::string_view text) { throw ToException({orbitmq::StatusCode::kInvalidArgument, text}); }

orbitmq::MessageQueue ToSdk(const MQMessageQueue& queue) {
  return {queue.getTopic(), queue.getBrokerName(), queue.getQueueId()};
}

MQMessageQueue FromSdk(const orbitmq::MessageQueue& queue) {
  return {queue.topic, queue.broker_name, queue.queue_id};
}

std::vector<MQMessageQueue> FromSdk(const std::vector<orbitmq::MessageQueue>& queues) {
  std::vector<MQMessageQueue> out;
  out.reserve(queues.size());
  for (const orbitmq::MessageQueue& queue : queues) out.push_back(FromSdk(queue));
  return out;
}

orbitmq::Message ToSdk(const MQMessage& message) {
  if ((message.getSysFlag() & orbitmq::sys_flag::kCompressed) != 0)
    ThrowMisuse(
        "setSysFlag() marks the body as compressed; pass the original body, which the producer compresses");
  orbitmq::Message out{.topic = message.getTopic(), .body = message.getBody(), .flag = message.getFlag()};
  for (const auto& [name, value] : message.getProperties()) {
    if (!value.empty()) ThrowIfFailed(c::ApplyProperty(name, value, out));
  }
  // A received message stays in its lite topic only if it is sent to the same parent.
  const std::string dispatch(property::kInnerMultiDispatch);
  const std::string queue = message.getProperty(dispatch);
  if (const auto origin = orbitmq::ParseLiteQueue(queue); origin && !out.lite_topic.empty()) {
    if (origin->parent != out.topic && origin->name == out.lite_topic) out.lite_topic.clear();
    out.properties.erase(dispatch);
  }
  return out;
}

std::vector<MQMessageExt> FromSdk(std::span<const orbitmq::ReceivedMessage> messages) {
  std::vector<MQMessageExt> out(messages.size());
  for (size_t i = 0; i < messages.size(); ++i) CopyReceived(messages[i], out[i]);
  return out;
}

c::ClientSettings Bridge::SettingsOf(const OrbitMQClientBase& client) {
  c::ClientSettings out;
  out.group = client.group_;
  out.addresses = client.addresses_;
  out.domain = client.domain_;
  out.instance_name = client.instance_name_ == "DEFAULT" ? "" : client.instance_name_;
  out.name_space = client.name_space_;
  out.credentials = {.access_key = client.credentials_.getAccessKey(),
                     .secret_key = client.credentials_.getSecretKey()};
  out.trace = client.trace_;
  out.tls = client.tls_;
  out.tls_file = client.tls_file_;
  if (client.log_requested_) {
    ThrowIfFailed(out.SetLogDirectory(client.log_directory_));
    ThrowIfFailed(out.SetLogLevel(static_cast<CLogLevel>(client.log_level_)).Annotate("setLogLevel()"));
    ThrowIfFailed(out.SetLogRotation(client.log_file_count_, client.log_file_mebibytes_));
  }
  return out;
}

void Bridge::CheckFixed(const OrbitMQClientBase& client, std::string_view setter, bool changes) {
  if (changes && client.HasSdkClient())
    ThrowMisuse(orbitmq::StrCat(setter, "() cannot change a running client; call it before start()"));
}

}  // namespace rocketmq::orbitmq_internal
