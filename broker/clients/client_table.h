// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/clients/client_entry.h"
#include "broker/clients/filter_disagreements.h"
#include "broker/clients/requesters.h"
#include "broker/clients/subscription_entry.h"
#include "broker/config/limits.h"
#include "broker/metadata/topic_table.h"
#include "common/base/clock.h"
#include "common/base/memory_budget.h"
#include "common/filter/message_filter.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// The group state that a pull needs.
struct GroupView {
  bool online = false;         // At least one member is connected.
  bool has_requester = false;  // The requesting client is a member.
  proto::MessageModel message_model = proto::MessageModel::kClustering;
  SubscriptionRef subscription;  // Null: the group does not subscribe to the topic.
  int64_t sub_version = 0;       // The version that the subscribing member announced.
  bool from_requester = false;   // Whether the subscribing member is the requesting client.
};

struct ConsumerGroupDetails {
  proto::ConsumeFromWhere from_where = proto::ConsumeFromWhere::kConsumeFromLastOffset;
  proto::ConsumeType consume_type = proto::ConsumeType::kConsumePassively;
  proto::MessageModel message_model = proto::MessageModel::kClustering;
  std::vector<ClientEntry> members;
  std::map<std::string, SubscriptionData> subscriptions;
};

// The connected producers and consumers by group, maintained from their heartbeats.
//
// A member's pulls are filtered by the subscriptions that this member announced. Subscription versions are
// timestamps from the client's wall clock, so they are comparable only within one client. For tools, and for
// members that announced no subscription, the group also has one subscription per topic: that of the member
// whose subscriptions changed last.
//
// Threads: any. Heartbeats and pulls use the table constantly, so it is sharded by group and guarded by leaf
// locks, a documented exception to executor ownership. Members are notified after the lock is released.
class ClientTable final {
 public:
  ClientTable(const Clock& clock, SharedLimit& memory_limit) : clock_(clock), memory_limit_(memory_limit) {}

  enum class Membership : uint8_t {
    kUnchanged,
    kChanged,
    kGroupFull,
    kUnknownFingerprint,
    kDuplicateId,  // Like kUnchanged, but another member is now known to have the same client id. Returned
                   // once.
  };
  // Producer groups and consumer groups have separate namespaces.
  Membership RegisterProducer(const std::string& group, ClientEntry client);
  // `fingerprint` comes from the heartbeat; 0 for a version 1 heartbeat, which has none.
  Membership RegisterConsumer(const proto::ConsumerData& data, ClientEntry client, int32_t fingerprint);
  // Handles a version 2 heartbeat that omits its subscriptions. Returns kUnknownFingerprint if the
  // fingerprint matches neither the client's last subscriptions nor the group's; the client must then send
  // them. An existing member remains a member.
  Membership RegisterWithoutSubscriptions(const proto::ConsumerData& data, ClientEntry client,
                                          int32_t fingerprint);

  // Return whether the client was in the group.
  bool RemoveProducer(std::string_view group, uint64_t peer_id);
  bool RemoveConsumer(std::string_view group, uint64_t peer_id);
  // Removes a closed connection and returns the consumer groups that lost a member. The cost is proportional
  // to the number of groups on that connection, not to the size of the table.
  std::vector<std::string> RemovePeer(uint64_t peer_id);
  struct Eviction {
    std::vector<std::shared_ptr<net::Peer>> peers;  // The caller must close them.
    std::vector<std::string> changed_groups;        // The consumer groups that lost a member.
  };
  // If the table exceeds its memory limit, evicts the largest clients of the users who use the most.
  Eviction EvictLargestClients();
  int64_t memory_bytes() const { return static_cast<int64_t>(budget_.bytes_in_use()); }
  LimitUsage MemoryByPeer() const;
  LimitUsage MemoryByUser() const;
  // Removes clients that have sent no heartbeat for longer than `timeout` and closes their connections.
  // Returns the consumer groups that lost a member.
  std::vector<std::string> RemoveExpired(Duration timeout);

  // Returns the group state as seen by the client on connection `peer_id`; 0 means no particular client.
  GroupView View(std::string_view group, std::string_view topic, uint64_t peer_id = 0) const;
  // The group's member on a connection, if there is one.
  std::optional<ClientEntry> MemberOn(std::string_view group, uint64_t peer_id) const {
    Shard& shard = ShardOf(group);
    const MutexLock lock(shard.mutex);
    const auto found = shard.consumers.find(group);
    if (found == shard.consumers.end() || !found->second.members.contains(peer_id)) return std::nullopt;
    return found->second.members.at(peer_id).client;
  }
  std::vector<std::string> ClientIds(std::string_view group) const;
  // The body of the response to GET_CONSUMER_LIST_BY_GROUP; empty if no member is online. It is cached,
  // because every member requests it after each change.
  Bytes EncodedClientIds(std::string_view group) const;
  // The members of a clustering group; none for a broadcasting one.
  std::vector<std::shared_ptr<net::Peer>> RebalancingMembers(std::string_view group) const;
  // Whether the group is online and consists of clustering push consumers. Others may store offsets
  // elsewhere.
  bool CommitsToBroker(std::string_view group) const;
  // Without `user`, the member may be any user's.
  std::optional<ClientEntry> FindMember(std::string_view group, std::string_view client_id,
                                        std::optional<std::string_view> user = {}) const;
  // Two processes in one group with the same client id. Both consume the same queues and leave other queues
  // unassigned. A reconnected client is not reported, because heartbeats on its old connection stop.
  struct DuplicateId {
    std::string group;
    std::string client_id;
    Endpoint address;
    Endpoint other_address;
  };
  std::vector<DuplicateId> FindDuplicateIds() const;
  // nullopt if no member is online.
  std::optional<ConsumerGroupDetails> Details(std::string_view group) const;
  struct Subscriber {
    std::string client_id;
    uint64_t peer = 0;
    uint64_t last_change = 0;  // Higher for a member whose subscriptions changed later.
    SubscriptionRef subscription;
  };
  // Each subscription of each member of a clustering group, or only one member's if all have the same.
  std::vector<Subscriber> Subscribers(std::string_view group) const;
  FilterDisagreements& disagreements() { return disagreements_; }
  const FilterDisagreements& disagreements() const { return disagreements_; }
  Requesters& requesters() { return requesters_; }
  std::vector<ClientEntry> Producers(std::string_view group) const;
  std::map<std::string, std::vector<ClientEntry>> AllProducers() const;
  std::map<std::string, ConsumerGroupDetails> AllConsumers() const;
  std::set<std::string> GroupsOfTopic(std::string_view topic) const;
  std::set<std::string> TopicsOfGroup(std::string_view group) const;

 private:
  struct MemberSubscription {
    SubscriptionRef entry;  // Shared by members with identical subscriptions.
    int64_t version = 0;
  };
  using MemberSubscriptions = std::vector<MemberSubscription>;  // Sorted by topic.
  struct Member {
    ClientEntry client;
    MemberSubscriptions subscriptions;
    int32_t fingerprint = 0;   // From the heartbeat that carried the subscriptions.
    uint64_t last_change = 0;  // ConsumerGroup::change_count when the subscriptions last changed.
    MonoTime joined_at{};
    uint64_t same_id_peer = 0;  // The connection of another member with the same client id, or 0.
    bool duplicate_id = false;  // Both connections keep sending heartbeats.
    MemoryBudget::Units reservation;
  };
  struct Producer {
    ClientEntry client;
    MemoryBudget::Units reservation;
  };
  struct ConsumerGroup {
    proto::ConsumeFromWhere from_where = proto::ConsumeFromWhere::kConsumeFromLastOffset;
    proto::ConsumeType consume_type = proto::ConsumeType::kConsumePassively;
    proto::MessageModel message_model = proto::MessageModel::kClustering;
    std::map<uint64_t, Member> members;                     // By peer.
    std::set<std::pair<std::string, uint64_t>> client_ids;  // The client id and peer of each member.
    Bytes encoded_client_ids;                               // Empty if it must be rebuilt.
    uint64_t change_count = 0;                              // Number of changes to members' subscriptions.
    // By topic, from the member whose subscriptions changed last. Subscriptions() rebuilds it when
    // `up_to_date` is false.
    NameMap<MemberSubscription> subscriptions;
    bool up_to_date = true;
    // From the last heartbeat that carried subscriptions; used for members that reconnect and omit theirs.
    MemberSubscriptions last_announced;
    int32_t last_fingerprint = 0;
  };
  using ProducerGroup = std::map<uint64_t, Producer>;
  struct Shard {
    mutable Mutex mutex;
    NameMap<ConsumerGroup> consumers ORBITMQ_GUARDED_BY(mutex);
    NameMap<ProducerGroup> producers ORBITMQ_GUARDED_BY(mutex);
  };
  // The groups of each connection, by peer id. May include groups that the connection has left. Never locked
  // together with a Shard.
  struct PeerShard {
    Mutex mutex;
    std::map<uint64_t, std::set<std::string>> groups ORBITMQ_GUARDED_BY(mutex);
  };
  Shard& ShardOf(std::string_view group) const { return shards_[NameHash()(group) % kShards]; }
  PeerShard& ShardOf(uint64_t peer_id) { return peers_[peer_id % kShards]; }
  void IndexMembership(uint64_t peer_id, const std::string& group);
  void UnindexMembership(uint64_t peer_id, std::string_view group);
  // The memory attributed to one connection. Shared subscriptions are divided among their members.
  struct PeerUsage {
    std::shared_ptr<net::Peer> peer;
    size_t bytes = 0;
    std::string user;
    size_t rank = 0;
  };
  std::vector<PeerUsage> UsageByPeer() const;  // In the order of eviction.
  void ReleaseUnusedSubscriptions(std::string_view name);
  Membership UpdateMember(const proto::ConsumerData& data, ClientEntry client, int32_t fingerprint);
  Membership UpdateMemberWithoutSubscriptions(const proto::ConsumerData& data, ClientEntry client,
                                              int32_t fingerprint);
  // Return whether the client was in the group.
  static bool EraseProducer(Shard& shard, std::string_view group, uint64_t peer_id)
      ORBITMQ_REQUIRES(shard.mutex);
  static bool EraseConsumer(Shard& shard, std::string_view group, uint64_t peer_id)
      ORBITMQ_REQUIRES(shard.mutex);
  static const MemberSubscription* Find(const MemberSubscriptions& subscriptions, std::string_view topic);
  static const NameMap<MemberSubscription>& Subscriptions(ConsumerGroup& group);
  static ConsumerGroupDetails DetailsOf(ConsumerGroup& group);
  static void EraseMember(ConsumerGroup& group, uint64_t peer_id);
  static std::vector<std::string> ClientIdsOf(const ConsumerGroup& group);
  static Member* Join(const proto::ConsumerData& data, ClientEntry client, ConsumerGroup& group);
  bool SetSubscriptions(MemberSubscriptions subscriptions, ConsumerGroup& group, Member& member);
  static bool DetectDuplicateId(ConsumerGroup& group, Member& member);
  MemberSubscriptions ParseSubscriptions(const proto::ConsumerData& data, const ConsumerGroup& group,
                                         const Member& member);

  static constexpr size_t kShards = 16;
  const Clock& clock_;
  SharedLimit& memory_limit_;
  MemoryBudget budget_{SIZE_MAX};  // Only counts; EvictLargestClients enforces the limit.
  mutable std::array<Shard, kShards> shards_;
  std::array<PeerShard, kShards> peers_;
  Requesters requesters_;
  FilterDisagreements disagreements_;
  std::atomic<bool> evicting_{false};  // EvictLargestClients runs on one thread at a time.
};

}  // namespace orbitmq::broker
