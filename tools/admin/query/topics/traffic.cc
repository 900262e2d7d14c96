// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/topics/traffic.h"

#include <algorithm>
#include <set>

#include "common/base/strings.h"
#include "tools/admin/query/groups/group_view.h"

namespace orbitmq::tools {
namespace {

// Any other rejection just means that the broker has no data for the topic or group.
void ReportIfUnreachable(Cluster& cluster, const Status& status) {
  if (AdminConnection::Unreachable(status) || status.code() == StatusCode::kBusy)
    cluster.observer().ReportServerFailure(status);
}

Traffic TrafficOf(Cluster& cluster, const std::vector<Endpoint>& masters, const std::string& name,
                  const std::string& key) {
  Traffic total;
  const proto::ViewBrokerStatsDataRequestHeader header{name, key};
  for (const auto& stats : cluster.admin().CallAll(&net::AdminStub::ViewStats, masters, header)) {
    if (!stats.ok()) {
      ReportIfUnreachable(cluster, stats.status());
      if (stats.status().code() != StatusCode::kPermissionDenied) continue;
      cluster.observer().ReportIncomplete(
          "the rates and totals are unknown: access to the cluster is denied");
      total.denied = true;
      continue;
    }
    total.tps += stats->stats_minute.tps;
    total.daily_total += DailyTotal(*stats);
  }
  return total;
}

std::optional<int64_t> LagOf(Cluster& cluster, const std::string& group, const std::string& topic) {
  const auto brokers = BrokersOfGroup(cluster, group, topic);
  if (!brokers.ok()) {
    cluster.observer().ReportServerFailure(brokers.status());
    return std::nullopt;
  }
  proto::GetConsumeStatsRequestHeader header;
  header.consumer_group = group;
  header.topic = topic;
  int64_t lag = 0;
  for (const auto& stats : cluster.admin().CallAll(&net::AdminStub::GetConsumeStats, *brokers, header)) {
    if (stats.ok()) {
      lag += TotalDiff(*stats);
    } else if (stats.status().code() == StatusCode::kPermissionDenied) {
      cluster.observer().Warn(StrCat("the lag of group ", Printable(group), " is unknown: access is denied"));
      return std::nullopt;
    } else {
      ReportIfUnreachable(cluster, stats.status());
    }
  }
  return std::max<int64_t>(lag, 0);
}

}  // namespace

int64_t DailyTotal(const proto::BrokerStatsData& stats) {
  if (stats.stats_day.sum != 0) return stats.stats_day.sum;
  if (stats.stats_hour.sum != 0) return stats.stats_hour.sum;
  return stats.stats_minute.sum;
}

Result<TopicTraffic> TrafficOfTopic(Cluster& cluster, const std::string& topic) {
  const auto route = cluster.Route(topic);
  if (!route.ok()) return route.status();
  const std::vector<Endpoint> masters = cluster.MastersOfRoute(*route);
  for (const std::string& name : cluster.TakeGroupsWithoutMaster())
    cluster.observer().ReportIncomplete(
        StrCat("broker ", Printable(name), " has no master: the rates omit it"));
  std::set<std::string> groups;
  TopicTraffic traffic;
  traffic.topic = topic;
  for (const auto& list :
       cluster.admin().CallAll(&net::AdminStub::GetGroupsOfTopic, BrokersOfRoute(*route), topic)) {
    if (list.ok()) groups.insert(list->group_list.begin(), list->group_list.end());
    if (!list.ok()) ReportIfUnreachable(cluster, list.status());
  }
  traffic.in = TrafficOf(cluster, masters, "TOPIC_PUT_NUMS", topic);
  for (const std::string& group : groups) {
    const Traffic out = TrafficOf(cluster, masters, "GROUP_GET_NUMS", StrCat(topic, "@", group));
    traffic.groups.push_back({group, out, LagOf(cluster, group, topic)});
  }
  return traffic;
}

Json::Members ToJson(const GroupTraffic& group) {
  return {{"name", group.name},
          {"outPerSecond", group.out.denied ? Json() : group.out.tps},
          {"outPerDay", group.out.denied ? Json() : group.out.daily_total},
          {"lag", group.lag}};
}

Json::Members ToJson(const TopicTraffic& traffic) {
  return {{"name", traffic.topic},
          {"inPerSecond", traffic.in.denied ? Json() : traffic.in.tps},
          {"inPerDay", traffic.in.denied ? Json() : traffic.in.daily_total},
          {"groups", Json::ArrayOf(traffic.groups)}};
}

}  // namespace orbitmq::tools
