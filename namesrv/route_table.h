// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "namesrv/route_snapshot.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::namesrv {

// One registration of one broker.
struct BrokerRegistration {
  std::string cluster;
  std::string broker_name;
  std::string broker_addr;
  BrokerId broker_id = kMasterId;
  std::string ha_addr;
  std::string external_addr;                     // Empty if the broker has none.
  Duration timeout = std::chrono::seconds(120);  // The broker is considered dead after this much inactivity.
  std::optional<bool> enable_acting_master;
  std::optional<std::string> zone;
  proto::TopicConfigAndMappingSerializeWrapper topics;
  bool complete = false;  // `topics` contains all of the broker's topics.
  // When the broker's process started; absent if the broker does not report it.
  std::optional<int64_t> running_since;
  // The registering connection; later ones have higher ids. When it closes, the broker is removed.
  uint64_t peer = 0;
  bool shares_users = false;  // The broker takes its users from the controllers.
};

enum class RegisterOutcome : uint8_t {
  kAccepted,
  // Another broker with a newer state version has this id, or this broker has registered over a newer
  // connection. The reply is success, but nothing is stored.
  kIgnored,
  kRejected,   // Too many brokers, or a single-topic registration without a preceding full registration.
  kNameInUse,  // A broker of another cluster has this name and id, or had them until recently.
};

// A notification to `recipients` that the smallest broker id of their group has changed
// (NOTIFY_MIN_BROKER_ID_CHANGE).
struct MinIdNotice {
  std::string broker_name;
  BrokerId min_id = 0;
  std::string min_addr;
  std::string offline_addr;          // Empty if a member joined instead of leaving.
  std::string ha_addr;               // The replication address of the broker with the smallest id.
  std::vector<uint64_t> recipients;  // The connections of the members.
};

struct RegisterResult {
  RegisterOutcome outcome = RegisterOutcome::kAccepted;
  std::string master_addr;  // Set for a slave whose master is alive.
  std::string master_ha_addr;
  std::vector<MinIdNotice> notices;
  std::string name_holder;  // With kNameInUse: "ADDRESS in cluster NAME".
};

// Identifies a broker that unregisters or sends a query.
struct BrokerKey {
  std::string cluster;
  std::string broker_name;
  std::string broker_addr;
  BrokerId broker_id = kMasterId;
};

// The NameServer's whole state as a plain data structure. It reads no clock and sends nothing: the caller
// passes in the time and gets results. Except for kNameInUse, it makes the same decisions as Apache's
// RouteInfoManager.
//
// Threads: one executor changes it. Snapshots may be read on any thread.
// Invariants:
// 1. Every address in a group has an entry in live_brokers_, under the group's name.
// 2. A group has at least one address.
// 3. A topic has at least one queue, and only queues of existing groups. Queues added by RegisterTopic are an
//    exception.
class RouteTable final {
 public:
  static constexpr Duration kLostRetention = std::chrono::hours(7 * 24);
  // How long a replica group stays in the hash rings of its topics after its last broker has gone.
  static constexpr Duration kAwaitedRetention = std::chrono::minutes(5);
  // How long a connection that was rejected with kNameInUse stays rejected after the name's holder has gone.
  // Otherwise the stray broker would take the name during a restart or a failover, and keep it.
  static constexpr Duration kNameReservation = std::chrono::minutes(5);
  struct Options {
    bool delete_topics_absent_from_registration = false;  // deleteTopicWithBrokerRegistration
  };
  RouteTable() : RouteTable(Options()) {}
  explicit RouteTable(Options options);

  RegisterResult Register(const BrokerRegistration& report, MonoTime now);
  std::vector<MinIdNotice> Unregister(const BrokerKey& broker);
  // Removes every broker that registered over this connection.
  std::vector<MinIdNotice> ConnectionClosed(uint64_t peer);
  // Records that a known broker is alive (request 904).
  void Heartbeat(const BrokerKey& broker, MonoTime now);

  struct VersionCheck {
    bool changed = true;
    std::optional<proto::DataVersion> stored_version;
  };
  // Compares the broker's version with the stored one, and records that the broker is alive (request 322).
  VersionCheck QueryVersion(const BrokerKey& broker, const proto::DataVersion& theirs, MonoTime now);

  struct Expired {
    std::vector<BrokerKey> brokers;
    std::vector<uint64_t> peers;  // The connections of these brokers. The caller must close them.
    std::vector<MinIdNotice> notices;
  };
  // Removes brokers whose heartbeat has timed out, and forgets groups that were lost more than kLostRetention
  // ago.
  Expired Expire(MonoTime now);

  // Revokes or restores the write permission of a replica group at an operator's request. Both functions
  // return the number of the group's topics. A revoked permission is restored by AddWritePermission, or when
  // another process becomes the group's master. Apache's brokers do not identify their process, so a master
  // that was removed and registers again counts as another process.
  int32_t WipeWritePermission(const std::string& broker_name);
  int32_t AddWritePermission(const std::string& broker_name);
  // Removes the topic from the brokers of one cluster, or from all brokers if `cluster` is empty.
  void DeleteTopic(const std::string& topic, const std::string& cluster);
  // Ignores queues of unknown brokers.
  void RegisterTopic(const std::string& topic, const std::vector<proto::QueueData>& queues);

  // Returns a snapshot of all changes so far. Unchanged parts are shared with the previous snapshot.
  std::shared_ptr<const RouteSnapshot> Snapshot();

 private:
  // Whether a broker unregistered or was lost.
  enum class RemovalCause : uint8_t { kUnregistered, kLost };
  // A group whose last broker was lost. The next Expire sets `since`.
  struct LostGroup {
    BrokerGroup group;  // The group before its last broker was lost.
    std::optional<MonoTime> since;
  };
  struct LiveBroker {
    BrokerId broker_id = kMasterId;
    MonoTime last_seen{};
    Duration timeout{};
    proto::DataVersion version;
    uint64_t peer = 0;
    std::string ha_addr;
  };
  // One address may be registered under several broker names. Each registration expires and is counted
  // separately.
  struct LiveKey {
    std::string cluster;
    std::string broker_name;
    std::string broker_addr;
    auto operator<=>(const LiveKey&) const = default;
  };

  struct NameConflict {
    proto::BrokerData claimant;
    std::string holder;
    MonoTime reserved_until{};
  };

  // Returns RegisterResult::name_holder and records the conflict, or returns nullopt if there is none.
  std::optional<std::string> CheckNameIsFree(const BrokerRegistration& report, MonoTime now);
  void AddMasterAddresses(const BrokerRegistration& report, RegisterResult& result) const;
  bool IdHeldByNewerBroker(const BrokerGroup& group, const BrokerRegistration& report) const;
  void ImportTopics(const BrokerRegistration& report, bool first, bool version_changed);
  void OnMasterRegistered(const BrokerRegistration& report, bool id_known, BrokerGroup& group);
  // A slave is standing in for a master that is down, so the group's queues must be read-only. The master's
  // next registration makes them writable again.
  void MakeQueuesReadOnly(const std::string& broker_name);
  int32_t SetWriteWiped(const std::string& broker_name, bool wiped);
  std::vector<MinIdNotice> Remove(const BrokerKey& broker, RemovalCause cause);
  void ExpireLostGroups(MonoTime now);
  // Remembers the writable queues of a group that has no master, so that clients keep its keys on them
  // (decision 0151). Call it before the queues are removed or made read-only.
  void AwaitMaster(const std::string& broker_name);
  void StopAwaiting(const std::string& broker_name);
  void ExpireAwaitedGroups(MonoTime now);
  // Removes the broker from all topics except those in `except` (null = no exceptions).
  void RemoveQueuesOf(const std::string& broker_name,
                      const std::map<std::string, proto::TopicConfig>* except);
  std::optional<MinIdNotice> NoticeFor(const std::string& broker_name, const std::string& offline_addr,
                                       const std::string& except_addr) const;
  TopicShard& MutableShard(std::string_view topic);
  GroupTable& MutableGroups();

  const Options options_;
  GroupTable groups_;
  std::array<TopicShard, kTopicShards> shards_;
  std::map<LiveKey, LiveBroker> live_brokers_;
  // Visible only to admin tools, not to clients. Bounded by limits::kNamesrvBrokersMax.
  std::map<std::string, LostGroup> lost_groups_;
  AwaitedTable awaited_;                           // Bounded by limits::kAwaitedGroupsMax.
  std::map<std::string, MonoTime> awaited_until_;  // For those that have no broker left.
  std::map<std::string, std::string> awaited_clusters_;
  // Keyed by connection and broker name. Bounded by limits::kNameConflictsMax.
  std::map<std::pair<uint64_t, std::string>, NameConflict> name_conflicts_;
  bool conflicts_dirty_ = false;
  bool awaited_dirty_ = false;
  bool lost_dirty_ = false;
  bool groups_dirty_ = false;
  std::array<bool, kTopicShards> shard_dirty_{};
  std::shared_ptr<const RouteSnapshot> published_ = std::make_shared<RouteSnapshot>();
};

}  // namespace orbitmq::namesrv
