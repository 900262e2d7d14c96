// SPDX-License-Identifier: Apache-2.0
#include "namesrv/route_table.h"

#include <algorithm>
#include <utility>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "namesrv/limits.h"

namespace orbitmq::namesrv {
namespace {

proto::QueueData ToQueueData(const std::string& broker_name, const proto::TopicConfig& topic) {
  proto::QueueData queue;
  queue.broker_name = broker_name;
  queue.read_queue_nums = topic.read_queue_nums;
  queue.write_queue_nums = topic.write_queue_nums;
  queue.perm = topic.perm;
  queue.topic_sys_flag = topic.topic_sys_flag;
  return queue;
}

bool SameQueues(const proto::QueueData& a, const proto::QueueData& b) {
  return a.perm == b.perm && a.read_queue_nums == b.read_queue_nums &&
         a.write_queue_nums == b.write_queue_nums && a.topic_sys_flag == b.topic_sys_flag;
}

// Lists the broker under the id that it reports, and under no other.
void ListMember(const BrokerRegistration& report, BrokerGroup& group) {
  std::erase_if(group.addrs, [&](const auto& member) {
    return member.second == report.broker_addr && member.first != report.broker_id;
  });
  std::string& address_of_id = group.addrs[report.broker_id];
  group.external_addrs.erase(address_of_id);  // The id may have belonged to another broker.
  address_of_id = report.broker_addr;
  group.external_addrs.erase(report.broker_addr);
  if (!report.external_addr.empty()) group.external_addrs[report.broker_addr] = report.external_addr;
  group.shares_users |= report.shares_users;
}

}  // namespace

RouteTable::RouteTable(Options options) : options_(options) {}

TopicShard& RouteTable::MutableShard(std::string_view topic) {
  const size_t shard = TopicShardOf(topic);
  shard_dirty_[shard] = true;
  return shards_[shard];
}

GroupTable& RouteTable::MutableGroups() {
  groups_dirty_ = true;
  return groups_;
}

// Only a claim to the same id is a conflict. With Apache, the members of a replica group may differ in their
// cluster names, by mistake or while the cluster is renamed.
std::optional<std::string> RouteTable::CheckNameIsFree(const BrokerRegistration& report, MonoTime now) {
  const std::pair key(report.peer, report.broker_name);
  const auto group = groups_.find(report.broker_name);
  if (group != groups_.end() && group->second.addrs.contains(report.broker_id)) {
    const std::string& address = group->second.addrs.at(report.broker_id);
    if (address == report.broker_addr ||
        live_brokers_.contains({report.cluster, report.broker_name, address})) {
      conflicts_dirty_ |= name_conflicts_.erase(key) > 0;
      return std::nullopt;
    }
    const auto holder = std::ranges::find_if(live_brokers_, [&](const auto& live) {
      return live.first.broker_name == report.broker_name && live.first.broker_addr == address;
    });
    if (holder != live_brokers_.end()) {
      const std::string text = StrCat(address, " in cluster ", holder->first.cluster);
      if (name_conflicts_.size() < limits::kNameConflictsMax || name_conflicts_.contains(key)) {
        name_conflicts_[key] = {
            {{{report.broker_id, report.broker_addr}}, report.broker_name, report.cluster},
            text,
            now + kNameReservation};
        conflicts_dirty_ = true;
      }
      return text;
    }
  }
  const auto earlier = name_conflicts_.find(key);
  return earlier == name_conflicts_.end() ? std::nullopt : std::optional(earlier->second.holder);
}

void RouteTable::AddMasterAddresses(const BrokerRegistration& report, RegisterResult& result) const {
  const auto group = groups_.find(report.broker_name);
  if (report.broker_id == kMasterId || group == groups_.end()) return;
  const auto master = group->second.addrs.find(kMasterId);
  if (master == group->second.addrs.end()) return;
  const auto live = live_brokers_.find({report.cluster, report.broker_name, master->second});
  if (live == live_brokers_.end()) return;
  result.master_addr = master->second;
  result.master_ha_addr = live->second.ha_addr;
}

bool RouteTable::IdHeldByNewerBroker(const BrokerGroup& group, const BrokerRegistration& report) const {
  const auto holder = group.addrs.find(report.broker_id);
  if (holder == group.addrs.end() || holder->second == report.broker_addr) return false;
  const auto live = live_brokers_.find({report.cluster, report.broker_name, holder->second});
  if (live == live_brokers_.end()) return false;
  // Each epoch has one master. A second one must have been elected by other controllers, because of a wrong
  // controllerAddr.
  const int64_t held = live->second.version.state_version;
  const int64_t claimed = report.topics.data_version.state_version;
  return held > claimed || (held == claimed && held > 0 && report.broker_id == kMasterId);
}

RegisterResult RouteTable::Register(const BrokerRegistration& report, MonoTime now) {
  RegisterResult result;
  const LiveKey live_key{report.cluster, report.broker_name, report.broker_addr};
  // A request can be delayed on a connection that the broker has abandoned. If it took over the registration,
  // the close of that connection would remove the broker.
  if (live_brokers_.contains(live_key) && live_brokers_.at(live_key).peer > report.peer) {
    // The broker may also be connected to two addresses of this NameServer.
    AddMasterAddresses(report, result);
    result.outcome = RegisterOutcome::kIgnored;
    return result;
  }
  if (auto holder = CheckNameIsFree(report, now)) {
    result.outcome = RegisterOutcome::kNameInUse;
    result.name_holder = *std::move(holder);
    return result;
  }
  const auto known = groups_.find(report.broker_name);
  const bool id_known = known != groups_.end() && known->second.addrs.contains(report.broker_id);
  if (known != groups_.end() && IdHeldByNewerBroker(known->second, report)) {
    // The broker may still be listed under its previous id.
    result.notices = Remove({report.cluster, report.broker_name, report.broker_addr, report.broker_id},
                            RemovalCause::kUnregistered);
    result.outcome = RegisterOutcome::kIgnored;
    return result;
  }
  const bool full = live_brokers_.size() >= limits::kNamesrvBrokersMax && !live_brokers_.contains(live_key);
  const bool incremental = !report.complete && report.topics.topic_config_table.size() == 1;
  if (full || (!id_known && incremental)) {
    result.outcome = RegisterOutcome::kRejected;
    return result;
  }

  BrokerGroup& group = MutableGroups()[report.broker_name];
  if (const auto lost = lost_groups_.find(report.broker_name); lost != lost_groups_.end()) {
    group.write_wiped = lost->second.group.write_wiped;
    group.master_started_at = lost->second.group.master_started_at;
    lost_groups_.erase(lost);
    lost_dirty_ = true;
  }
  const bool had_master = group.addrs.contains(kMasterId);
  const bool min_changed = group.addrs.empty() || report.broker_id < group.addrs.begin()->first;
  // Otherwise a stray slave would direct another cluster's commands to this master.
  if (report.broker_id == kMasterId || !had_master) group.cluster = report.cluster;
  group.enable_acting_master = report.enable_acting_master;
  group.zone = report.zone;
  ListMember(report, group);

  if (report.broker_id == kMasterId) OnMasterRegistered(report, id_known, group);
  if (!group.addrs.contains(kMasterId) && had_master) AwaitMaster(report.broker_name);

  const auto live = live_brokers_.find(live_key);
  // A slave's topics are not imported, so its version must not make the master's topics look unchanged.
  const bool version_changed = live == live_brokers_.end() || live->second.broker_id != report.broker_id ||
                               live->second.version != report.topics.data_version;
  const bool is_5x_broker = report.enable_acting_master.has_value();
  const bool acting =
      is_5x_broker && report.broker_id != kMasterId && group.addrs.begin()->first == report.broker_id;
  if (report.broker_id == kMasterId || acting) ImportTopics(report, !id_known, version_changed);

  live_brokers_[live_key] = LiveBroker{report.broker_id,           now,         report.timeout,
                                       report.topics.data_version, report.peer, report.ha_addr};
  AddMasterAddresses(report, result);
  if (min_changed) {
    if (auto notice = NoticeFor(report.broker_name, "", report.broker_addr)) {
      result.notices.push_back(std::move(*notice));
    }
  }
  return result;
}

void RouteTable::OnMasterRegistered(const BrokerRegistration& report, bool id_known, BrokerGroup& group) {
  const bool same_process = report.running_since ? report.running_since == group.master_started_at : id_known;
  if (!same_process) group.write_wiped = false;
  StopAwaiting(report.broker_name);
  group.master_started_at = report.running_since;
  group.master_epoch = report.topics.data_version.state_version;
}

void RouteTable::ImportTopics(const BrokerRegistration& report, bool first, bool version_changed) {
  // An acting master may not have all of its master's topics yet. Apache's brokers do not indicate whether a
  // registration is complete, and send only the changed topics when several have changed.
  const bool complete = report.complete && report.broker_id == kMasterId;
  const bool assumed_complete =
      options_.delete_topics_absent_from_registration && report.topics.topic_config_table.size() > 1;
  if ((complete || assumed_complete) && (first || version_changed) &&
      report.topics.topic_queue_mapping_info_map.empty()) {
    RemoveQueuesOf(report.broker_name, &report.topics.topic_config_table);
  }
  for (const auto& [topic, config] : report.topics.topic_config_table) {
    const TopicShard& current = shards_[TopicShardOf(topic)];
    const auto route = current.find(topic);
    const bool have = route != current.end() && route->second.queues.contains(report.broker_name);
    if (have && !first && !version_changed) continue;
    proto::QueueData queue = ToQueueData(report.broker_name, config);
    // As in Apache 5.5, only an acting master makes the queues read-only. Any other slave reports them while
    // its group waits for a master, and producers must wait for that master instead of failing.
    if (report.broker_id != kMasterId && report.enable_acting_master.value_or(false)) {
      queue.perm &= ~proto::kPermWrite;
    }
    if (have && SameQueues(route->second.queues.at(report.broker_name), queue)) continue;
    MutableShard(topic)[topic].queues[report.broker_name] = std::move(queue);
  }
  for (const auto& [topic, mapping] : report.topics.topic_queue_mapping_info_map) {
    TopicShard& shard = MutableShard(topic);
    const auto route = shard.find(topic);
    if (route != shard.end()) route->second.mappings[report.broker_name] = mapping;
  }
}

std::vector<MinIdNotice> RouteTable::Unregister(const BrokerKey& broker) {
  return Remove(broker, RemovalCause::kUnregistered);
}

std::vector<MinIdNotice> RouteTable::ConnectionClosed(uint64_t peer) {
  conflicts_dirty_ |= std::erase_if(name_conflicts_, [peer](const auto& conflict) {
                        return conflict.first.first == peer;
                      }) > 0;
  std::vector<BrokerKey> disconnected;
  for (const auto& [key, live] : live_brokers_) {
    if (live.peer == peer)
      disconnected.push_back({key.cluster, key.broker_name, key.broker_addr, live.broker_id});
  }
  std::vector<MinIdNotice> notices;
  for (const BrokerKey& broker : disconnected) {
    for (MinIdNotice& notice : Remove(broker, RemovalCause::kLost)) notices.push_back(std::move(notice));
  }
  return notices;
}

void RouteTable::Heartbeat(const BrokerKey& broker, MonoTime now) {
  const auto live = live_brokers_.find({broker.cluster, broker.broker_name, broker.broker_addr});
  if (live != live_brokers_.end()) live->second.last_seen = now;
}

RouteTable::VersionCheck RouteTable::QueryVersion(const BrokerKey& broker, const proto::DataVersion& theirs,
                                                  MonoTime now) {
  VersionCheck check;
  const auto live = live_brokers_.find({broker.cluster, broker.broker_name, broker.broker_addr});
  if (live == live_brokers_.end()) return check;
  live->second.last_seen = now;
  check.stored_version = live->second.version;
  check.changed = live->second.version != theirs;
  return check;
}

RouteTable::Expired RouteTable::Expire(MonoTime now) {
  Expired expired;
  for (const auto& [key, live] : live_brokers_) {
    if (now - live.last_seen <= live.timeout) continue;
    expired.brokers.push_back({key.cluster, key.broker_name, key.broker_addr, live.broker_id});
    expired.peers.push_back(live.peer);
  }
  for (const BrokerKey& broker : expired.brokers) {
    for (MinIdNotice& notice : Remove(broker, RemovalCause::kLost))
      expired.notices.push_back(std::move(notice));
  }
  conflicts_dirty_ |= std::erase_if(name_conflicts_, [now](const auto& conflict) {
                        return conflict.second.reserved_until < now;
                      }) > 0;
  ExpireLostGroups(now);
  ExpireAwaitedGroups(now);
  return expired;
}

void RouteTable::ExpireLostGroups(MonoTime now) {
  for (auto at = lost_groups_.begin(); at != lost_groups_.end();) {
    if (!at->second.since) at->second.since = now;
    if (now - *at->second.since <= kLostRetention) {
      ++at;
      continue;
    }
    at = lost_groups_.erase(at);
    lost_dirty_ = true;
  }
}

void RouteTable::AwaitMaster(const std::string& broker_name) {
  awaited_until_.erase(broker_name);
  if (groups_.at(broker_name).write_wiped || awaited_.contains(broker_name)) return;
  WritableQueues writable;
  for (const TopicShard& shard : shards_) {
    for (const auto& [topic, route] : shard) {
      const auto queue = route.queues.find(broker_name);
      if (queue != route.queues.end() && (queue->second.perm & proto::kPermWrite) != 0)
        writable[topic] = queue->second.write_queue_nums;
    }
  }
  if (writable.empty() || awaited_.size() >= limits::kAwaitedGroupsMax) return;
  awaited_[broker_name] = std::make_shared<const WritableQueues>(std::move(writable));
  awaited_clusters_[broker_name] = groups_.at(broker_name).cluster;
  awaited_dirty_ = true;
}

void RouteTable::StopAwaiting(const std::string& broker_name) {
  awaited_until_.erase(broker_name);
  awaited_clusters_.erase(broker_name);
  if (awaited_.erase(broker_name) > 0) awaited_dirty_ = true;
}

void RouteTable::ExpireAwaitedGroups(MonoTime now) {
  std::vector<std::string> expired;
  for (const auto& [name, queues] : awaited_) {
    if (groups_.contains(name)) continue;
    if (awaited_until_.try_emplace(name, now + kAwaitedRetention).first->second < now)
      expired.push_back(name);
  }
  for (const std::string& name : expired) StopAwaiting(name);
}

std::vector<MinIdNotice> RouteTable::Remove(const BrokerKey& broker, RemovalCause cause) {
  live_brokers_.erase({broker.cluster, broker.broker_name, broker.broker_addr});
  const auto it = groups_.find(broker.broker_name);
  if (it == groups_.end()) return {};
  BrokerGroup& group = it->second;
  const BrokerGroup before = group;
  const BrokerId old_min = group.addrs.empty() ? kMasterId : group.addrs.begin()->first;
  const size_t removed =
      std::erase_if(group.addrs, [&](const auto& member) { return member.second == broker.broker_addr; });
  if (removed == 0) return {};
  group.external_addrs.erase(broker.broker_addr);
  groups_dirty_ = true;
  if (!group.addrs.contains(kMasterId)) AwaitMaster(broker.broker_name);
  if (group.addrs.empty()) {
    if (cause == RemovalCause::kLost && lost_groups_.size() < limits::kNamesrvBrokersMax) {
      lost_groups_[broker.broker_name] = {.group = before, .since = {}};
      lost_dirty_ = true;
    }
    groups_.erase(it);
    RemoveQueuesOf(broker.broker_name, nullptr);
    return {};
  }
  if (group.enable_acting_master.value_or(false) && !group.addrs.contains(kMasterId)) {
    MakeQueuesReadOnly(broker.broker_name);
  }
  if (group.addrs.begin()->first == old_min) return {};
  std::vector<MinIdNotice> notices;
  if (auto notice = NoticeFor(broker.broker_name, broker.broker_addr, ""))
    notices.push_back(std::move(*notice));
  return notices;
}

void RouteTable::RemoveQueuesOf(const std::string& broker_name,
                                const std::map<std::string, proto::TopicConfig>* except) {
  for (size_t i = 0; i < kTopicShards; ++i) {
    for (auto it = shards_[i].begin(); it != shards_[i].end();) {
      TopicRoute& route = it->second;
      if ((except != nullptr && except->contains(it->first)) || route.queues.erase(broker_name) == 0) {
        ++it;
        continue;
      }
      shard_dirty_[i] = true;
      route.mappings.erase(broker_name);
      it = route.queues.empty() ? shards_[i].erase(it) : std::next(it);
    }
  }
}

std::optional<MinIdNotice> RouteTable::NoticeFor(const std::string& broker_name,
                                                 const std::string& offline_addr,
                                                 const std::string& except_addr) const {
  const auto group = groups_.find(broker_name);
  if (group == groups_.end() || group->second.addrs.empty()) return std::nullopt;
  const auto& [min_id, min_addr] = *group->second.addrs.begin();
  MinIdNotice notice;
  notice.broker_name = broker_name;
  notice.min_id = min_id;
  notice.min_addr = min_addr;
  notice.offline_addr = offline_addr;
  const bool alone = group->second.addrs.size() == 1;
  for (const auto& [id, addr] : group->second.addrs) {
    const auto live = live_brokers_.find({group->second.cluster, broker_name, addr});
    if (live == live_brokers_.end()) continue;
    if (id == min_id) notice.ha_addr = live->second.ha_addr;
    // A new member gets no notice about itself, unless it is the only member.
    if (alone || addr != except_addr) notice.recipients.push_back(live->second.peer);
  }
  if (notice.recipients.empty()) return std::nullopt;
  return notice;
}

void RouteTable::MakeQueuesReadOnly(const std::string& broker_name) {
  for (size_t i = 0; i < kTopicShards; ++i) {
    for (auto& [topic, route] : shards_[i]) {
      const auto queue = route.queues.find(broker_name);
      if (queue == route.queues.end()) continue;
      queue->second.perm &= ~proto::kPermWrite;
      shard_dirty_[i] = true;
    }
  }
}

int32_t RouteTable::WipeWritePermission(const std::string& broker_name) {
  return SetWriteWiped(broker_name, true);
}

int32_t RouteTable::AddWritePermission(const std::string& broker_name) {
  return SetWriteWiped(broker_name, false);
}

int32_t RouteTable::SetWriteWiped(const std::string& broker_name, bool wiped) {
  if (wiped) StopAwaiting(broker_name);
  if (!groups_.contains(broker_name)) return 0;
  MutableGroups()[broker_name].write_wiped = wiped;
  int32_t topics = 0;
  for (const TopicShard& shard : shards_) {
    for (const auto& [topic, route] : shard) topics += route.queues.contains(broker_name) ? 1 : 0;
  }
  return topics;
}

void RouteTable::DeleteTopic(const std::string& topic, const std::string& cluster) {
  for (auto& [name, queues] : awaited_) {
    if (!queues->contains(topic) || (!cluster.empty() && awaited_clusters_.at(name) != cluster)) continue;
    auto remaining = std::make_shared<WritableQueues>(*queues);
    remaining->erase(topic);
    queues = std::move(remaining);
    awaited_dirty_ = true;
  }
  TopicShard& shard = MutableShard(topic);
  const auto route = shard.find(topic);
  if (route == shard.end()) return;
  std::erase_if(route->second.queues, [&](const auto& item) {
    if (cluster.empty()) return true;
    const auto group = groups_.find(item.first);
    return group != groups_.end() && group->second.cluster == cluster;
  });
  if (route->second.queues.empty()) shard.erase(route);
}

void RouteTable::RegisterTopic(const std::string& topic, const std::vector<proto::QueueData>& queues) {
  for (const proto::QueueData& queue : queues) {
    if (groups_.contains(queue.broker_name)) MutableShard(topic)[topic].queues[queue.broker_name] = queue;
  }
}

std::shared_ptr<const RouteSnapshot> RouteTable::Snapshot() {
  const bool dirty = groups_dirty_ || lost_dirty_ || awaited_dirty_ || conflicts_dirty_ ||
                     std::find(shard_dirty_.begin(), shard_dirty_.end(), true) != shard_dirty_.end();
  if (!dirty) return published_;
  auto next = std::make_shared<RouteSnapshot>(*published_);
  if (groups_dirty_) next->groups_ = std::make_shared<GroupTable>(groups_);
  if (awaited_dirty_) next->awaited_ = std::make_shared<AwaitedTable>(awaited_);
  if (conflicts_dirty_) {
    next->name_conflicts_.clear();
    for (const auto& [key, conflict] : name_conflicts_) next->name_conflicts_.push_back(conflict.claimant);
  }
  if (lost_dirty_) {
    auto lost = std::make_shared<GroupTable>();
    for (const auto& [name, entry] : lost_groups_) lost->emplace(name, entry.group);
    next->lost_groups_ = std::move(lost);
  }
  for (size_t i = 0; i < kTopicShards; ++i) {
    if (shard_dirty_[i]) next->shards_[i] = std::make_shared<TopicShard>(shards_[i]);
  }
  groups_dirty_ = lost_dirty_ = awaited_dirty_ = conflicts_dirty_ = false;
  shard_dirty_.fill(false);
  published_ = std::move(next);
  return published_;
}

}  // namespace orbitmq::namesrv
