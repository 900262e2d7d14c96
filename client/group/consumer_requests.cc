// SPDX-License-Identifier: Apache-2.0
#include "client/group/consumer_requests.h"

#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

void HandleRunningInfoQuery(GroupMember& member, GroupConsumer& consumer, BrokerRequest request) {
  proto::ConsumerRunningInfo info;
  auto& properties = info.properties;
  properties["PROP_NAMESERVER_ADDR"] = member.instance().namesrv_addr();
  properties["PROP_CONSUME_TYPE"] = member.options().consume_type == proto::ConsumeType::kConsumeActively
                                        ? "CONSUME_ACTIVELY"
                                        : "CONSUME_PASSIVELY";
  properties["PROP_CLIENT_VERSION"] = "V5_5_0";
  properties["PROP_CONSUMER_START_TIMESTAMP"] = StrCat(ToEpochMillis(member.start_time()));
  properties["consumerGroup"] = member.options().group;
  properties["messageModel"] =
      member.options().model == MessageModel::kClustering ? "CLUSTERING" : "BROADCASTING";
  properties["allocateMessageQueueStrategy"] = member.options().allocation.name();
  properties["pullBatchSize"] = StrCat(member.options().pull_batch_size);
  properties["pullThresholdForQueue"] = StrCat(member.options().queue_messages_max);
  for (const auto& [topic, subscription] : member.subscriptions())
    info.subscription_set.push_back(subscription.data);
  for (const auto& [name, queue] : member.queues().all()) {
    proto::ProcessQueueInfo& entry = info.mq_table[name];
    entry.droped = queue->dropped();
    entry.last_pull_timestamp = queue->last_pull_ms();
    entry.last_consume_timestamp = queue->last_consume_ms();
    if (!queue->start_offset_resolved()) continue;
    const ProcessQueue& window = queue->window();
    entry.commit_offset = queue->commit_point();
    if (window.count() == 0) continue;
    // Admin tools would blame the application for messages that only wait for their batch to fill.
    if (!window.entries().front().task && member.instance().Now() < window.linger_end()) continue;
    entry.cached_msg_count = static_cast<int32_t>(window.count());
    entry.cached_msg_size_in_mib = static_cast<int32_t>(window.bytes() >> 20);
    entry.cached_msg_min_offset = window.entries().front().offset;
    entry.cached_msg_max_offset = window.entries().back().offset;
  }
  info.status_table = member.stats().StatusByTopic(member.instance().Now());
  for (const auto& [topic, subscription] : member.subscriptions()) info.status_table.try_emplace(topic);
  consumer.Describe(info);
  if (request.command.Ext("jstackEnable").value_or("false") == "true") {
    info.jstack = "not available: this consumer is not a Java process";
  }
  RespondToBroker(request, ResponseCode::kSuccess, {}, proto::EncodeBody(info));
}

void HandleStatusQuery(GroupMember& member, BrokerRequest request) {
  const std::string_view topic = request.command.Ext("topic").value_or("");
  proto::GetConsumerStatusBody body;
  for (const auto& [name, queue] : member.queues().all()) {
    if (name.topic == topic && queue->start_offset_resolved()) {
      body.message_queue_table[name] = queue->commit_point();
    }
  }
  RespondToBroker(request, ResponseCode::kSuccess, {}, proto::EncodeBody(body));
}

// Restarts each queue at the offset given by the broker. Results of listener calls still in progress are
// ignored.
void ResetOffsets(GroupMember& member, const BrokerRequest& request) {
  const std::string_view topic = request.command.Ext("topic").value_or("");
  auto body = proto::DecodeBody<proto::ResetOffsetBody>(request.command.body);
  if (!body.ok()) {
    member.log().Warn("cannot decode an offset reset request", {{"reason", body.status().ToString()}});
    return;
  }
  for (const auto& [name, offset] : body->offset_table) {
    const QueuePtr queue = member.queues().Find(name);
    if (name.topic != topic || !queue || offset < 0) continue;
    if (queue->start_offset_resolved() && !queue->dropped())
      queue->Follow({OffsetMove::Cause::kReset, offset});
  }
}

}  // namespace

void RespondToBroker(BrokerRequest& request, int32_t code, std::string remark, std::string body) {
  if (!request.reply) return;
  proto::Command response;
  response.code = code;
  response.remark = std::move(remark);
  if (!body.empty()) response.body.push_back(Bytes(std::move(body)));
  request.reply(std::move(response));
}

void HandleBrokerRequest(GroupMember& member, GroupConsumer& consumer, BrokerRequest request) {
  switch (request.command.code) {
    case RequestCode::kNotifyConsumerIdsChanged:
      return member.RebalanceSoon(Duration::zero());
    case RequestCode::kResetConsumerClientOffset:
      return ResetOffsets(member, request);
    case RequestCode::kGetConsumerStatusFromClient:
      return HandleStatusQuery(member, std::move(request));
    case RequestCode::kGetConsumerRunningInfo:
      return HandleRunningInfoQuery(member, consumer, std::move(request));
    case RequestCode::kConsumeMessageDirectly:
      return consumer.ConsumeDirectly(std::move(request));
    case RequestCode::kNotifyUnsubscribeLite:
      return consumer.OnLiteTopicRevoked(std::string(request.command.Ext("liteTopic").value_or("")));
    default:
      return;
  }
}

}  // namespace orbitmq::client
