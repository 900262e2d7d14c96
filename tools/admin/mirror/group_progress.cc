// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/group_progress.h"

#include <algorithm>
#include <utility>

#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/scale_out_stub.h"
#include "tools/admin/mirror/copy_format.h"

namespace orbitmq::tools {

GroupProgress FetchGroupProgress(MirrorSite& source, const std::vector<MessageQueue>& queues) {
  AdminConnection& admin = source.cluster().admin();
  GroupProgress progress;
  const auto succeeded = [&progress](const Status& status) {
    if (progress.failure.ok()) progress.failure = status;
    return status.ok();
  };
  std::set<std::pair<Endpoint, std::string>> topics;
  for (const MessageQueue& queue : queues) {
    if (const auto master = source.MasterOf(queue.broker_name); succeeded(master.status()))
      topics.emplace(*master, queue.topic);
  }
  const std::vector topic_calls(topics.begin(), topics.end());
  const auto groups = admin.CallEach(&net::ScaleOutStub::GetClusteringGroups, topic_calls);
  std::vector<std::pair<Endpoint, proto::GetConsumeStatsRequestHeader>> calls;
  for (size_t i = 0; i < groups.size(); ++i) {
    if (!succeeded(groups[i].status())) continue;
    for (const std::string& group : groups[i]->group_list) {
      if (IsSystemGroup(group) || IsPredefinedGroup(group) || IsMirrorObject(group)) continue;
      calls.push_back({topic_calls[i].first, {.consumer_group = group, .topic = topic_calls[i].second}});
    }
  }
  const auto stats = admin.CallEach(&net::AdminStub::GetConsumeStats, calls);
  for (size_t i = 0; i < stats.size(); ++i) {
    if (!succeeded(stats[i].status())) continue;
    SourceCommits& commits = progress.by_topic[calls[i].second.topic][calls[i].second.consumer_group];
    for (const auto& [queue, offset] : stats[i]->offset_table)
      commits[MirrorQueueText(queue)] = offset.committed();
  }
  return progress;
}

void DropUnverifiedCommits(MirrorSite& source, const std::vector<MirrorPosition>& positions,
                           GroupProgress& progress) {
  std::vector<std::pair<Endpoint, proto::PullMessageRequestHeader>> calls;
  std::vector<const MirrorPosition*> asked;
  const auto drop = [&progress](const MirrorPosition& position) {
    for (auto& [group, commits] : progress.by_topic[position.topic])
      commits.erase(MirrorQueueText(position.source()));
  };
  for (const MirrorPosition& position : positions) {
    if (position.next == 0 || !progress.by_topic.contains(position.topic)) continue;
    if (const auto master = source.MasterOf(position.source_broker); master.ok()) {
      calls.emplace_back(*master, PagePullHeader(position.source(), position.next - 1, 1));
      asked.push_back(&position);
    } else {
      drop(position);
    }
  }
  // In parts, because each reply may hold a large message.
  constexpr size_t kPullsMax = 32;
  for (size_t first = 0; first < calls.size(); first += kPullsMax) {
    const std::vector part(calls.begin() + first, calls.begin() + std::min(calls.size(), first + kPullsMax));
    const auto replies = source.cluster().admin().CallEach(&net::BrokerStub::Pull, part);
    for (size_t i = 0; i < replies.size(); ++i) {
      if (!replies[i].ok() || !IsSameSourceQueue(*asked[first + i], *replies[i])) drop(*asked[first + i]);
    }
  }
}

CopyMap::Consumed ConsumedAtSource(const MirrorState& state, const SourceCommits& commits) {
  return [&state, &commits](const CopyRun& run) -> int64_t {
    const auto position = state.queues.find(run.source);
    const auto commit = commits.find(run.source);
    if (position == state.queues.end() || commit == commits.end()) return 0;
    // After a rewind, the group's offset refers to other messages than the older copies do.
    return run.at.begin < position->second.trusted_from ? 0 : commit->second - run.source_offset;
  };
}

Result<bool> HasMembersAt(Cluster& cluster, const Endpoint& master, const std::string& group,
                          const std::string& topic) {
  const auto members = cluster.admin().Call(&net::AdminStub::GetConsumers, master, group);
  if (members.status().wire_code() == proto::ResponseCode::kConsumerNotOnline) return false;
  if (!members.ok()) return members.status();
  return members->subscription_table.contains(topic);
}

Status ProvideGroup(MirrorSite& source, Cluster& target, const Endpoint& master, const std::string& group) {
  const auto known = target.admin().Call(&net::AdminStub::FindGroup, master, group);
  if (!known.ok() || *known) return known.status();
  proto::SubscriptionGroupConfig config{.group_name = group};
  for (const std::string& broker_name : source.replica_groups()) {
    const auto origin = source.MasterOf(broker_name);
    if (!origin.ok()) continue;
    const auto found = source.cluster().admin().Call(&net::AdminStub::FindGroup, *origin, group);
    if (!found.ok()) return found.status();
    if (!*found) continue;
    config = found->value_or(config);
    break;
  }
  // As in every request that changes attributes, a name with a plus sign sets one.
  for (const auto& [name, value] : std::exchange(config.attributes, {}))
    config.attributes["+" + name] = value;
  config.orbitmq_start.reset();
  return target.admin().Call(&net::AdminStub::UpdateGroup, master, config).status();
}

}  // namespace orbitmq::tools
