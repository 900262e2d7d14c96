// SPDX-License-Identifier: Apache-2.0
#include "client/admin/server_changes.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/cluster/lite_reports.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/admin_stub.h"
#include "remoting/stubs/broker_stub.h"
#include "remoting/stubs/namesrv_stub.h"

namespace orbitmq::client {

Result<std::map<std::string, int32_t>> RoutedQueuesAt(AdminRpc& rpc, const Endpoint& namesrv,
                                                      const TopicInCluster& target) {
  std::map<std::string, int32_t> queues;
  const auto route = rpc.Call(&net::NamesrvStub::GetRoute, namesrv, target.topic);
  if (route.status().wire_code() == proto::ResponseCode::kTopicNotExist) return queues;
  if (!route.ok()) return route.status();
  for (const proto::QueueData& entry : route->queue_datas) {
    const auto broker =
        std::ranges::find(route->broker_datas, entry.broker_name, &proto::BrokerData::broker_name);
    if (broker != route->broker_datas.end() && broker->cluster == target.cluster_name)
      queues.emplace(entry.broker_name, entry.write_queue_nums);
  }
  return queues;
}

Status DeleteRouteAt(AdminRpc& rpc, const Endpoint& namesrv, const TopicInCluster& target, Duration timeout) {
  const Clock& clock = rpc.env().clock();
  const MonoTime deadline = clock.Monotonic() + timeout;
  const proto::DeleteTopicFromNamesrvRequestHeader header{.topic = target.topic,
                                                          .cluster_name = target.cluster_name};
  Status deleted;
  for (;;) {
    if (deleted.ok()) deleted = rpc.Call(&net::NamesrvStub::DeleteTopic, namesrv, header).status();
    // The NameServer may not know this user, but the next registration of an OrbitMQ broker has the same
    // effect.
    if (!deleted.ok() && deleted.code() != StatusCode::kPermissionDenied) return deleted;
    rpc.Pause(kRouteCheckInterval);
    const auto routed = RoutedQueuesAt(rpc, namesrv, target);
    if (!routed.ok() || routed->empty()) return routed.status();
    if (clock.Monotonic() < deadline) continue;
    if (!deleted.ok()) return deleted;
    const std::string text = StrCat("broker ", Printable(routed->begin()->first), " keeps registering topic ",
                                    Printable(target.topic), "; stop its clients and delete it again");
    return AtServer(namesrv, Status(StatusCode::kUnavailable, text).WithRetriable(true));
  }
}

std::array<std::string, 2> TopicsOfGroup(const std::string& group) {
  return {RetryTopic(group), DlqTopic(group)};
}

bool IsHarmlessDenial(AdminRpc& rpc, const std::vector<Endpoint>& namesrvs, const TopicInCluster& target,
                      const Status& failure) {
  if (failure.code() != StatusCode::kPermissionDenied || !IsDlqTopic(target.topic)) return false;
  return std::ranges::all_of(namesrvs, [&](const Endpoint& namesrv) {
    const auto routed = RoutedQueuesAt(rpc, namesrv, target);
    return routed.ok() && routed->empty();
  });
}

Result<int64_t> OffsetAtTime(AdminRpc& rpc, const Endpoint& broker, const MessageQueue& queue,
                             int64_t timestamp) {
  if (timestamp == kResetToEnd)
    return rpc.Call(&net::BrokerStub::GetMaxOffset, broker, queue.topic, queue.queue_id);
  const proto::SearchOffsetRequestHeader search{
      .topic = queue.topic, .queue_id = queue.queue_id, .timestamp = timestamp};
  return rpc.Call(&net::BrokerStub::SearchOffset, broker, search);
}

Status CommitOffsetAt(AdminRpc& rpc, const Endpoint& broker, const std::string& group,
                      const MessageQueue& queue, int64_t offset) {
  const proto::UpdateConsumerOffsetRequestHeader commit{
      .consumer_group = group, .topic = queue.topic, .queue_id = queue.queue_id, .commit_offset = offset};
  return rpc.Call(&net::AdminStub::SetConsumerOffset, broker, commit).status();
}

Result<std::vector<QueueReset>> PlanOffsetReset(AdminRpc& rpc, const Endpoint& broker,
                                                const OffsetReset& reset) {
  const proto::GetConsumeStatsRequestHeader header{.consumer_group = reset.group, .topic = reset.topic};
  const auto stats = rpc.Call(&net::AdminStub::GetConsumeStats, broker, header);
  if (!stats.ok()) return stats.status();
  std::vector<QueueReset> plan;
  for (const auto& [queue, offset] : stats->offset_table) {
    if (queue.queue_id == proto::kAllLiteTopicsQueueId)
      return proto::OffsetsArePerLiteTopic(reset.group, queue.topic);
    const auto found = OffsetAtTime(rpc, broker, queue, reset.timestamp);
    if (!found.ok()) return found.status();
    const bool moves = reset.force || *found <= offset.committed();
    plan.push_back(
        {queue, offset.broker_offset, offset.committed(), *found, moves ? *found : offset.committed()});
  }
  return plan;
}

Status ResetOffsetsAt(AdminRpc& rpc, const Endpoint& master, const OffsetReset& reset,
                      OffsetResetResult& moved) {
  const proto::ResetOffsetRequestHeader header{
      .topic = reset.topic, .group = reset.group, .timestamp = reset.timestamp, .force = reset.force};
  const auto reply = rpc.Call(&net::AdminStub::ResetOffset, master, header);
  if (reply.ok()) {
    moved.by_brokers = true;
    moved.queues.insert(reply->offset_table.begin(), reply->offset_table.end());
    return {};
  }
  int32_t code = reply.status().wire_code();
  // Apache 4.x fails before it looks for members if the group lacks an offset in some queue.
  if (code == proto::ResponseCode::kSystemError && proto::RemarkOf(reply.status()).ends_with("> not exist"))
    code = rpc.Call(&net::AdminStub::GetConsumers, master, reset.group).status().wire_code();
  if (code != proto::ResponseCode::kConsumerNotOnline) return reply.status();
  moved.by_offsets = true;
  const auto plan = PlanOffsetReset(rpc, master, reset);
  if (!plan.ok()) return plan.status();
  for (const QueueReset& step : *plan) {
    if (step.target == step.at_time) {
      if (Status s = CommitOffsetAt(rpc, master, reset.group, step.queue, step.target); !s.ok()) return s;
    }
    moved.rows.push_back(step);
  }
  return {};
}

}  // namespace orbitmq::client
