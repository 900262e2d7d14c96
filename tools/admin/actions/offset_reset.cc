// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/offset_reset.h"

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/groups/group_view.h"

namespace orbitmq::tools {
namespace {

std::string DescribeCommit(const std::string& group, const MessageQueue& queue, int64_t offset) {
  return StrCat("set the offset of group ", group, ", queue ", queue.queue_id, " to ", offset);
}

// Copies the offsets of one broker's queues to another group.
Status CloneAt(Cluster& cluster, const Endpoint& broker, const std::string& name, const std::string& to,
               const proto::ConsumeStats& stats) {
  for (const auto& entry : stats.offset_table) {
    const MessageQueue& queue = entry.first;
    if (queue.broker_name != name || entry.second.consumer_offset < 0) continue;
    const int64_t offset = entry.second.committed();
    const auto commit = [&] { return client::CommitOffsetAt(cluster.admin(), broker, to, queue, offset); };
    if (Status s = cluster.Apply(DescribeCommit(to, queue, offset), broker, commit); !s.ok()) return s;
  }
  return {};
}

}  // namespace

Status ApplyOffsetReset(Cluster& cluster, const OffsetReset& reset, OffsetResetResult& moved,
                        const std::string& routed_topic) {
  const auto route =
      cluster.Route(routed_topic.empty() ? std::string(ParentOrSelf(reset.topic)) : routed_topic);
  if (!route.ok()) return route.status();
  const auto reset_at = [&](const Endpoint& master) {
    return cluster.Apply(StrCat("reset the offsets of group ", reset.group, " in ", reset.topic), master,
                         [&] { return client::ResetOffsetsAt(cluster.admin(), master, reset, moved); });
  };
  const Status done = cluster.ApplyToEach(cluster.MastersOfRoute(*route), reset_at).status();
  if (done.ok() && IsLiteQueue(reset.topic) && moved.by_brokers && moved.queues.empty())
    return {StatusCode::kNotFound, StrCat("no broker has the lite topic ", reset.topic)};
  const bool nothing = moved.by_offsets && moved.rows.empty() && !moved.by_brokers;
  return done.ok() && nothing ? NoOffsetsError({.group = reset.group, .topic = reset.topic}) : done;
}

Status SetQueueOffset(Cluster& cluster, const OffsetReset& reset, const Endpoint& broker,
                      const MessageQueue& queue, int64_t offset) {
  proto::ResetOffsetRequestHeader header;
  header.topic = queue.topic;
  header.group = reset.group;
  header.queue_id = queue.queue_id;
  header.offset = offset;
  header.timestamp = kResetToEnd;
  header.force = false;
  return cluster.Apply(DescribeCommit(reset.group, queue, offset), broker, [&] {
    const Status moved = cluster.admin().Call(&net::AdminStub::ResetOffset, broker, header).status();
    if (!moved.ok() && moved.wire_code() != proto::ResponseCode::kConsumerNotOnline) return moved;
    return client::CommitOffsetAt(cluster.admin(), broker, reset.group, queue, offset);
  });
}

ChangeOutcomes CloneOffsets(Cluster& cluster, const proto::TopicRouteData& route,
                            const proto::ConsumeStats& stats, const std::string& to) {
  std::map<Endpoint, std::string> names;
  for (const proto::BrokerData& broker : route.broker_datas) {
    if (const auto master = MasterAddress(broker)) names.emplace(*master, broker.broker_name);
  }
  return cluster.ApplyToEach(cluster.MastersOfRoute(route), [&](const Endpoint& broker) {
    return CloneAt(cluster, broker, names.at(broker), to, stats);
  });
}

Json::Members ToJson(const QueueReset& queue) {
  return {{"brokerName", queue.queue.broker_name},
          {"queueId", queue.queue.queue_id},
          {"maxOffset", queue.broker_offset},
          {"before", queue.committed},
          {"after", queue.target}};
}

}  // namespace orbitmq::tools
