// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/groups/group_view.h"

#include <algorithm>
#include <set>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/lite_admin_stub.h"

namespace orbitmq::tools {
namespace {

// Returns the names of the brokers that serve a group. An empty set means any broker.
Result<std::set<std::string>> NamesOf(Cluster& cluster, const proto::ClusterInfo& view,
                                      const ConsumeStatsQuery& query) {
  std::vector<std::string> topics = {RetryTopic(query.group), query.topic};
  if (!query.cluster.empty()) topics = {query.cluster};
  std::set<std::string> names;
  for (const std::string& topic : topics) {
    if (topic.empty() || !names.empty()) continue;
    const auto route = cluster.Route(topic);
    if (!route.ok() && (route.status().wire_code() < 0 || !query.cluster.empty())) return route.status();
    if (!route.ok()) continue;
    for (const proto::BrokerData& broker : route->broker_datas) names.insert(broker.broker_name);
  }
  for (const auto& [name, members] : view.cluster_addr_table) {
    if (query.whole_cluster && std::ranges::find_first_of(members, names) != members.end())
      names.insert(members.begin(), members.end());
  }
  return names;
}

proto::GetConsumeStatsRequestHeader HeaderOf(const ConsumeStatsQuery& query) {
  proto::GetConsumeStatsRequestHeader header;
  header.consumer_group = query.group;
  // Without a topic, brokers return the topics in which the group has offsets.
  if (!query.committed_only) header.topic = query.topic;
  return header;
}

}  // namespace

void AddStats(const proto::ConsumeStats& part, proto::ConsumeStats& all) {
  all.offset_table.insert(part.offset_table.begin(), part.offset_table.end());
  all.consume_tps += part.consume_tps;
  if (part.popped_topics) {
    if (!all.popped_topics) all.popped_topics.emplace();
    all.popped_topics->insert(part.popped_topics->begin(), part.popped_topics->end());
  }
  if (part.deleted_unread) all.deleted_unread = all.deleted_unread.value_or(0) + *part.deleted_unread;
}

// Brokers report a topic without committed offsets only when it is requested explicitly, so this requests
// each missing topic. Unresponsive brokers have already been reported.
void AddUncommitted(Cluster& cluster, const ConsumeStatsQuery& query, const std::vector<Endpoint>& brokers,
                    proto::ConsumeStats& all) {
  std::set<std::string> missing = query.subscribed;
  for (const auto& [queue, offset] : all.offset_table) missing.erase(queue.topic);
  for (const std::string& topic : missing) {
    const auto responses = cluster.admin().CallAll(&net::AdminStub::GetConsumeStats, brokers,
                                                   HeaderOf({.group = query.group, .topic = topic}));
    for (const auto& stats : responses) {
      if (stats.ok()) AddStats(*stats, all);
    }
  }
}

Status NoOffsetsError(const ConsumeStatsQuery& query) {
  return {StatusCode::kNotFound,
          StrCat("Not found the consumer group consume stats: no broker has offsets for group ", query.group,
                 query.topic.empty() ? "" : StrCat(" in topic ", query.topic),
                 "; the group may be offline or may never have committed an offset")};
}

std::vector<std::string> LostBrokers(const proto::ClusterInfo& view) {
  std::vector<std::string> lost;
  if (!view.lost_broker_table) return lost;
  for (const auto& [name, broker] : *view.lost_broker_table) {
    const std::string at = broker.broker_addrs.empty() ? "?" : broker.broker_addrs.begin()->second;
    lost.push_back(StrCat(Printable(name), " (last seen at ", Printable(at), ")"));
  }
  return lost;
}

Result<std::vector<Endpoint>> BrokersOfGroup(Cluster& cluster, const std::string& group,
                                             const std::string& topic, const std::string& broker) {
  if (!broker.empty()) {
    auto address = ParseEndpoint(broker);
    if (!address.ok()) return address.status();
    return std::vector<Endpoint>{*std::move(address)};
  }
  for (const std::string& named : {RetryTopic(group), topic}) {
    if (named.empty()) continue;
    const auto route = cluster.Route(named);
    if (route.ok()) return BrokersOfRoute(*route);
    if (route.status().wire_code() < 0) return route.status();
  }
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  std::vector<Endpoint> masters;
  for (const auto& [name, data] : view->broker_addr_table) {
    if (auto master = MasterAddress(data)) masters.push_back(*std::move(master));
  }
  return masters;
}

Result<proto::ConsumerConnection> ConsumersOfGroup(Cluster& cluster, const std::string& group,
                                                   const std::string& broker) {
  const auto brokers = BrokersOfGroup(cluster, group, "", broker);
  if (!brokers.ok()) return brokers.status();
  Status failure = Status(StatusCode::kFailedPrecondition, "Not found the consumer group connection")
                       .WithWireCode(proto::ResponseCode::kConsumerNotOnline);
  for (auto& found : cluster.admin().CallAll(&net::AdminStub::GetConsumers, *brokers, group)) {
    if (found.ok() && !found->connection_set.empty()) return found;
    // A broker that could not be asked may have members.
    if (!found.ok() && !MembersAreUnknown(failure)) failure = found.status();
  }
  return failure;
}

bool MembersAreUnknown(const Status& error) {
  return !error.ok() && error.wire_code() != proto::ResponseCode::kConsumerNotOnline;
}

Result<proto::ConsumeStats> ConsumeStatsOfGroup(Cluster& cluster, const ConsumeStatsQuery& query) {
  std::vector<Endpoint> brokers;
  if (!query.cluster.empty()) {
    const auto route = cluster.Route(query.cluster);
    if (!route.ok()) return route.status();
    brokers = BrokersOfRoute(*route);
  } else {
    auto found = BrokersOfGroup(cluster, query.group, query.topic);
    if (!found.ok()) return found.status();
    brokers = *std::move(found);
  }
  proto::ConsumeStats all;
  for (const auto& stats :
       cluster.admin().CallAll(&net::AdminStub::GetConsumeStats, brokers, HeaderOf(query))) {
    if (!stats.ok()) return stats.status();
    AddStats(*stats, all);
  }
  std::erase_if(all.offset_table, [&query](const auto& entry) {
    return query.committed_only && !query.topic.empty() && entry.first.topic != query.topic;
  });
  if (all.offset_table.empty()) return NoOffsetsError(query);
  return all;
}

Result<ShownConsumeStats> ConsumeStatsToShow(Cluster& cluster, const ConsumeStatsQuery& query) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  const auto names = NamesOf(cluster, *view, query);
  if (!names.ok()) return names.status();
  ShownConsumeStats shown;
  std::vector<Endpoint> brokers;
  for (const auto& [name, broker] : view->broker_addr_table) {
    const auto address = SelectAddress(broker);
    if (!address || (!names->empty() && !names->contains(name))) continue;
    if (!MasterAddress(broker)) {
      cluster.observer().ReportIncomplete(StrCat("broker ", Printable(name),
                                                 " has no master: querying its slave ", address->ToString(),
                                                 " instead, which may be missing the newest messages"));
    }
    brokers.push_back(*address);
  }
  for (const std::string& lost : LostBrokers(*view)) {
    cluster.observer().ReportIncomplete(StrCat("broker ", lost, " is down: the lag there is unknown"));
    shown.unknown.push_back(lost);
  }
  Status first_error;
  const auto responses = cluster.admin().CallAll(&net::AdminStub::GetConsumeStats, brokers, HeaderOf(query));
  for (size_t i = 0; i < responses.size(); ++i) {
    if (responses[i].ok()) {
      AddStats(*responses[i], shown.stats);
      continue;
    }
    const Status& error = responses[i].status();
    if (first_error.ok()) first_error = error;
    if (AdminConnection::Unreachable(error)) {
      cluster.observer().ReportServerFailure(error);
    } else {
      cluster.observer().ReportIncomplete(StrCat("the lag on one broker is unknown: ", error.text()));
    }
    shown.unknown.push_back(brokers[i].ToString());
  }
  AddUncommitted(cluster, query, brokers, shown.stats);
  shown.brokers = std::move(brokers);
  if (shown.stats.offset_table.empty()) return first_error.ok() ? NoOffsetsError(query) : first_error;
  return shown;
}

Endpoint FirstResponsive(Cluster& cluster, const std::vector<Endpoint>& brokers) {
  for (const Endpoint& broker : brokers) {
    if (!cluster.admin().unreachable(broker)) return broker;
  }
  return brokers.empty() ? Endpoint() : brokers.front();
}

std::set<std::string> SubscribedTopics(const GroupMembers& members) {
  std::set<std::string> topics;
  for (const auto& [topic, subscription] : members.connection.subscription_table) topics.insert(topic);
  return topics;
}

Result<RunningInfos> FetchRunningInfos(Cluster& cluster, const std::string& group,
                                       const proto::ConsumerConnection& connection,
                                       const MemberQuery& query) {
  const auto brokers = BrokersOfGroup(cluster, group, "", query.broker);
  if (!brokers.ok()) return brokers.status();
  if (brokers->empty()) return Status(StatusCode::kNotFound, "no broker serves the group");
  return FetchRunningInfos(cluster, {{group, connection, FirstResponsive(cluster, *brokers)}}, query.jstack)
      .front();
}

std::vector<RunningInfos> FetchRunningInfos(Cluster& cluster, const std::vector<GroupMembers>& groups,
                                            bool jstack) {
  std::vector<std::pair<Endpoint, proto::GetConsumerRunningInfoRequestHeader>> requests;
  std::vector<size_t> owners;
  for (size_t i = 0; i < groups.size(); ++i) {
    for (const proto::Connection& client : groups[i].connection.connection_set) {
      auto& header =
          requests.emplace_back(groups[i].relay, proto::GetConsumerRunningInfoRequestHeader()).second;
      header.consumer_group = groups[i].group;
      header.client_id = client.client_id;
      header.jstack_enable = jstack;
      owners.push_back(i);
    }
  }
  std::vector<RunningInfos> infos(groups.size());
  auto replies = cluster.admin().CallEach(&net::AdminStub::GetRunningInfo, requests);
  for (size_t i = 0; i < replies.size(); ++i) {
    const std::string& client = requests[i].second.client_id;
    if (replies[i].ok()) {
      infos[owners[i]][client] = *std::move(replies[i]);
    } else {
      cluster.observer().Warn(replies[i].status().Annotate(client));
    }
  }
  return infos;
}

Result<std::vector<std::string>> ConsumingGroups(Cluster& cluster) {
  const auto topics = cluster.admin().FetchTopics();
  if (!topics.ok()) return topics.status();
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  cluster.ReportLostBrokers();
  std::vector<std::string> groups;
  for (const std::string& topic : topics->topic_list) {
    if (IsRetryTopic(topic)) groups.emplace_back(GroupOfRetryOrDlqTopic(topic));
  }
  const std::vector<Endpoint> brokers = OneReplicaOfEachGroup(*view);
  const std::set<std::string> known(groups.begin(), groups.end());
  std::set<std::string> others;
  for (const auto& offsets : cluster.admin().CallAll(&net::LiteAdminStub::GetOffsetsByParent, brokers)) {
    if (!offsets.ok()) {
      cluster.observer().ReportServerFailure(offsets.status());
      continue;
    }
    for (const auto& [key, queues] : offsets->offset_table) {
      const size_t at = key.find('@');
      if (at == std::string::npos) continue;
      std::string group = key.substr(at + 1);
      if (IsSystemGroup(group) || IsPredefinedGroup(group) || known.contains(group)) continue;
      others.insert(std::move(group));
    }
  }
  groups.insert(groups.end(), others.begin(), others.end());
  return groups;
}

int64_t TotalDiff(const proto::ConsumeStats& stats) {
  int64_t total = 0;
  for (const auto& [queue, offset] : stats.offset_table)
    total += offset.broker_offset - offset.consumer_offset;
  return total;
}

}  // namespace orbitmq::tools
