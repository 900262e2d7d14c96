// SPDX-License-Identifier: Apache-2.0
#include "namesrv/route_snapshot.h"

#include <functional>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::namesrv {
namespace {

constexpr int32_t kSysFlagUnit = 1;
constexpr int32_t kSysFlagUnitSub = 2;

// Members of a group communicate over topics with this prefix. Their routes must not show an acting master.
constexpr std::string_view kMemberSyncTopicPrefix = "rmq_sys_SYNC_BROKER_MEMBER_";

proto::BrokerData ToBrokerData(const std::string& name, const BrokerGroup& group, Audience audience) {
  proto::BrokerData data;
  data.broker_name = name;
  data.cluster = group.cluster;
  data.broker_addrs = group.addrs;
  if (audience == Audience::kExternal) {
    for (auto& [id, address] : data.broker_addrs) {
      const auto external = group.external_addrs.find(address);
      if (external != group.external_addrs.end()) address = external->second;
    }
  }
  data.enable_acting_master = group.enable_acting_master.value_or(false);
  data.zone_name = group.zone;
  return data;
}

bool InZone(const BrokerGroup& group, std::string_view zone) {
  if (!group.addrs.contains(kMasterId)) return true;
  return group.zone.has_value() && EqualsIgnoreCase(*group.zone, zone);
}

// Shows the member with the smallest id as master if the group has none and its queues are not writable.
void PromoteActingMaster(const proto::QueueData& queue, proto::BrokerData& data) {
  if (!data.enable_acting_master || data.broker_addrs.empty() || data.broker_addrs.contains(kMasterId))
    return;
  if ((queue.perm & proto::kPermWrite) != 0) return;
  auto node = data.broker_addrs.extract(data.broker_addrs.begin());
  node.key() = kMasterId;
  data.broker_addrs.insert(std::move(node));
}

}  // namespace

size_t TopicShardOf(std::string_view topic) { return std::hash<std::string_view>()(topic) % kTopicShards; }

std::optional<proto::TopicRouteData> RouteSnapshot::Route(const RouteQuery& query) const {
  const auto& shard = shards_[TopicShardOf(query.topic)];
  if (shard == nullptr) return std::nullopt;
  const auto topic = shard->find(std::string(query.topic));
  if (topic == shard->end()) return std::nullopt;

  proto::TopicRouteData route;
  for (const auto& [broker_name, queue] : topic->second.queues) {
    const auto group = groups_->find(broker_name);
    if (group == groups_->end()) continue;
    if (!query.zone.empty() && !InZone(group->second, query.zone)) continue;
    route.queue_datas.push_back(queue);
    if (group->second.write_wiped) route.queue_datas.back().perm &= ~proto::kPermWrite;
    route.broker_datas.push_back(ToBrokerData(broker_name, group->second, query.audience));
    if (query.acting_master && !query.topic.starts_with(kMemberSyncTopicPrefix)) {
      PromoteActingMaster(queue, route.broker_datas.back());
    }
    const auto mapping = topic->second.mappings.find(broker_name);
    if (mapping != topic->second.mappings.end()) {
      if (!route.topic_queue_mapping_by_broker) route.topic_queue_mapping_by_broker.emplace();
      (*route.topic_queue_mapping_by_broker)[broker_name] = mapping->second;
    }
  }
  if (route.broker_datas.empty()) return std::nullopt;
  return route;
}

int64_t RouteSnapshot::MasterEpoch(const std::string& broker_name) const {
  const auto group = groups_->find(broker_name);
  return group != groups_->end() && group->second.addrs.contains(kMasterId) ? group->second.master_epoch : 0;
}

std::map<std::string, int32_t> RouteSnapshot::AwaitedQueues(std::string_view topic) const {
  std::map<std::string, int32_t> counts;
  for (const auto& [broker_name, queues] : *awaited_) {
    if (const auto found = queues->find(topic); found != queues->end()) counts[broker_name] = found->second;
  }
  return counts;
}

proto::ClusterInfo RouteSnapshot::Clusters(Audience audience) const {
  proto::ClusterInfo info;
  for (const auto& [name, group] : *groups_) {
    info.broker_addr_table[name] = ToBrokerData(name, group, audience);
    info.cluster_addr_table[group.cluster].insert(name);
    if (!group.write_wiped) continue;
    if (!info.write_wiped_brokers) info.write_wiped_brokers.emplace();
    info.write_wiped_brokers->insert(name);
  }
  for (const auto& [name, group] : *lost_groups_) {
    if (!info.lost_broker_table) info.lost_broker_table.emplace();
    (*info.lost_broker_table)[name] = ToBrokerData(name, group, audience);
  }
  if (!name_conflicts_.empty()) info.name_conflicts = name_conflicts_;
  return info;
}

std::optional<proto::BrokerMemberGroup> RouteSnapshot::MemberGroup(const std::string& cluster,
                                                                   const std::string& broker_name) const {
  const auto group = groups_->find(broker_name);
  if (group == groups_->end()) return std::nullopt;
  proto::BrokerMemberGroup members;
  members.cluster = cluster;
  members.broker_name = broker_name;
  members.broker_addrs = group->second.addrs;
  return members;
}

std::map<std::string, bool> RouteSnapshot::ClustersSharingUsers() const {
  std::map<std::string, bool> clusters;
  for (const GroupTable* table : {groups_.get(), lost_groups_.get()}) {
    for (const auto& [name, group] : *table) clusters[group.cluster] |= group.shares_users;
  }
  return clusters;
}

std::optional<std::string> RouteSnapshot::ClusterOfGroup(const std::string& broker_name) const {
  const auto group = groups_->find(broker_name);
  if (group == groups_->end()) return std::nullopt;
  return group->second.cluster;
}

std::set<std::string> RouteSnapshot::ClustersOfTopic(const std::string& topic) const {
  std::set<std::string> clusters;
  const auto& shard = shards_[TopicShardOf(topic)];
  if (shard == nullptr || !shard->contains(topic)) return clusters;
  for (const auto& [broker_name, queue] : shard->at(topic).queues) {
    if (auto cluster = ClusterOfGroup(broker_name)) clusters.insert(*std::move(cluster));
  }
  return clusters;
}

std::set<std::string> RouteSnapshot::Topics() const {
  std::set<std::string> out;
  for (const auto& shard : shards_) {
    if (shard == nullptr) continue;
    for (const auto& [topic, route] : *shard) out.insert(topic);
  }
  return out;
}

std::set<std::string> RouteSnapshot::TopicsOfCluster(const std::string& cluster) const {
  std::set<std::string> out;
  for (const auto& shard : shards_) {
    if (shard == nullptr) continue;
    for (const auto& [topic, route] : *shard) {
      for (const auto& [broker_name, queue] : route.queues) {
        const auto group = groups_->find(broker_name);
        if (group != groups_->end() && group->second.cluster == cluster) out.insert(topic);
      }
    }
  }
  return out;
}

std::set<std::string> RouteSnapshot::SystemNames() const {
  std::set<std::string> out;
  for (const auto& [name, group] : *groups_) {
    out.insert(group.cluster);
    out.insert(name);
  }
  return out;
}

std::string RouteSnapshot::AnyBrokerAddress(Audience audience) const {
  for (const auto& [name, group] : *groups_) {
    if (!group.addrs.empty()) return ToBrokerData(name, group, audience).broker_addrs.begin()->second;
  }
  return "";
}

std::set<std::string> RouteSnapshot::UnitTopics(UnitFilter filter) const {
  std::set<std::string> out;
  for (const auto& shard : shards_) {
    if (shard == nullptr) continue;
    for (const auto& [topic, route] : *shard) {
      if (route.queues.empty()) continue;
      const int32_t flag = route.queues.begin()->second.topic_sys_flag;
      const bool unit = (flag & kSysFlagUnit) != 0;
      const bool sub = (flag & kSysFlagUnitSub) != 0;
      const bool wanted = filter == UnitFilter::kUnit         ? unit
                          : filter == UnitFilter::kHasUnitSub ? sub
                                                              : sub && !unit;
      if (wanted) out.insert(topic);
    }
  }
  return out;
}

}  // namespace orbitmq::namesrv
