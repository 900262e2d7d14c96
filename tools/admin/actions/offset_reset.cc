// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/offset_reset.h"

#include <algorithm>
#include <cstdlib>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/preview/change_checks.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

std::string DescribeCommit(const std::string& group, const MessageQueue& queue, int64_t offset) {
  return StrCat("set the offset of group ", group, ", queue ", queue.queue_id, " to ", offset);
}

// Copies the offsets of one broker's queues to another group.
Status CloneAt(Cluster& cluster, const Endpoint& broker, const std::string& name, const std::string& to,
               const proto::ConsumeStats& stats) {
  if (Status known = PrecheckGroupExists(cluster, broker, to); !known.ok()) return known;
  for (const auto& entry : stats.offset_table) {
    const MessageQueue& queue = entry.first;
    if (queue.broker_name != name || entry.second.consumer_offset < 0) continue;
    const int64_t offset = entry.second.committed();
    const auto commit = [&] { return client::CommitOffsetAt(cluster.admin(), broker, to, queue, offset); };
    if (Status s = cluster.Apply(DescribeCommit(to, queue, offset), broker, commit); !s.ok()) return s;
  }
  return {};
}

Result<std::vector<Endpoint>> MastersToReset(Cluster& cluster, const OffsetReset& reset,
                                             const std::string& routed_topic) {
  const auto route =
      cluster.Route(routed_topic.empty() ? std::string(ParentOrSelf(reset.topic)) : routed_topic);
  if (!route.ok()) return route.status();
  return cluster.MastersOfRoute(*route);
}

bool IsBroadcastingGroup(const Result<proto::ConsumerConnection>& members) {
  return members.ok() && members->message_model == proto::MessageModel::kBroadcasting;
}

Status CheckForce(Cluster& cluster, const OffsetReset& reset) {
  if (!reset.force && IsBroadcastingGroup(ConsumersOfGroup(cluster, reset.group))) {
    return {StatusCode::kFailedPrecondition, StrCat("group ", reset.group,
                                                    " is broadcasting, so no broker knows its offsets, and "
                                                    "the reset might skip messages; omit -f false")};
  }
  return {};
}

// Apache's 5.x brokers ignore OffsetReset::force. If they would skip messages, this rewinds single queues.
Status ResetAtMaster(Cluster& cluster, const Endpoint& master, const OffsetReset& reset,
                     OffsetResetResult& moved) {
  AdminConnection& admin = cluster.admin();
  if (reset.force) return client::ResetOffsetsAt(admin, master, reset, moved);
  const auto version = admin.Call(&net::AdminStub::GetVersion, master);
  if (version.ok() && !version->release.empty()) return client::ResetOffsetsAt(admin, master, reset, moved);
  const auto plan = client::PlanOffsetReset(admin, master, reset);
  if (!plan.ok()) return plan.status();
  if (std::ranges::all_of(*plan, [](const QueueReset& step) { return step.target == step.at_time; }))
    return client::ResetOffsetsAt(admin, master, reset, moved);
  moved.by_offsets = true;
  for (const QueueReset& step : *plan) {
    if (step.target < step.committed) {
      if (Status s = SetQueueOffset(cluster, reset, master, step.queue, step.target); !s.ok()) return s;
    }
    moved.rows.push_back(step);
  }
  return {};
}

}  // namespace

Result<std::vector<QueueReset>> PlanOffsetReset(Cluster& cluster, const OffsetReset& reset,
                                                const std::string& routed_topic) {
  const auto masters = MastersToReset(cluster, reset, routed_topic);
  if (!masters.ok()) return masters.status();
  std::vector<QueueReset> queues;
  for (const Endpoint& master : *masters) {
    const auto plan = client::PlanOffsetReset(cluster.admin(), master, reset);
    if (!plan.ok()) return plan;
    queues.insert(queues.end(), plan->begin(), plan->end());
  }
  return queues;
}

ChangePreview PreviewOffsetMoves(Cluster& cluster, const OffsetReset& reset,
                                 const std::optional<std::vector<QueueReset>>& queues) {
  ChangePreview preview{
      StrCat("reset the offsets in topic ", reset.topic, ", so that group ", reset.group, " ")};
  preview.loss.omitted_brokers = cluster.OmittedGroups();
  const auto members = ConsumersOfGroup(cluster, reset.group);
  if (!queues || IsBroadcastingGroup(members)) {
    preview.what += "skips or receives again an unknown number of messages";
    if (queues)
      preview.what +=
          ", because it is broadcasting: each member has its own offsets, and offline members keep theirs";
    preview.loss.unread[reset.group] = std::nullopt;
    return preview;
  }
  int64_t skipped = 0;
  int64_t repeated = 0;
  for (const QueueReset& queue : *queues)
    (queue.target > queue.committed ? skipped : repeated) += std::abs(queue.target - queue.committed);
  std::vector<std::string> effects;
  if (skipped > 0) effects.push_back(StrCat("skips ", Pluralize(skipped, "message")));
  if (repeated > 0) effects.push_back(StrCat("receives ", Pluralize(repeated, "message"), " again"));
  if (skipped > 0) preview.loss.unread[reset.group] = skipped;
  preview.what += effects.empty() ? "continues where it is now" : Join(effects, " and ");
  // Only online members tell their filter.
  const auto takes_all = [&reset](const auto& entry) {
    return entry.first == reset.topic && entry.second.sub_string == kSubscribeAll;
  };
  if (!effects.empty() && !(members.ok() && std::ranges::any_of(members->subscription_table, takes_all)))
    preview.what += ", counted before any filter";
  preview.what += OmittedText(preview.loss);
  return preview;
}

Status ApplyOffsetReset(Cluster& cluster, const OffsetReset& reset, OffsetResetResult& moved,
                        const std::string& routed_topic) {
  if (Status obeyed = CheckForce(cluster, reset); !obeyed.ok()) return obeyed;
  const auto masters = MastersToReset(cluster, reset, routed_topic);
  if (!masters.ok()) return masters.status();
  const auto reset_at = [&](const Endpoint& master) {
    if (Status known = PrecheckGroupExists(cluster, master, reset.group); !known.ok()) return known;
    return cluster.Apply(StrCat("reset the offsets of group ", reset.group, " in ", reset.topic), master,
                         [&] { return ResetAtMaster(cluster, master, reset, moved); });
  };
  const Status done = cluster.ApplyToEach(*masters, reset_at).status();
  if (done.ok() && IsLiteQueue(reset.topic) && moved.by_brokers && moved.queues.empty())
    return {StatusCode::kNotFound, StrCat("no broker has the lite topic ", reset.topic)};
  const bool nothing = moved.by_offsets && moved.rows.empty() && !moved.by_brokers;
  return done.ok() && nothing ? NoOffsetsError({.group = reset.group, .topic = reset.topic}) : done;
}

Status SetQueueOffset(Cluster& cluster, const OffsetReset& reset, const Endpoint& broker,
                      const MessageQueue& queue, int64_t offset) {
  if (Status obeyed = CheckForce(cluster, reset); !obeyed.ok()) return obeyed;
  if (Status known = PrecheckGroupExists(cluster, broker, reset.group); !known.ok()) return known;
  if (Status valid = PrecheckOffset(cluster, broker, queue, offset); !valid.ok()) return valid;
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
