// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/topics/inventory.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/message/names.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools {
namespace {

// Bounds the memory for responses, and the requests that wait for a server that has stopped responding.
constexpr size_t kNamesPerBatch = 64;

template <class Totals, class SumUpBatch>
std::vector<std::optional<Totals>> InBatches(Cluster& cluster, const std::vector<std::string>& names,
                                             SumUpBatch sum_up) {
  std::vector<std::optional<Totals>> all;
  for (auto first = names.begin(); first != names.end() && !cluster.observer().Interrupted();) {
    const auto last = first + std::min<std::ptrdiff_t>(kNamesPerBatch, names.end() - first);
    std::vector<std::optional<Totals>> batch(static_cast<size_t>(last - first), Totals());
    bool reachable = true;
    sum_up(std::vector<std::string>(first, last), batch, [&](size_t i, const Status& failure) {
      cluster.observer().ReportServerFailure(failure);
      batch[i].reset();
      reachable =
          reachable && failure.code() != StatusCode::kTimeout && failure.code() != StatusCode::kUnknown;
    });
    all.insert(all.end(), batch.begin(), batch.end());
    if (!reachable) break;  // Each further batch would wait for another timeout.
    first = last;
  }
  all.resize(names.size());
  return all;
}

Result<std::vector<std::string>> TopicNames(Cluster& cluster, const proto::ClusterInfo& view,
                                            TopicSource source) {
  if (source == TopicSource::kNameServers) {
    auto listed = cluster.admin().FetchTopics();
    if (!listed.ok()) return listed.status();
    return std::move(listed->topic_list);
  }
  std::set<std::string> names;
  for (const auto& table :
       cluster.admin().CallAll(&net::AdminStub::GetAllTopics, OneReplicaOfEachGroup(view))) {
    if (table.status().code() == StatusCode::kPermissionDenied) return table.status();
    if (!table.ok()) {
      cluster.observer().ReportServerFailure(table.status());
      continue;
    }
    for (const auto& [name, config] : table->topic_config_table) names.insert(name);
  }
  return std::vector<std::string>(names.begin(), names.end());
}

}  // namespace

Result<std::vector<ListedTopic>> ListTopics(Cluster& cluster, TopicSource source) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  auto names = TopicNames(cluster, *view, source);
  if (!names.ok()) return names.status();
  cluster.ReportLostBrokers();
  std::ranges::sort(*names);
  std::vector<ListedTopic> topics;
  for (std::string& name : *names) {
    const bool internal = std::ranges::any_of(view->broker_addr_table, [&name](const auto& broker) {
      return !IsApplicationTopic(name, broker.second);
    });
    const TopicKind kind = IsRetryTopic(name) ? TopicKind::kRetry
                           : IsDlqTopic(name) ? TopicKind::kDeadLetter
                           : internal         ? TopicKind::kSystem
                                              : TopicKind::kApplication;
    topics.push_back({std::move(name), kind});
  }
  return topics;
}

Result<GroupTable> ListGroups(Cluster& cluster) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  cluster.ReportLostBrokers();
  GroupTable groups;
  Status failure;
  bool listed = false;
  for (auto& table : cluster.admin().CallAll(&net::AdminStub::GetAllGroups, OneReplicaOfEachGroup(*view))) {
    if (!table.ok()) {
      cluster.observer().ReportServerFailure(failure = table.status());
      continue;
    }
    listed = true;
    groups.merge(table->subscription_group_table);
  }
  if (!listed && !failure.ok()) return failure;
  std::erase_if(
      groups, [](const auto& group) { return IsSystemGroup(group.first) || IsPredefinedGroup(group.first); });
  return groups;
}

std::vector<std::optional<TopicTotals>> SumUpTopics(Cluster& cluster,
                                                    const std::vector<std::string>& topics) {
  AdminConnection& admin = cluster.admin();
  return InBatches<TopicTotals>(cluster, topics, [&](const auto& names, auto& totals, auto fail) {
    std::vector<std::pair<Endpoint, std::string>> requests;
    const auto routes = admin.FetchRoutes({names.begin(), names.end()});
    std::vector<size_t> owners;
    for (size_t i = 0; i < names.size(); ++i) {
      if (!routes[i].ok()) {
        fail(i, routes[i].status());
        continue;
      }
      for (const Endpoint& broker : BrokersOfRoute(*routes[i])) {
        requests.emplace_back(broker, names[i]);
        owners.push_back(i);
      }
    }
    const auto responses = admin.CallEach(&net::AdminStub::GetTopicStats, requests);
    for (size_t i = 0; i < responses.size(); ++i) {
      if (!responses[i].ok()) fail(owners[i], responses[i].status());
      std::optional<TopicTotals>& sum = totals[owners[i]];
      if (!sum) continue;
      sum->in_per_second += responses[i]->topic_put_tps;
      for (const auto& [queue, range] : responses[i]->offset_table) {
        ++sum->queues;
        sum->messages += range.max_offset - std::max<int64_t>(0, range.min_offset);
        sum->last_write_ms = std::max(sum->last_write_ms, range.last_update_timestamp);
      }
    }
  });
}

std::vector<std::optional<GroupTotals>> SumUpGroups(Cluster& cluster,
                                                    const std::vector<std::string>& groups) {
  const auto view = cluster.View();
  if (!view.ok()) {
    cluster.observer().ReportServerFailure(view.status());
    return std::vector<std::optional<GroupTotals>>(groups.size());
  }
  const std::vector<Endpoint> brokers = OneReplicaOfEachGroup(*view);
  return InBatches<GroupTotals>(cluster, groups, [&](const auto& names, auto& totals, auto fail) {
    std::vector<std::pair<Endpoint, std::string>> member_requests;
    std::vector<std::pair<Endpoint, proto::GetConsumeStatsRequestHeader>> offset_requests;
    for (const std::string& group : names) {
      proto::GetConsumeStatsRequestHeader header;
      header.consumer_group = group;
      for (const Endpoint& broker : brokers) {
        member_requests.emplace_back(broker, group);
        offset_requests.emplace_back(broker, header);
      }
    }
    auto offsets = cluster.admin().CallEach(&net::AdminStub::GetConsumeStats, offset_requests);
    const auto members = cluster.admin().CallEach(&net::AdminStub::GetConsumers, member_requests);
    std::vector<std::set<std::string>> topics(names.size());
    for (size_t i = 0; i < offsets.size(); ++i) {
      const size_t owner = i / brokers.size();
      if (!offsets[i].ok()) fail(owner, offsets[i].status());
      // A broker answers with an error if no member is online, but a timeout does not mean that.
      if (offsets[i].ok() && AdminConnection::Unreachable(members[i].status()))
        fail(owner, members[i].status());
      std::optional<GroupTotals>& sum = totals[owner];
      if (!sum) continue;
      for (const auto& [queue, progress] : offsets[i]->offset_table) {
        if (!IsRetryTopic(queue.topic)) topics[owner].insert(queue.topic);
      }
      sum->topics = std::ssize(topics[owner]);
      sum->stats.consume_tps += offsets[i]->consume_tps;
      sum->stats.offset_table.merge(offsets[i]->offset_table);
      if (auto& popped = offsets[i]->popped_topics) {
        if (sum->stats.popped_topics) popped->merge(*sum->stats.popped_topics);
        sum->stats.popped_topics = std::move(popped);
      }
      // A member connects to every broker of its topics.
      if (members[i].ok())
        sum->members = std::max<int64_t>(sum->members, std::ssize(members[i]->connection_set));
    }
  });
}

}  // namespace orbitmq::tools
