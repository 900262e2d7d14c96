// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/topics/inventory.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/message/names.h"
#include "remoting/stubs/console_stub.h"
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
    std::vector<std::pair<Endpoint, net::HistoryQuery>> size_requests;
    std::vector<size_t> size_owners;
    for (size_t i = 0; i < responses.size(); ++i) {
      if (!responses[i].ok()) fail(owners[i], responses[i].status());
      std::optional<TopicTotals>& sum = totals[owners[i]];
      if (!sum) continue;
      size_requests.push_back({requests[i].first, {.topic = requests[i].second, .span_ms = 0}});
      size_owners.push_back(owners[i]);
      sum->in_per_second += responses[i]->topic_put_tps;
      for (const auto& [queue, range] : responses[i]->offset_table) {
        ++sum->queues;
        sum->messages += range.max_offset - std::max<int64_t>(0, range.min_offset);
        sum->last_write_ms = std::max(sum->last_write_ms, range.last_update_timestamp);
      }
    }
    const auto sizes = admin.CallEach(&net::ConsoleStub::GetHistory, size_requests);
    for (size_t i = 0; i < sizes.size(); ++i) {
      std::optional<TopicTotals>& sum = totals[size_owners[i]];
      if (!sum || !sum->stored_bytes) continue;
      const auto bytes = sizes[i].ok() ? sizes[i]->stored_bytes : std::nullopt;
      sum->stored_bytes = bytes ? std::optional(*sum->stored_bytes + *bytes) : std::nullopt;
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
    for (size_t i = 0; i < offsets.size(); ++i) {
      const size_t owner = i / brokers.size();
      if (!offsets[i].ok()) fail(owner, offsets[i].status());
      // A broker answers with an error if no member is online, but no other error means that.
      if (offsets[i].ok() && MembersAreUnknown(members[i].status())) fail(owner, members[i].status());
      std::optional<GroupTotals>& sum = totals[owner];
      if (!sum) continue;
      AddStats(*offsets[i], sum->stats);
      // A member connects to every broker of its topics.
      if (members[i].ok() &&
          members[i]->connection_set.size() > sum->members.connection.connection_set.size())
        sum->members = {.connection = *members[i], .relay = member_requests[i].first};
    }
    for (size_t i = 0; i < names.size(); ++i) {
      std::optional<GroupTotals>& sum = totals[i];
      if (!sum) continue;
      sum->members.group = names[i];
      AddUncommitted(cluster, {.group = names[i], .subscribed = SubscribedTopics(sum->members)}, brokers,
                     sum->stats);
    }
  });
}

Result<LagsByTopic> FindLargestLags(Cluster& cluster) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  std::map<std::pair<std::string, std::string>, int64_t> by_topic_and_group;
  for (const auto& list :
       cluster.admin().CallAll(&net::AdminStub::GetAllConsumeStats, OneReplicaOfEachGroup(*view),
                               proto::GetConsumeStatsInBrokerHeader())) {
    if (!list.ok()) return list.status();
    for (const auto& groups : list->consume_stats_list) {
      for (const auto& [group, topics] : groups) {
        if (IsSystemGroup(group) || IsPredefinedGroup(group)) continue;
        for (const proto::ConsumeStats& stats : topics) {
          if (!stats.offset_table.empty())
            by_topic_and_group[{stats.offset_table.begin()->first.topic, group}] += TotalDiff(stats);
        }
      }
    }
  }
  LagsByTopic lags;
  for (const auto& [names, lag] : by_topic_and_group) lags[names.first] = std::max(lags[names.first], lag);
  return lags;
}

}  // namespace orbitmq::tools
