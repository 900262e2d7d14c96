// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/client_handler.h"

#include <algorithm>
#include <utility>

#include "broker/config/limits.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/lock_epochs.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "remoting/rpc/replies.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {

using proto::ResponseCode;

namespace {

ClientEntry EntryOf(const net::ServerRequest& request, std::string client_id, const Clock& clock) {
  const proto::CommandView& command = request.command();
  return ClientEntry{.peer = request.peer(),
                     .client_id = std::move(client_id),
                     .language = command.language,
                     .version = command.version,
                     .last_heartbeat = clock.Monotonic(),
                     .last_heartbeat_wall = clock.Wall(),
                     .principal = request.principal(),
                     .grpc = command.Ext(proto::kHasTelemetryKey).has_value(),
                     .reachable = command.Ext(proto::kHasTelemetryKey) != "false",
                     .uses_transactions = command.Ext(proto::kUsesTransactionsKey) != "false"};
}

}  // namespace

ClientHandler::ClientHandler(Dependencies deps)
    : deps_(std::move(deps)),
      disagreements_(
          {deps_.env, deps_.disk,
           store::PathOf(deps_.options.Get()->store_path_root_dir, store::StoreFile::kFilterDisagreements),
           deps_.format_level, deps_.groups, deps_.clients}) {}

void ClientHandler::GroupChanged(const std::string& group, uint64_t unregistered) {
  // First, because the notification makes the members take new queues.
  disagreements_.GroupChanged(group, unregistered);
  notifier_.GroupChanged(group);
}

void ClientHandler::Heartbeat(net::ServerRequest request) {
  const auto data = BodyOrReply<proto::HeartbeatData>(request);
  if (!data) return;
  if (data->client_id.empty() || data->client_id.size() > limits::kClientIdBytesMax) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("clientID must have 1 to ", limits::kClientIdBytesMax, " bytes"));
  }
  if (data->consumer_data_set.size() + data->producer_data_set.size() > limits::kGroupsPerHeartbeatMax) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("a client can be in at most ", limits::kGroupsPerHeartbeatMax,
                             " groups; distribute them over several clients"));
  }
  const ClientEntry client = EntryOf(request, data->client_id, deps_.env.clock());
  bool needs_subscriptions = !data->without_sub;
  for (const proto::ConsumerData& consumer : data->consumer_data_set) {
    if (Status registered = RegisterConsumer(*data, consumer, client);
        registered.code() == StatusCode::kNotFound) {
      needs_subscriptions = true;
    } else if (!registered.ok()) {
      return ReplyError(request, ResponseCode::kSystemError, std::string(registered.text()));
    }
  }
  for (const proto::ProducerData& producer : data->producer_data_set) {
    if (!CheckGroupName(producer.group_name).ok()) continue;
    if (deps_.clients.RegisterProducer(producer.group_name, client) == ClientTable::Membership::kGroupFull) {
      return ReplyError(request, ResponseCode::kSystemError,
                        StrCat("group ", producer.group_name, " has too many producers"));
    }
  }
  EvictClientsIfOverBudget();
  ReplyHeader(request, proto::HeartbeatResponseHeader{.is_support_heart_beat_v2 = true,
                                                      .is_sub_change = needs_subscriptions});
}

// DeadLetterAdmin must know that an offline group reads its retry topic, and a consumer may stop before it
// has found that topic's route.
void ClientHandler::RecordRetrySubscription(const proto::ConsumerData& data, Holder creator) {
  const std::string topic = RetryTopic(data.group_name);
  const OffsetKey key{data.group_name, topic, 0};
  const QueuePosition position = deps_.offsets.Position(key);
  if (position.committed || position.next_pull) return;
  if (std::ranges::count(data.subscription_data_set, topic, &SubscriptionData::topic) > 0)
    deps_.offsets.RecordPull(key, 0, 0, creator);
}

Status ClientHandler::RegisterConsumer(const proto::HeartbeatData& heartbeat, const proto::ConsumerData& data,
                                       const ClientEntry& client) {
  // Like Apache's broker, register the client even if its group is unknown and cannot be created. Its pulls
  // then get SUBSCRIPTION_GROUP_NOT_EXIST.
  if (Status valid = CheckGroupName(data.group_name); !valid.ok()) return valid;
  const Holder creator{client.peer->address(), client.user()};
  if (const auto group = deps_.groups.FindOrCreate(data.group_name, creator);
      group.ok() && (*group)->retry_queue_nums > 0) {
    (void)deps_.topics.CreateWithoutTemplate(RetryTopic(data.group_name), (*group)->retry_queue_nums,
                                             perm::kReadWrite,
                                             data.unit_mode ? topic_flag::kUnitSubscribed : 0, creator);
    RecordRetrySubscription(data, creator);
  }
  const int32_t fingerprint = heartbeat.heartbeat_fingerprint;
  switch (heartbeat.without_sub ? deps_.clients.RegisterWithoutSubscriptions(data, client, fingerprint)
                                : deps_.clients.RegisterConsumer(data, client, fingerprint)) {
    case ClientTable::Membership::kGroupFull:
      return Status(StatusCode::kResourceExhausted,
                    StrCat("group ", data.group_name, " has ", limits::kClientsPerGroupMax,
                           " members, which is the limit"));
    case ClientTable::Membership::kChanged:
      deps_.env.log().Info("consumer group changed", {{"group", data.group_name},
                                                      {"client", client.client_id},
                                                      {"peer", client.peer->remote().ToString()}});
      WarnIfFilterInvalid(data, client);
      GroupChanged(data.group_name);
      // The new subscription may match messages that the old one skipped.
      if (!BugInjected(Bug::kKeepOldFilter))
        deps_.parked_requests.WakeMember(client.peer->id(), data.group_name);
      return {};
    case ClientTable::Membership::kUnchanged:
      return {};
    case ClientTable::Membership::kDuplicateId:
      deps_.env.log().Error(
          "two members of a consumer group have the same client id, so both consume the same queues and "
          "other queues are not consumed; give each a unique instance name",
          {{"group", data.group_name},
           {"client", client.client_id},
           {"peer", client.peer->remote().ToString()}});
      return {};
    case ClientTable::Membership::kUnknownFingerprint:
      return {StatusCode::kNotFound, "the heartbeat's fingerprint matches no known subscriptions"};
  }
  return {};
}

// The heartbeat itself succeeds, because it also carries the client's other subscriptions and groups.
void ClientHandler::WarnIfFilterInvalid(const proto::ConsumerData& data, const ClientEntry& client) const {
  for (const SubscriptionData& requested : data.subscription_data_set) {
    if (IsTagExpression(requested.expression_type)) continue;
    const GroupView view = deps_.clients.View(data.group_name, requested.topic, client.peer->id());
    if (view.subscription == nullptr) continue;
    if (const auto filter = filters_.Resolve(*view.subscription); !filter.ok()) {
      return deps_.env.log().Warn(
          "invalid subscription filter; pulls that use it will be rejected",
          {{"group", data.group_name}, {"client", client.client_id}, {"error", filter.status().text()}});
    }
  }
}

void ClientHandler::EvictClientsIfOverBudget() {
  const ClientTable::Eviction eviction = deps_.clients.EvictLargestClients();
  for (const auto& peer : eviction.peers) {
    deps_.env.log().Warn(
        "client table is full; closing the connection whose groups and subscriptions use the most memory",
        {{"peer", peer->remote().ToString()}, {"option", SpecOf(Limit::kClientMemory).option}});
    peer->Close();
  }
  for (const std::string& group : eviction.changed_groups) GroupChanged(group);
}

void ClientHandler::Unregister(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::UnregisterClientRequestHeader>(request);
  if (!header) return;
  const uint64_t peer = request.peer()->id();
  if (!header->producer_group.empty()) deps_.clients.RemoveProducer(header->producer_group, peer);
  if (!header->consumer_group.empty() && deps_.clients.RemoveConsumer(header->consumer_group, peer)) {
    GroupChanged(header->consumer_group, peer);
  }
  ReplyOk(request);
}

void ClientHandler::PeerClosed(const net::Peer& peer) {
  for (const std::string& group : deps_.clients.RemovePeer(peer.id())) GroupChanged(group);
}

void ClientHandler::Sweep() {
  const Millis timeout = deps_.options.Get()->channel_expired_timeout;
  for (const std::string& group : deps_.clients.RemoveExpired(timeout)) {
    deps_.env.log().Info("removed a client after a heartbeat timeout", {{"group", group}});
    GroupChanged(group);
  }
  disagreements_.Sweep();
  deps_.locks.Sweep();
}

void ClientHandler::ListMembers(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetConsumerListByGroupRequestHeader>(request);
  if (!header) return;
  Bytes body = deps_.clients.EncodedClientIds(header->consumer_group);
  if (body.empty()) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("no consumer for this group, ", header->consumer_group));
  }
  request.Reply({.code = ResponseCode::kSuccess, .remark = {}, .ext = {}, .body = {std::move(body)}});
}

void ClientHandler::LockQueues(net::ServerRequest request) {
  const auto body = BodyOrReply<proto::LockBatchRequestBody>(request);
  if (!body) return;
  proto::LockBatchResponseBody reply;
  reply.lock_ok_mq_set =
      deps_.locks.Lock(body->consumer_group, body->client_id, body->mq_set, request.holder());
  request.Reply({.code = ResponseCode::kSuccess,
                 .remark = {},
                 .ext = LockEpochs(body->consumer_group, reply.lock_ok_mq_set),
                 .body = {Bytes(proto::EncodeBody(reply))}});
}

proto::ExtFields ClientHandler::LockEpochs(std::string_view group,
                                           const std::set<MessageQueue>& granted) const {
  proto::ExtFields fields;
  const auto options = deps_.options.Get();
  const auto [master_since_ms, inherited_ms] = deps_.promotion_times();
  // In these modes another replica may grant locks without this broker's knowledge.
  if (options->enable_controller_mode || options->enable_slave_acting_master || master_since_ms == 0)
    return fields;
  const RunIds& runs = deps_.locks.run_ids();
  fields.Set(proto::kLockEpochKey, StrCat(runs.current, "-", master_since_ms));
  if (inherited_ms != 0 && !runs.previous.empty() && deps_.locks.HeldByFirstHolders(group, granted)) {
    fields.Set(proto::kPreviousLockEpochKey, StrCat(runs.previous, "-", inherited_ms));
  }
  return fields;
}

void ClientHandler::UnlockQueues(net::ServerRequest request) {
  const auto body = BodyOrReply<proto::UnlockBatchRequestBody>(request);
  if (!body) return;
  deps_.locks.Unlock(body->consumer_group, body->client_id, body->mq_set, request.holder());
  ReplyOk(request);
}

void ClientHandler::CheckClientConfig(net::ServerRequest request) {
  const auto body = BodyOrReply<proto::CheckClientRequestBody>(request);
  if (!body) return;
  const SubscriptionData& subscription = body->subscription_data;
  if (IsTagExpression(subscription.expression_type)) return ReplyOk(request);
  const auto filter =
      filters_.Resolve(subscription.topic, subscription.sub_string, subscription.expression_type);
  if (filter.ok()) return ReplyOk(request);
  ReplyError(request, filter.status().wire_code(), std::string(filter.status().text()));
}

}  // namespace orbitmq::broker
