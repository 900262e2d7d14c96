// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/lite_calls.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "broker/grpc/grpc_errors.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker::grpc {
namespace {

// How long a call waits for a master whose response does not decide its result.
constexpr Duration kOtherMastersTimeout = std::chrono::milliseconds(500);

std::optional<proto::LiteOffsetOption> LiteOffsetOptionOf(const pb::OffsetOption& option) {
  using Option = proto::LiteOffsetOption;
  if (option.policy) return Option{std::string(Option::kPolicy), static_cast<int64_t>(*option.policy)};
  if (option.offset) return Option{std::string(Option::kOffset), *option.offset};
  if (option.tail_n) return Option{std::string(Option::kTailN), *option.tail_n};
  if (option.timestamp) return Option{std::string(Option::kTimestamp), *option.timestamp};
  return std::nullopt;
}

// The Python client adds one name per call, but version 5.1.2 sends each of its characters as a name.
bool IsSplitName(const ClientDescription& client, const std::vector<std::string>& names) {
  return proto::LanguageFromName(client.language) == proto::Language::kPython && names.size() > 1 &&
         std::ranges::all_of(names, [](const std::string& name) { return name.size() == 1; });
}

Result<proto::LiteSubscriptionChange> LiteChangeOf(ClientSession& session,
                                                   pb::SyncLiteSubscriptionRequest request) {
  namespace action = proto::lite_action;
  constexpr std::string_view kActions[] = {action::kPartialAdd, action::kPartialRemove, action::kCompleteAdd,
                                           action::kCompleteRemove};
  const auto index = static_cast<size_t>(request.action);
  if (index >= std::size(kActions)) return GrpcError(pb::Code::kBadRequest, "unknown subscription action");
  const ClientDescription& client = session.telemetry().client();
  proto::LiteSubscriptionChange change{.action = std::string(kActions[index]),
                                       .client_id = client.id,
                                       .group = std::move(request.group.name),
                                       .topic = std::move(request.topic.name)};
  if (change.action == action::kPartialAdd) {
    if (IsSplitName(client, request.lite_topic_set))
      request.lite_topic_set = {Join(request.lite_topic_set, "")};
    if (request.offset_option) change.offset_option = LiteOffsetOptionOf(*request.offset_option);
    change.version = session.context().env.clock().WallMillis();
  }
  for (std::string& name : request.lite_topic_set) {
    if (Status valid = CheckLiteTopic(name); !valid.ok()) return valid;
    change.lite_topic_set.insert(std::move(name));
  }
  return change;
}

proto::Command LiteRequestOf(const proto::LiteSubscriptionChange& change) {
  return net::BareRequest(proto::RequestCode::kLiteSubscriptionCtl,
                          proto::EncodeBody(proto::LiteSubscriptionChanges{{change}}));
}

// The replica groups that must accept the change. A later complete set would not make up for an eviction or a
// start offset that the master of a lite topic has missed.
Result<std::set<std::string>> DecidingGroups(const TopicLayout& layout,
                                             const proto::LiteSubscriptionChange& change) {
  std::set<std::string> groups;
  if (change.action == proto::lite_action::kPartialAdd ||
      change.action == proto::lite_action::kPartialRemove) {
    for (const std::string& name : change.lite_topic_set) {
      const Result<TopicQueue> queue = QueueOfMessageGroup(layout, name);
      if (!queue.ok()) return queue.status();
      if (queue->master != nullptr) groups.insert(queue->master->name);
    }
  }
  if (!groups.empty()) return groups;
  for (const TopicMaster& master : layout.masters) groups.insert(master.name);
  if (!groups.empty()) return groups;
  return GrpcError(pb::Code::kHaNotAvailable, "topic ", change.topic, " has no master now; retry later");
}

// One change on its way to the masters.
struct LiteSync {
  const proto::LiteSubscriptionChange& change;
  proto::Command request;
  Duration timeout;
  std::string client_namespace;
};

Async<Done> SyncWith(ClientSession& session, TopicMaster master, const LiteSync& sync) {
  auto admit = AdmitNamespace(session, {sync.change.topic, sync.client_namespace, master});
  if (const Result<Done> admitted = co_await admit; !admitted.ok()) co_return admitted.status();
  auto call = session.Call(sync.change.topic, master, sync.request, sync.timeout);
  const Result<proto::Command> reply = co_await call;
  if (reply.status().wire_code() != proto::ResponseCode::kInvalidParameter)
    co_return ToResult(reply.status());
  // The broker has one code for several mistakes that clients tell apart.
  auto lookup = session.cluster().FindGroup(master, sync.change.group);
  const Result<GroupRef> group = co_await lookup;
  const Status bound =
      group.ok() ? CheckLiteBinding(sync.change.group, **group, sync.change.topic) : Status();
  co_return bound.ok() ? reply.status() : bound;
}

}  // namespace

Status CheckLiteBinding(std::string_view group, const proto::SubscriptionGroupConfig& config,
                        std::string_view topic) {
  const auto lite = proto::LiteSettingsOf(config);
  if (!lite) {
    return GrpcError(pb::Code::kIllegalConsumerGroup, "group ", group,
                     " is not a lite group; set its attribute +lite.bind.topic=", topic,
                     " on all masters with mqadmin updateSubGroup");
  }
  if (lite->parent == topic) return {};
  return GrpcError(pb::Code::kIllegalTopic, "lite group ", group, " is bound to topic ", lite->parent,
                   "; use another group for ", topic);
}

Status NoParentTopic(std::string_view topic) {
  return GrpcError(pb::Code::kTopicNotFound, "topic ", topic,
                   " does not exist; create it with mqadmin updateTopic -a +message.type=LITE");
}

Async<pb::StatusResponse> SyncLiteSubscription(ClientSession& session, net::GrpcRequest& rpc,
                                               pb::SyncLiteSubscriptionRequest request) {
  const Status allowed = session.Check(
      {proto::RequestCode::kLiteSubscriptionCtl, net::Action::kSub, &request.topic, &request.group});
  if (!allowed.ok()) co_return allowed;
  std::string client_namespace = request.topic.resource_namespace;
  const auto change = LiteChangeOf(session, std::move(request));
  if (!change.ok()) co_return change.status();
  auto lookup = session.cluster().FindTopic(change->topic);
  const Result<TopicLayoutRef> layout = co_await lookup;
  if (!layout.ok()) co_return layout.status();
  if ((*layout)->provisional) co_return NoParentTopic(change->topic);
  const auto deciding = DecidingGroups(**layout, *change);
  if (!deciding.ok()) {
    session.cluster().Refresh(change->topic);
    co_return deciding.status();
  }
  // The client has seen this call fail, and may have made newer changes.
  if (rpc.call->closed()) co_return Status(StatusCode::kCancelled, "the client cancelled the call");
  session.leases().AddTopic(change->topic);
  LiteSync sync{*change, LiteRequestOf(*change), session.TimeLeft(*rpc.call), std::move(client_namespace)};
  // The other masters come second, so that a claim that fails evicts no client there.
  for (const bool decides : {true, false}) {
    std::vector<Async<Done>> calls;
    for (const TopicMaster& master : (*layout)->masters) {
      if (deciding->contains(master.name) == decides) calls.push_back(SyncWith(session, master, sync));
    }
    auto round = session.RunAll(std::move(calls));
    const Result<std::vector<Status>> statuses = co_await round;
    for (const Status& status : *statuses) {
      if (decides && !status.ok()) co_return status;
    }
    sync.timeout = std::min(kOtherMastersTimeout, session.TimeLeft(*rpc.call));
  }
  co_return pb::StatusResponse{ToClientStatus({})};
}

Async<Done> EndLiteSubscriptions(ClientSession& session, TopicMaster master, std::string group) {
  auto lookup = session.cluster().FindGroup(master, group);
  const Result<GroupRef> config = co_await lookup;
  if (!config.ok()) co_return config.status();
  const auto lite = proto::LiteSettingsOf(**config);
  if (!lite) co_return Done{};
  auto tell = session.Tell(master, LiteRequestOf({.action = std::string(proto::lite_action::kCompleteRemove),
                                                  .client_id = session.leases().client_id(),
                                                  .group = group,
                                                  .topic = lite->parent}));
  Result<Done> told = co_await tell;
  co_return told;
}

}  // namespace orbitmq::broker::grpc
