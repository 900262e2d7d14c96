// SPDX-License-Identifier: Apache-2.0
#include "client/group/group_diagnostics.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/filter/filter_key.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/admin_stub.h"

namespace orbitmq::client {
namespace {

constexpr Duration kDiagnosticsInterval = std::chrono::seconds(10);
// Every member fetches the full member list, so the interval grows with the group to keep the load on the
// broker from growing quadratically.
constexpr Duration kDiagnosticsIntervalPerMember = std::chrono::milliseconds(100);
// A broker removes a silently broken connection within this time.
constexpr Duration kDeadConnectionMax = std::chrono::seconds(130);

}  // namespace

void GroupDiagnostics::Check(std::weak_ptr<GroupDiagnostics> self, const Endpoint& broker,
                             const Subscriptions& local) {
  if (instance_.closed() || (duplicate_id_logged_ && mismatch_logged_) || instance_.Now() < next_check_)
    return;
  next_check_ = instance_.Now() + kDiagnosticsInterval;
  self_ = std::move(self);
  instance_.admin().GetConsumers(
      broker, group_, instance_.options().request_timeout,
      [weak = self_, broker, local](const Result<proto::ConsumerConnection>& members) {
        const auto locked = weak.lock();
        if (!locked) return;
        if (members.ok()) return locked->OnMembers(broker, local, *members);
        // The broker has not received the first heartbeat yet, so do not delay the next check.
        if (members.status().wire_code() == proto::ResponseCode::kConsumerNotOnline) locked->next_check_ = {};
      });
}

void GroupDiagnostics::OnMembers(const Endpoint& broker, const Subscriptions& local,
                                 const proto::ConsumerConnection& members) {
  const auto count = static_cast<int64_t>(members.connection_set.size());
  next_check_ = std::max(next_check_, instance_.Now() + count * kDiagnosticsIntervalPerMember);
  if (!duplicate_id_logged_) DetectDuplicateId(broker, members);
  // Likewise if the broker does not list this client yet: a duplicate client id is detected by comparison
  // with an earlier report that listed only this client.
  if (same_id_connections_.empty()) next_check_ = {};
  std::set<std::string> others;
  for (const proto::Connection& member : members.connection_set) {
    if (member.client_id != instance_.client_id()) others.insert(member.client_id);
  }
  if (!mismatch_logged_ && !others.empty()) QueryMember(broker, local, others);
}

// A second connection with this client id may be a dead one, left by this client or a predecessor. It belongs
// to another process if it appears while this client's connection stays open, or if it outlives
// kDeadConnectionMax.
void GroupDiagnostics::DetectDuplicateId(const Endpoint& broker, const proto::ConsumerConnection& members) {
  std::set<std::string> connections;
  for (const proto::Connection& member : members.connection_set) {
    if (member.client_id == instance_.client_id()) connections.insert(member.client_addr);
  }
  const bool comparable = reported_by_ == broker &&
                          closed_connection_count_ == instance_.closed_connection_count() &&
                          !same_id_connections_.empty();
  const bool appeared = comparable && !std::ranges::includes(same_id_connections_, connections);
  if (connections.size() < 2 || !comparable) duplicated_since_ = kNever;
  if (connections.size() >= 2 && duplicated_since_ == kNever) duplicated_since_ = instance_.Now();
  const bool persists = connections.size() >= 2 && instance_.Now() - duplicated_since_ > kDeadConnectionMax;
  same_id_connections_ = std::move(connections);
  reported_by_ = broker;
  closed_connection_count_ = instance_.closed_connection_count();
  if (!appeared && !persists) return;
  duplicate_id_logged_ = true;
  log_.Warn(
      "another process in this consumer group has the same client id, so messages may be duplicated or never "
      "delivered; give each process a unique ClientOptions::instance_name, or use the default",
      {{"group", group_},
       {"client_id", instance_.client_id()},
       {"connections",
        Join(std::vector<std::string>(same_id_connections_.begin(), same_id_connections_.end()), ", ")}});
}

void GroupDiagnostics::QueryMember(const Endpoint& broker, const Subscriptions& local,
                                   const std::set<std::string>& others) {
  // Query the members round robin. A member that differed is queried again first, because the whole group may
  // be in the middle of changing its subscriptions.
  auto next = others.find(mismatched_member_);
  if (next == others.end()) next = others.upper_bound(last_queried_member_);
  if (next == others.end()) next = others.begin();
  last_queried_member_ = *next;
  proto::GetConsumerRunningInfoRequestHeader header;
  header.consumer_group = group_;
  header.client_id = *next;
  instance_.admin().GetRunningInfo(
      broker, header, instance_.options().request_timeout,
      [weak = self_, member = *next, local](const Result<proto::ConsumerRunningInfo>& info) {
        const auto self = weak.lock();
        if (self && info.ok()) self->CompareSubscriptions(member, local, info->subscription_set);
      });
}

void GroupDiagnostics::CompareSubscriptions(const std::string& member, const Subscriptions& local,
                                            const std::vector<SubscriptionData>& remote) {
  std::vector<std::string> differences;
  std::set<std::string> shared;
  for (const SubscriptionData& other : remote) {
    if (IsRetryTopic(other.topic)) continue;
    const auto own = local.find(other.topic);
    if (own != local.end()) shared.insert(other.topic);
    if (own != local.end() && FilterKey(own->second) == FilterKey(other)) continue;
    differences.push_back(StrCat(other.topic,
                                 " (here: ", own == local.end() ? "not subscribed" : own->second.sub_string,
                                 ", there: ", other.sub_string, ")"));
  }
  for (const auto& [topic, own] : local) {
    if (shared.contains(topic)) continue;
    differences.push_back(StrCat(topic, " (here: ", own.sub_string, ", there: not subscribed)"));
  }
  if (differences.empty()) {
    if (mismatched_member_ == member) mismatched_member_.clear();
    return;
  }
  if (mismatched_member_ != member) {
    mismatched_member_ = member;
    return;
  }
  mismatch_logged_ = true;
  log_.Warn(
      "members of this consumer group have different subscriptions, so queues stall, or on Apache's brokers "
      "skip messages; use the same topics and tags in every member, or use separate groups",
      {{"group", group_}, {"other_member", member}, {"differences", Join(differences, "; ")}});
}

}  // namespace orbitmq::client
