// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/client_table.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/config/limits.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"

namespace orbitmq::broker {
namespace {

// After a client reconnects, heartbeats on its old connection stop within this time.
constexpr Duration kDuplicateIdGracePeriod = std::chrono::seconds(5);

// Memory per client and group, excluding the client id and subscriptions.
constexpr size_t kMembershipBytes = 800;

}  // namespace

void ClientTable::IndexMembership(uint64_t peer_id, const std::string& group) {
  PeerShard& shard = ShardOf(peer_id);
  MutexLock lock(shard.mutex);
  shard.groups[peer_id].insert(group);
}

void ClientTable::UnindexMembership(uint64_t peer_id, std::string_view group) {
  PeerShard& shard = ShardOf(peer_id);
  MutexLock lock(shard.mutex);
  const auto groups = shard.groups.find(peer_id);
  if (groups == shard.groups.end()) return;
  groups->second.erase(std::string(group));
  if (groups->second.empty()) shard.groups.erase(groups);
}

ClientTable::Membership ClientTable::RegisterProducer(const std::string& group, ClientEntry client) {
  const uint64_t id = client.peer->id();
  requesters_.Register(client);
  {
    Shard& shard = ShardOf(group);
    MutexLock lock(shard.mutex);
    ProducerGroup& members = shard.producers[group];
    if (const auto existing = members.find(id); existing != members.end()) {
      existing->second.client = std::move(client);
      return Membership::kUnchanged;
    }
    if (members.size() >= limits::kClientsPerGroupMax) return Membership::kGroupFull;
    auto reservation = budget_.ForceTake(kMembershipBytes + client.client_id.size());
    members.emplace(id, Producer{std::move(client), std::move(reservation)});
  }
  IndexMembership(id, group);
  return Membership::kChanged;
}

const ClientTable::MemberSubscription* ClientTable::Find(const MemberSubscriptions& subscriptions,
                                                         std::string_view topic) {
  const auto found = std::lower_bound(subscriptions.begin(), subscriptions.end(), topic,
                                      [](const MemberSubscription& announced, std::string_view name) {
                                        return announced.entry->data.topic < name;
                                      });
  return found != subscriptions.end() && found->entry->data.topic == topic ? &*found : nullptr;
}

// Parses the subscriptions of a heartbeat, reusing the member's or the group's entry if it is identical. This
// keeps large groups cheap and allows subscriptions to be compared by pointer.
ClientTable::MemberSubscriptions ClientTable::ParseSubscriptions(const proto::ConsumerData& data,
                                                                 const ConsumerGroup& group,
                                                                 const Member& member) {
  MemberSubscriptions announced;
  for (const SubscriptionData& requested : data.subscription_data_set) {
    const MemberSubscription* before = Find(member.subscriptions, requested.topic);
    const auto group_entry = group.subscriptions.find(requested.topic);
    SubscriptionRef entry;
    if (before != nullptr && SameSubscription(before->entry->data, requested)) {
      entry = before->entry;
    } else if (group_entry != group.subscriptions.end() &&
               SameSubscription(group_entry->second.entry->data, requested)) {
      entry = group_entry->second.entry;
    } else {
      entry = NewSubscriptionEntry(requested, budget_);
    }
    announced.push_back({std::move(entry), requested.sub_version});
  }
  const auto topic = [](const MemberSubscription& subscription) -> std::string_view {
    return subscription.entry->data.topic;
  };
  std::ranges::stable_sort(announced, {}, topic);
  const auto same = [topic](const auto& one, const auto& other) { return topic(one) == topic(other); };
  announced.erase(std::unique(announced.begin(), announced.end(), same), announced.end());
  return announced;
}

// Stores the member's subscriptions. Returns whether they changed.
bool ClientTable::SetSubscriptions(MemberSubscriptions subscriptions, ConsumerGroup& group, Member& member) {
  const bool changed = !std::ranges::equal(subscriptions, member.subscriptions, {},
                                           &MemberSubscription::entry, &MemberSubscription::entry);
  member.subscriptions = std::move(subscriptions);
  const size_t bytes = kMembershipBytes + 3 * member.client.client_id.size() +
                       member.subscriptions.size() * sizeof(MemberSubscription);
  if (member.reservation.bytes() != bytes) member.reservation = budget_.ForceTake(bytes);
  if (!changed && member.last_change != 0) return false;
  member.last_change = ++group.change_count;
  group.up_to_date = false;
  return changed;
}

const NameMap<ClientTable::MemberSubscription>& ClientTable::Subscriptions(ConsumerGroup& group) {
  if (std::exchange(group.up_to_date, true)) return group.subscriptions;
  std::vector<const Member*> members;
  for (const auto& [id, member] : group.members) members.push_back(&member);
  std::ranges::sort(members, {}, &Member::last_change);
  group.subscriptions.clear();
  for (const Member* member : members) {
    for (const MemberSubscription& announced : member->subscriptions) {
      group.subscriptions.insert_or_assign(announced.entry->data.topic, announced);
    }
  }
  return group.subscriptions;
}

// Adds or updates the member, but not its subscriptions. Returns null if the group is full.
ClientTable::Member* ClientTable::Join(const proto::ConsumerData& data, ClientEntry client,
                                       ConsumerGroup& group) {
  const uint64_t id = client.peer->id();
  if (!group.members.contains(id) && group.members.size() >= limits::kClientsPerGroupMax) return nullptr;
  group.from_where = data.consume_from_where;
  group.consume_type = data.consume_type;
  group.message_model = data.message_model;
  const auto [existing, joined] = group.members.try_emplace(id);
  Member& member = existing->second;
  if (joined) {
    member.joined_at = client.last_heartbeat;
    Member* newest = nullptr;
    for (auto same = group.client_ids.lower_bound({client.client_id, 0});
         same != group.client_ids.end() && same->first == client.client_id; ++same) {
      const uint64_t other_id = same->second;
      Member& other = group.members.at(other_id);
      if (newest != nullptr && other.joined_at <= newest->joined_at) continue;
      newest = &other;
      member.same_id_peer = other_id;
    }
    if (newest != nullptr) newest->same_id_peer = id;
  }
  if (joined || member.client.client_id != client.client_id) {
    group.client_ids.erase({member.client.client_id, id});
    group.client_ids.emplace(client.client_id, id);
    group.encoded_client_ids = {};
  }
  member.client = std::move(client);
  return &member;
}

void ClientTable::EraseMember(ConsumerGroup& group, uint64_t peer_id) {
  const auto member = group.members.extract(peer_id);
  group.client_ids.erase({member.mapped().client.client_id, peer_id});
  group.encoded_client_ids = {};
  group.up_to_date = false;
}

// Called for each heartbeat. Returns true once, when a heartbeat on the older connection proves that two
// members with the same client id are separate clients rather than one client that reconnected.
bool ClientTable::DetectDuplicateId(ConsumerGroup& group, Member& member) {
  if (member.same_id_peer == 0 || member.duplicate_id || member.client.grpc) return false;
  const auto other = group.members.find(member.same_id_peer);
  if (other == group.members.end()) {
    member.same_id_peer = 0;
    return false;
  }
  if (member.client.last_heartbeat - other->second.joined_at < kDuplicateIdGracePeriod ||
      other->second.joined_at < member.joined_at) {
    return false;
  }
  member.duplicate_id = other->second.duplicate_id = true;
  return true;
}

std::vector<ClientTable::DuplicateId> ClientTable::FindDuplicateIds() const {
  std::vector<DuplicateId> all;
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    for (const auto& [name, group] : shard.consumers) {
      for (const auto& [id, member] : group.members) {
        const auto other = group.members.find(member.same_id_peer);
        // Report each pair once.
        if (!member.duplicate_id || other == group.members.end() || other->first < id) continue;
        all.push_back({name, member.client.client_id, member.client.peer->remote(),
                       other->second.client.peer->remote()});
      }
    }
  }
  return all;
}

ClientTable::Membership ClientTable::RegisterConsumer(const proto::ConsumerData& data, ClientEntry client,
                                                      int32_t fingerprint) {
  const uint64_t id = client.peer->id();
  const Membership membership = UpdateMember(data, std::move(client), fingerprint);
  if (membership == Membership::kChanged) IndexMembership(id, data.group_name);
  return membership;
}

ClientTable::Membership ClientTable::UpdateMember(const proto::ConsumerData& data, ClientEntry client,
                                                  int32_t fingerprint) {
  Shard& shard = ShardOf(data.group_name);
  MutexLock lock(shard.mutex);
  ConsumerGroup& group = shard.consumers[data.group_name];
  Member* member = Join(data, std::move(client), group);
  if (member == nullptr) return Membership::kGroupFull;
  const bool joined = member->last_change == 0;
  const bool changed = SetSubscriptions(ParseSubscriptions(data, group, *member), group, *member);
  member->fingerprint = group.last_fingerprint = fingerprint;
  group.last_announced = member->subscriptions;
  if (joined || changed) return Membership::kChanged;
  return DetectDuplicateId(group, *member) ? Membership::kDuplicateId : Membership::kUnchanged;
}

ClientTable::Membership ClientTable::RegisterWithoutSubscriptions(const proto::ConsumerData& data,
                                                                  ClientEntry client, int32_t fingerprint) {
  const uint64_t id = client.peer->id();
  const Membership membership = UpdateMemberWithoutSubscriptions(data, std::move(client), fingerprint);
  if (membership == Membership::kChanged) IndexMembership(id, data.group_name);
  return membership;
}

ClientTable::Membership ClientTable::UpdateMemberWithoutSubscriptions(const proto::ConsumerData& data,
                                                                      ClientEntry client,
                                                                      int32_t fingerprint) {
  Shard& shard = ShardOf(data.group_name);
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(data.group_name);
  if (found == shard.consumers.end()) return Membership::kUnknownFingerprint;
  ConsumerGroup& group = found->second;
  const auto existing = group.members.find(client.peer->id());
  const bool same = existing != group.members.end() && existing->second.fingerprint == fingerprint;
  // SQL92 pulls are served only if the client's own subscription version is known.
  const auto is_tag_filter = [](const MemberSubscription& subscription) {
    return IsTagExpression(subscription.entry->data.expression_type);
  };
  if (!same &&
      (group.last_fingerprint != fingerprint || !std::ranges::all_of(group.last_announced, is_tag_filter))) {
    if (existing != group.members.end()) Join(data, std::move(client), group);
    return Membership::kUnknownFingerprint;
  }
  Member* member = Join(data, std::move(client), group);
  if (member == nullptr) return Membership::kGroupFull;
  if (same) return DetectDuplicateId(group, *member) ? Membership::kDuplicateId : Membership::kUnchanged;
  const bool joined = member->last_change == 0;
  // The subscriptions match, but this client's versions are unknown.
  MemberSubscriptions announced = group.last_announced;
  for (MemberSubscription& subscription : announced) subscription.version = 0;
  const bool changed = SetSubscriptions(std::move(announced), group, *member);
  member->fingerprint = fingerprint;
  return joined || changed ? Membership::kChanged : Membership::kUnchanged;
}

bool ClientTable::EraseProducer(Shard& shard, std::string_view group, uint64_t peer_id) {
  const auto found = shard.producers.find(group);
  if (found == shard.producers.end() || found->second.erase(peer_id) == 0) return false;
  if (found->second.empty()) shard.producers.erase(found);
  return true;
}

bool ClientTable::EraseConsumer(Shard& shard, std::string_view group, uint64_t peer_id) {
  const auto found = shard.consumers.find(group);
  if (found == shard.consumers.end() || !found->second.members.contains(peer_id)) return false;
  EraseMember(found->second, peer_id);
  if (found->second.members.empty()) shard.consumers.erase(found);
  return true;
}

bool ClientTable::RemoveProducer(std::string_view group, uint64_t peer_id) {
  {
    Shard& shard = ShardOf(group);
    MutexLock lock(shard.mutex);
    if (!EraseProducer(shard, group, peer_id)) return false;
    const auto consumers = shard.consumers.find(group);
    if (consumers != shard.consumers.end() && consumers->second.members.contains(peer_id)) return true;
  }
  UnindexMembership(peer_id, group);
  return true;
}

bool ClientTable::RemoveConsumer(std::string_view group, uint64_t peer_id) {
  {
    Shard& shard = ShardOf(group);
    MutexLock lock(shard.mutex);
    if (!EraseConsumer(shard, group, peer_id)) return false;
    const auto producers = shard.producers.find(group);
    if (producers != shard.producers.end() && producers->second.contains(peer_id)) return true;
  }
  UnindexMembership(peer_id, group);
  return true;
}

std::vector<std::string> ClientTable::RemovePeer(uint64_t peer_id) {
  requesters_.Remove(peer_id);
  std::set<std::string> groups;
  {
    PeerShard& shard = ShardOf(peer_id);
    MutexLock lock(shard.mutex);
    const auto found = shard.groups.find(peer_id);
    if (found == shard.groups.end()) return {};
    groups = std::move(found->second);
    shard.groups.erase(found);
  }
  std::vector<std::string> changed;
  for (const std::string& group : groups) {
    Shard& shard = ShardOf(group);
    MutexLock lock(shard.mutex);
    EraseProducer(shard, group, peer_id);
    if (EraseConsumer(shard, group, peer_id)) changed.push_back(group);
  }
  return changed;
}

std::vector<std::string> ClientTable::RemoveExpired(Duration timeout) {
  const MonoTime now = clock_.Monotonic();
  std::vector<std::shared_ptr<net::Peer>> expired;
  const auto expire = [now, timeout, &expired](const auto& member) {
    const ClientEntry& client = member.second.client;
    if (now - client.last_heartbeat <= timeout) return false;
    expired.push_back(client.peer);
    return true;
  };
  std::vector<std::string> changed;
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    for (auto group = shard.consumers.begin(); group != shard.consumers.end();) {
      std::vector<uint64_t> expired_members;
      for (const auto& member : group->second.members) {
        if (expire(member)) expired_members.push_back(member.first);
      }
      for (const uint64_t id : expired_members) EraseMember(group->second, id);
      if (!expired_members.empty()) changed.push_back(group->first);
      group = group->second.members.empty() ? shard.consumers.erase(group) : std::next(group);
    }
    for (auto group = shard.producers.begin(); group != shard.producers.end();) {
      std::erase_if(group->second, expire);
      group = group->second.empty() ? shard.producers.erase(group) : std::next(group);
    }
  }
  std::sort(changed.begin(), changed.end());
  for (const auto& peer : expired) peer->Close();
  return changed;
}

std::vector<ClientTable::PeerUsage> ClientTable::UsageByPeer() const {
  std::map<uint64_t, PeerUsage> usages;
  const auto add = [&usages](const ClientEntry& client, size_t bytes) {
    PeerUsage& usage = usages[client.peer->id()];
    usage.peer = client.peer;
    if (client.principal != nullptr) usage.user = client.principal->user();
    usage.bytes += bytes;
  };
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    for (const auto& [name, group] : shard.consumers) {
      for (const auto& [id, member] : group.members) {
        size_t bytes = member.reservation.bytes();
        for (const MemberSubscription& announced : member.subscriptions) {
          bytes += announced.entry->reservation.bytes() / static_cast<size_t>(announced.entry.use_count());
        }
        add(member.client, bytes);
      }
    }
    for (const auto& [name, group] : shard.producers) {
      for (const auto& [id, producer] : group) add(producer.client, producer.reservation.bytes());
    }
  }
  std::vector<PeerUsage> sorted;
  for (auto& [id, usage] : usages) sorted.push_back(std::move(usage));
  std::ranges::stable_sort(sorted, std::greater<>(), &PeerUsage::bytes);
  SortByUsersRemainder(sorted);
  return sorted;
}

LimitUsage ClientTable::MemoryByPeer() const {
  LimitUsage usage;
  for (const PeerUsage& peer : UsageByPeer()) usage[peer.peer->address()] += static_cast<int64_t>(peer.bytes);
  return usage;
}

LimitUsage ClientTable::MemoryByUser() const {
  LimitUsage usage;
  for (const PeerUsage& peer : UsageByPeer()) usage[peer.user] += static_cast<int64_t>(peer.bytes);
  usage.erase("");
  return usage;
}

ClientTable::Eviction ClientTable::EvictLargestClients() {
  Eviction eviction;
  // Free an eighth of the budget so that eviction does not run on every heartbeat.
  const int64_t capacity = memory_limit_.capacity();
  const int64_t target_bytes = capacity - capacity / 8;
  if (memory_bytes() <= capacity || evicting_.exchange(true)) return eviction;
  std::set<std::string> changed;
  for (PeerUsage& largest : UsageByPeer()) {
    if (memory_bytes() <= target_bytes) break;
    memory_limit_.CountRejection();
    for (const std::string& name : RemovePeer(largest.peer->id())) {
      changed.insert(name);
      ReleaseUnusedSubscriptions(name);
    }
    eviction.peers.push_back(std::move(largest.peer));
  }
  evicting_.store(false);
  eviction.changed_groups.assign(changed.begin(), changed.end());
  return eviction;
}

// Frees subscriptions that no remaining member uses.
void ClientTable::ReleaseUnusedSubscriptions(std::string_view name) {
  Shard& shard = ShardOf(name);
  MutexLock lock(shard.mutex);
  const auto group = shard.consumers.find(name);
  if (group == shard.consumers.end()) return;
  group->second.last_announced.clear();
  group->second.last_fingerprint = 0;
  Subscriptions(group->second);
}

GroupView ClientTable::View(std::string_view group, std::string_view topic, uint64_t peer_id) const {
  Shard& shard = ShardOf(group);
  GroupView view;
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  if (found == shard.consumers.end()) return view;
  view.online = true;
  view.message_model = found->second.message_model;
  const auto fill_view = [&view](const MemberSubscription& subscription, bool own) {
    view.subscription = subscription.entry;
    view.sub_version = subscription.version;
    view.from_requester = own;
  };
  const auto caller = found->second.members.find(peer_id);
  view.has_requester = caller != found->second.members.end();
  const MemberSubscription* own = view.has_requester ? Find(caller->second.subscriptions, topic) : nullptr;
  if (own != nullptr) {
    fill_view(*own, true);
    return view;
  }
  const auto& all = Subscriptions(found->second);
  if (const auto any = all.find(topic); any != all.end()) fill_view(any->second, false);
  return view;
}

std::vector<std::string> ClientTable::ClientIdsOf(const ConsumerGroup& group) {
  std::vector<std::string> ids;
  for (const auto& [id, peer] : group.client_ids) {
    if (ids.empty() || ids.back() != id) ids.push_back(id);
  }
  return ids;
}

std::vector<std::string> ClientTable::ClientIds(std::string_view group) const {
  const Shard& shard = ShardOf(group);
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  return found == shard.consumers.end() ? std::vector<std::string>() : ClientIdsOf(found->second);
}

Bytes ClientTable::EncodedClientIds(std::string_view group) const {
  Shard& shard = ShardOf(group);
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  if (found == shard.consumers.end()) return {};
  Bytes& encoded = found->second.encoded_client_ids;
  if (encoded.empty())
    encoded = Bytes(proto::EncodeBody(proto::GetConsumerListByGroupResponseBody{ClientIdsOf(found->second)}));
  return encoded;
}

bool ClientTable::CommitsToBroker(std::string_view group) const {
  const Shard& shard = ShardOf(group);
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  return found != shard.consumers.end() && found->second.message_model == proto::MessageModel::kClustering &&
         found->second.consume_type == proto::ConsumeType::kConsumePassively;
}

std::vector<std::shared_ptr<net::Peer>> ClientTable::RebalancingMembers(std::string_view group) const {
  const Shard& shard = ShardOf(group);
  std::vector<std::shared_ptr<net::Peer>> members;
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  if (found == shard.consumers.end() || found->second.message_model == proto::MessageModel::kBroadcasting)
    return members;
  for (const auto& [id, member] : found->second.members) members.push_back(member.client.peer);
  return members;
}

std::optional<ClientEntry> ClientTable::FindMember(std::string_view group, std::string_view client_id,
                                                   std::optional<std::string_view> user) const {
  const Shard& shard = ShardOf(group);
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  if (found == shard.consumers.end()) return std::nullopt;
  std::optional<ClientEntry> unreachable;
  for (const auto& [id, member] : found->second.members) {
    if (member.client.client_id != client_id || (user && member.client.user() != *user)) continue;
    if (member.client.reachable) return member.client;
    unreachable = member.client;
  }
  return unreachable;
}

ConsumerGroupDetails ClientTable::DetailsOf(ConsumerGroup& group) {
  ConsumerGroupDetails details;
  details.from_where = group.from_where;
  details.consume_type = group.consume_type;
  details.message_model = group.message_model;
  for (const auto& [id, member] : group.members) details.members.push_back(member.client);
  for (const auto& [topic, announced] : Subscriptions(group)) {
    details.subscriptions.emplace(topic, announced.entry->data).first->second.sub_version = announced.version;
  }
  return details;
}

std::optional<ConsumerGroupDetails> ClientTable::Details(std::string_view group) const {
  Shard& shard = ShardOf(group);
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  if (found == shard.consumers.end()) return std::nullopt;
  return DetailsOf(found->second);
}

std::map<std::string, ConsumerGroupDetails> ClientTable::AllConsumers() const {
  std::map<std::string, ConsumerGroupDetails> all;
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    for (auto& [name, group] : shard.consumers) all.emplace(name, DetailsOf(group));
  }
  return all;
}

std::vector<ClientTable::Subscriber> ClientTable::Subscribers(std::string_view group) const {
  const Shard& shard = ShardOf(group);
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  if (found == shard.consumers.end() || found->second.message_model == proto::MessageModel::kBroadcasting)
    return {};
  const auto& members = found->second.members;
  const auto same = [](auto& a, auto& b) { return SameSubscription(a.entry->data, b.entry->data); };
  const bool uniform = std::ranges::all_of(members, [&](const auto& member) {
    return std::ranges::equal(member.second.subscriptions, members.begin()->second.subscriptions, same);
  });
  std::vector<Subscriber> all;
  for (const auto& [peer, member] : members) {
    for (const MemberSubscription& announced : member.subscriptions)
      all.push_back({member.client.client_id, peer, member.last_change, announced.entry});
    if (uniform) break;
  }
  return all;
}

std::vector<ClientEntry> ClientTable::Producers(std::string_view group) const {
  const Shard& shard = ShardOf(group);
  std::vector<ClientEntry> out;
  MutexLock lock(shard.mutex);
  const auto found = shard.producers.find(group);
  if (found == shard.producers.end()) return out;
  for (const auto& [id, producer] : found->second) out.push_back(producer.client);
  return out;
}

std::map<std::string, std::vector<ClientEntry>> ClientTable::AllProducers() const {
  std::map<std::string, std::vector<ClientEntry>> all;
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    for (const auto& [group, members] : shard.producers) {
      for (const auto& [id, producer] : members) all[group].push_back(producer.client);
    }
  }
  return all;
}

std::set<std::string> ClientTable::GroupsOfTopic(std::string_view topic) const {
  std::set<std::string> groups;
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    for (auto& [name, group] : shard.consumers) {
      const auto& subscriptions = Subscriptions(group);
      if (subscriptions.find(topic) != subscriptions.end()) groups.insert(name);
    }
  }
  return groups;
}

std::set<std::string> ClientTable::TopicsOfGroup(std::string_view group) const {
  Shard& shard = ShardOf(group);
  std::set<std::string> topics;
  MutexLock lock(shard.mutex);
  const auto found = shard.consumers.find(group);
  if (found == shard.consumers.end()) return topics;
  for (const auto& [topic, announced] : Subscriptions(found->second)) topics.insert(topic);
  return topics;
}

}  // namespace orbitmq::broker
