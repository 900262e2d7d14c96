// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/offset_reset.h"

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/messages/queue_reading.h"

namespace orbitmq::tools {
namespace {

proto::UpdateConsumerOffsetRequestHeader CommitHeader(const std::string& group, const MessageQueue& queue,
                                                      int64_t offset) {
  proto::UpdateConsumerOffsetRequestHeader header;
  header.consumer_group = group;
  header.topic = queue.topic;
  header.queue_id = queue.queue_id;
  header.commit_offset = offset;
  return header;
}

bool NotOnline(const Status& status) { return status.wire_code() == proto::ResponseCode::kConsumerNotOnline; }

// Copies the offsets of one broker's queues to another group.
Status CloneAt(Cluster& cluster, const Endpoint& broker, const std::string& name, const std::string& to,
               const proto::ConsumeStats& stats) {
  for (const auto& [queue, offset] : stats.offset_table) {
    if (queue.broker_name != name || offset.consumer_offset < 0) continue;
    const auto written = cluster.Change(
        StrCat("set the offset of group ", to, ", queue ", queue.queue_id, " to ", offset.committed()),
        &net::AdminStub::SetConsumerOffset, broker, CommitHeader(to, queue, offset.committed()));
    if (!written.ok()) return written.status();
  }
  return {};
}

// Resets a group that has no members online by committing the offset of each queue on `broker`.
Status ResetByOffsets(Cluster& cluster, const OffsetReset& reset, const Endpoint& broker,
                      OffsetResetResult& moved) {
  const auto plan = PlanOffsetReset(cluster, reset, broker);
  if (!plan.ok()) return plan.status();
  for (const QueueReset& step : *plan) {
    if (step.target == step.at_time) {
      const auto written = cluster.admin().Call(&net::AdminStub::SetConsumerOffset, broker,
                                                CommitHeader(reset.group, step.queue, step.target));
      if (!written.ok()) return written.status();
    }
    moved.rows.push_back(step);
  }
  return {};
}

}  // namespace

Result<int64_t> OffsetAtTime(Cluster& cluster, const Endpoint& broker, const MessageQueue& queue,
                             int64_t timestamp) {
  return OffsetAt(cluster, {queue, broker},
                  timestamp == kResetToEnd ? QueuePosition(QueueEdge::kEnd) : QueuePosition(timestamp));
}

Result<std::vector<QueueReset>> PlanOffsetReset(Cluster& cluster, const OffsetReset& reset,
                                                const Endpoint& broker) {
  proto::GetConsumeStatsRequestHeader header;
  header.consumer_group = reset.group;
  header.topic = reset.topic;
  const auto stats = cluster.admin().Call(&net::AdminStub::GetConsumeStats, broker, header);
  if (!stats.ok()) return stats.status();
  std::vector<QueueReset> plan;
  for (const auto& [queue, offset] : stats->offset_table) {
    const auto found = OffsetAtTime(cluster, broker, queue, reset.timestamp);
    if (!found.ok()) return found.status();
    const bool moves = reset.force || *found <= offset.committed();
    plan.push_back(
        {queue, offset.broker_offset, offset.committed(), *found, moves ? *found : offset.committed()});
  }
  return plan;
}

Status ApplyOffsetReset(Cluster& cluster, const OffsetReset& reset, OffsetResetResult& moved) {
  const auto route = cluster.Route(reset.cluster.empty() ? reset.topic : reset.cluster);
  if (!route.ok()) return route.status();
  proto::ResetOffsetRequestHeader header;
  header.topic = reset.topic;
  header.group = reset.group;
  header.timestamp = reset.timestamp;
  header.force = reset.force;
  const std::string what = StrCat("reset the offsets of group ", reset.group, " in ", reset.topic);
  const Status done =
      cluster
          .ApplyToEach(cluster.MastersOfRoute(*route),
                       [&](const Endpoint& broker) -> Status {
                         const auto reply =
                             cluster.Change(what, &net::AdminStub::ResetOffset, broker, header);
                         if (reply.ok()) {
                           moved.by_brokers = !cluster.dry_run();
                           moved.queues.insert(reply->offset_table.begin(), reply->offset_table.end());
                           return {};
                         }
                         if (!NotOnline(reply.status())) return reply.status();
                         moved.by_offsets = true;
                         return ResetByOffsets(cluster, reset, broker, moved);
                       })
          .status();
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
  const auto moved = cluster.Change(
      StrCat("set the offset of group ", reset.group, ", queue ", queue.queue_id, " to ", offset),
      &net::AdminStub::ResetOffset, broker, header);
  if (!moved.ok() && !NotOnline(moved.status())) return moved.status();
  if (cluster.dry_run()) return {};
  const auto written = cluster.admin().Call(&net::AdminStub::SetConsumerOffset, broker,
                                            CommitHeader(reset.group, queue, offset));
  return written.ok() ? Status() : written.status();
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

}  // namespace orbitmq::tools
