// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/bodies/data_version.h"

namespace orbitmq::namesrv {

// A replica group: the master and slaves that share a broker name.
struct BrokerGroup {
  std::string cluster;
  std::map<BrokerId, std::string> addrs;
  // The external address of each member that has one, keyed by its address in `addrs`.
  std::map<std::string, std::string> external_addrs;
  std::optional<bool> enable_acting_master;  // Absent for brokers older than 5.0.
  std::optional<std::string> zone;
  // An operator has revoked the write permission (WIPE_WRITE_PERM_OF_BROKER). Routes then show the group's
  // queues as read-only, regardless of what the broker registers.
  bool write_wiped = false;
  // When the process of the last master started; absent for Apache's brokers, which do not report it.
  std::optional<int64_t> master_started_at;
  int64_t master_epoch = 0;   // The stateVersion of the last master; 0 if it was not elected.
  bool shares_users = false;  // A member has registered that takes its users from the controllers.
};

// The queues of one topic, by broker name.
struct TopicRoute {
  std::map<std::string, proto::QueueData> queues;
  std::map<std::string, proto::TopicQueueMappingInfo> mappings;
};

// The number of writable queues, by topic, that a replica group had when it lost its master.
using WritableQueues = std::map<std::string, int32_t, std::less<>>;
using AwaitedTable = std::map<std::string, std::shared_ptr<const WritableQueues>>;  // By broker name.
using GroupTable = std::map<std::string, BrokerGroup>;
using TopicShard = std::map<std::string, TopicRoute>;
// Topics are divided into shards: publishing a change copies one shard, not ten thousand topics.
inline constexpr size_t kTopicShards = 64;
size_t TopicShardOf(std::string_view topic);

// Which addresses a client gets. For kExternal, a broker without an external address keeps its ordinary one,
// so that all clients see the same queues (decision 0133).
enum class Audience : uint8_t { kInternal, kExternal };

struct RouteQuery {
  std::string_view topic;
  bool acting_master = false;  // The value of the option supportActingMaster.
  // In zone mode, only brokers of this zone and groups without a master are returned. Empty = no zone mode.
  std::string_view zone;
  Audience audience = Audience::kInternal;
};

// An immutable copy of the NameServer's routing state.
// Threads: any.
class RouteSnapshot final {
 public:
  // Returns nullopt if no live broker has the topic.
  std::optional<proto::TopicRouteData> Route(const RouteQuery& query) const;
  // Returns 0 if the group is unknown, has no master, or its master was not elected.
  int64_t MasterEpoch(const std::string& broker_name) const;
  // The topic's writable queues on replica groups that have lost their master, by broker name.
  std::map<std::string, int32_t> AwaitedQueues(std::string_view topic) const;
  // The registered brokers, and those that were lost or rejected.
  proto::ClusterInfo Clusters(Audience audience = Audience::kInternal) const;
  // Returns nullopt if the broker name is unknown.
  std::optional<proto::BrokerMemberGroup> MemberGroup(const std::string& cluster,
                                                      const std::string& broker_name) const;

  // The clusters of the registered and the lost groups, and whether one of their groups shares_users.
  std::map<std::string, bool> ClustersSharingUsers() const;
  // Returns nullopt if the group is not registered.
  std::optional<std::string> ClusterOfGroup(const std::string& broker_name) const;
  std::set<std::string> ClustersOfTopic(const std::string& topic) const;

  std::set<std::string> Topics() const;
  std::set<std::string> TopicsOfCluster(const std::string& cluster) const;
  // The names of all clusters and brokers, which is Apache's response to a request for system topics.
  std::set<std::string> SystemNames() const;
  std::string AnyBrokerAddress(Audience audience) const;

  // Two bits of topicSysFlag: kUnit = created in unit mode, kHasUnitSub = a unit has subscribed.
  enum class UnitFilter : uint8_t { kUnit, kHasUnitSub, kHasUnitSubButNotUnit };
  std::set<std::string> UnitTopics(UnitFilter filter) const;

 private:
  friend class RouteTable;
  std::shared_ptr<const GroupTable> groups_ = std::make_shared<GroupTable>();
  std::shared_ptr<const GroupTable> lost_groups_ = std::make_shared<GroupTable>();
  std::vector<proto::BrokerData> name_conflicts_;
  std::shared_ptr<const AwaitedTable> awaited_ = std::make_shared<AwaitedTable>();
  std::array<std::shared_ptr<const TopicShard>, kTopicShards> shards_;
};

}  // namespace orbitmq::namesrv
