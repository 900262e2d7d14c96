// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/client_instance.h"

#include <algorithm>
#include <utility>

#include "client/message/received_rep.h"
#include "client/runtime/client_observer.h"
#include "client/runtime/completion_group.h"
#include "client/runtime/light_queue.h"
#include "common/base/check.h"
#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;

// Missing routes are polled at this interval rather than at route_poll_interval.
constexpr Duration kMissingRoutePoll = std::chrono::seconds(1);
// Delay before a failed heartbeat is retried.
constexpr Duration kHeartbeatRetry = std::chrono::seconds(1);
// Maximum time that shutdown waits for unwritten one-way requests.
constexpr Duration kFlushMax = std::chrono::seconds(1);
// Well below the default send_timeout, so that the backoff does not fail a send that starts after a broker
// has recovered.
constexpr Duration kReconnectBackoffMax = std::chrono::seconds(1);

}  // namespace

bool SharedLog::Enabled(LogLevel level) const {
  return std::any_of(logs_.begin(), logs_.end(),
                     [level](const ClientLog* log) { return log->Enabled(level); });
}

void SharedLog::Write(LogLevel level, std::string_view message, std::initializer_list<LogField> fields) {
  bool fallback_written = false;
  for (ClientLog* log : std::vector<ClientLog*>(logs_)) {
    // Members without a callback share the fallback log, so write to it only once.
    if (!log->has_callback()) {
      if (fallback_written) continue;
      fallback_written = true;
    }
    if (log->Enabled(level)) log->Write(level, message, fields);
  }
}

ClientInstance::ClientInstance(std::shared_ptr<ClientRuntime> runtime, InstanceSettings settings)
    : runtime_(std::move(runtime)), settings_(std::move(settings)) {}

ClientInstance::~ClientInstance() {
  // If the instance was never closed, its pending calls complete here and must see closed() as true.
  const std::unique_ptr<net::RpcClient> rpc = std::move(rpc_);
  resolver_.reset();
}

Status ClientInstance::Open() {
  const std::shared_ptr<Logger> log(shared_from_this(), &log_);
  if (Status watched = runtime_->WatchCertificates(settings_.tls, log); !watched.ok()) return watched;
  loop().Post([self = shared_from_this()] { self->Start(); });
  return {};
}

void ClientInstance::Start() {
  net::RpcClientOptions rpc_options = settings_.RpcOptions(log_);
  rpc_options.backoff_max = kReconnectBackoffMax;
  namesrvs_ = std::make_unique<net::NameserverList>(
      net::NameserverList::Dependencies{
          env(), loop(), [this](const std::vector<Endpoint>& current) { resolver_->SetNamesrvs(current); }},
      settings_.namesrvs);
  rpc_options.host_name_of = [this](const Endpoint& to) { return namesrvs_->HostNameOf(to); };
  rpc_ = net::RpcClient::New(env(), std::move(rpc_options), loop());
  net::RouteResolver::Dependencies resolver{env(), loop(), *rpc_, settings_.namesrvs};
  // Also spreads the clients over the addresses of a host name.
  constexpr size_t kCommonMultipleOfCounts = 840;
  Random choice = env().NewRandom("namesrv choice");
  resolver.preferred = choice.Below(settings_.namesrvs.size());
  resolver.preferred += settings_.namesrvs.size() * choice.Below(kCommonMultipleOfCounts);
  resolver.on_failure = [this](const Endpoint& at, const Status& why) {
    log_.Warn("route query to a NameServer failed", {{"namesrv", at.ToString()}, {"reason", why.ToString()}});
  };
  resolver_ = std::make_unique<net::RouteResolver>(std::move(resolver));
  namesrvs_->Refresh();
  broker_stub_ = std::make_unique<net::BrokerStub>(*rpc_);
  InstallHandlers();
  last_full_poll_ = Now();
  ArmRoutePoll(kMissingRoutePoll);
  ArmHeartbeat(settings_.options.heartbeat_interval);
  ArmPersist();
}

void ClientInstance::Attach(InstanceMember* member) {
  DCHECK_ON(loop());
  ORBITMQ_DCHECK(!closed(), "no member attaches after Close");
  const bool attached = members_.emplace(member->key(), member).second;
  ORBITMQ_DCHECK(attached, "a group attaches to an instance only once");
  if (!attached) return;
  log_.Add(&member->log());
  if (ClientObserver* observer = member->observer()) observer->Start();
  for (const auto& [address, state] : connection_states_) member->OnEvent(state);
  PollRoutes(/*only_missing=*/true);
  HeartbeatSoon();
}

void ClientInstance::Detach(InstanceMember* member, Duration timeout, Completion<Done> done) {
  RemoveMember(member);
  const MemberKey key = member->key();
  CompletionGroup all([weak = weak_from_this(), key, done = std::move(done)](Result<Done>) mutable {
    const auto self = weak.lock();
    if (self && self->runtime_->Leave(self->client_id(), key)) return self->Close(std::move(done));
    done(Done{});
  });
  Unregister(key, timeout, all.Add());
  if (ClientObserver* observer = member->observer()) observer->Shutdown(all.Add());
}

void ClientInstance::Withdraw(InstanceMember* member, Duration timeout, Completion<Done> done) {
  withdrawn_.insert(member->key());
  Unregister(member->key(), timeout, std::move(done));
}

void ClientInstance::Unregister(const MemberKey& key, Duration timeout, Completion<Done> done) {
  DCHECK_ON(loop());
  proto::UnregisterClientRequestHeader header;
  header.client_id = client_id();
  (key.kind == MemberKind::kProducer ? header.producer_group : header.consumer_group) = key.group;
  const std::vector<Endpoint> brokers(registered_brokers_.begin(), registered_brokers_.end());
  CompletionGroup all(std::move(done));
  for (const Endpoint& endpoint : brokers)
    broker_stub_->UnregisterClient(endpoint, header, timeout, all.Add());
}

void ClientInstance::RemoveMember(const InstanceMember* member) {
  const auto found = members_.find(member->key());
  if (found == members_.end() || found->second != member) return;
  log_.Remove(&found->second->log());
  withdrawn_.erase(found->first);
  members_.erase(found);
}

template <class Fn>
void ClientInstance::ForEachMember(Fn notify) {
  for (const auto& [key, member] : std::map<MemberKey, InstanceMember*>(members_)) {
    const auto found = members_.find(key);
    if (found != members_.end() && found->second == member) notify(*member);
  }
}

void ClientInstance::ReportConnectionState(EventType type, const std::string& address, const Status& error) {
  // In a standalone server, a NameServer and a broker may have the same address.
  const bool broker = type == EventType::kBrokerConnected || type == EventType::kBrokerDisconnected;
  const auto [state, first] = connection_states_.try_emplace(broker ? address : "");
  if (!first && state->second.type == type) return;
  const ClientEvent event{.type = type, .address = address, .error = error};
  state->second = event;
  ForEachMember([&event](InstanceMember& member) { member.OnEvent(event); });
}

void ClientInstance::Close(Completion<Done> done) {
  ORBITMQ_DCHECK(members_.empty(), "no member is called after Close");
  route_timer_.Cancel();
  heartbeat_timer_.Cancel();
  persist_timer_.Cancel();
  auto lookups = std::exchange(lookups_, {});
  for (auto& [topic, pending] : lookups) {
    for (auto& waiter : pending.waiters) waiter(Status(StatusCode::kCancelled, "the client is shut down"));
  }
  // Deferred because the caller may be inside a completion of one of the connections. The tasks hold weak
  // pointers: a reference cycle between the instance and its connections would leak both when the simulator
  // kills the process.
  loop().Post([weak = weak_from_this(), done = std::move(done)]() mutable {
    const auto self = weak.lock();
    if (!self || !self->rpc_) return done(Done{});
    // One-way sends get no response, so wait only until they are written.
    self->rpc_->Flush(kFlushMax, [weak, &on = self->loop(), done = std::move(done)](Result<Done>) mutable {
      on.Post([weak, done = std::move(done)]() mutable {
        if (const auto locked = weak.lock()) locked->CloseConnections();
        done(Done{});
      });
    });
  });
}

void ClientInstance::CloseConnections() {
  if (!rpc_) return;
  rpc_->Shutdown();
  broker_stub_.reset();
  namesrvs_->Stop();
  resolver_.reset();
  rpc_.reset();
}

void ClientInstance::Lookup(const RouteLookup& lookup, Completion<RoutePtr> done) {
  DCHECK_ON(loop());
  if (closed()) return done(Status(StatusCode::kCancelled, "the client is shut down"));
  if (RoutePtr cached = routes_.Find(lookup.topic)) return done(std::move(cached));
  FetchRoute(lookup, std::move(done));
}

void ClientInstance::LookupExisting(const std::string& topic, Completion<RoutePtr> done) {
  DCHECK_ON(loop());
  if (IsLightQueue(topic) && !parent_topics_.contains(topic)) return done(MissingParentTopicError(topic));
  const RoutePtr cached = routes_.Find(topic);
  if (closed() || (cached && cached->source != RouteSource::kTemplate))
    return Lookup({topic}, std::move(done));
  FetchRoute({topic}, [topic, complete = std::move(done)](Result<RoutePtr> route) mutable {
    if (!route.ok() || (*route)->source != RouteSource::kTemplate) return complete(std::move(route));
    complete(Status(StatusCode::kNotFound, StrCat("topic '", topic, "' does not exist yet; create it")));
  });
}

void ClientInstance::RefreshRoute(const RouteLookup& lookup, Completion<RoutePtr> done) {
  DCHECK_ON(loop());
  if (!closed()) return FetchRoute(lookup, std::move(done));
  if (done) done(Status(StatusCode::kCancelled, "the client is shut down"));
}

void ClientInstance::SetParentTopic(const std::string& topic, const std::string& parent) {
  DCHECK_ON(loop());
  if (parent.empty() || parent_topics_[topic] == parent) return;
  parent_topics_[topic] = parent;
  // Any cached route was derived from a different parent.
  RefreshRoute({topic});
}

const std::string& ClientInstance::RouteTopicOf(const std::string& topic) const {
  const auto parent = parent_topics_.find(topic);
  return parent == parent_topics_.end() ? topic : parent->second;
}

void ClientInstance::FetchRoute(const RouteLookup& lookup, Completion<RoutePtr> done) {
  const auto [pending, first] = lookups_.try_emplace(lookup.topic);
  pending->second.template_queue_count =
      std::max(pending->second.template_queue_count, lookup.template_queue_count);
  pending->second.query_all |= lookup.query_all || lookup.failed_broker;
  if (lookup.failed_broker) resolver_->MarkSuspect(*lookup.failed_broker);
  if (done) pending->second.waiters.push_back(std::move(done));
  if (first) StartFetch(lookup.topic, RouteTopicOf(lookup.topic));
}

void ClientInstance::StartFetch(const std::string& topic, const std::string& queried_topic) {
  auto on_reply = [weak = weak_from_this(),
                   request = RouteRequest{topic, queried_topic}](Result<net::ResolvedRoute> reply) {
    if (const auto self = weak.lock()) self->OnRouteReply(request, std::move(reply));
  };
  auto fetch = lookups_[topic].query_all ? &net::RouteResolver::FetchRoute : &net::RouteResolver::PollRoute;
  (*resolver_.*fetch)(queried_topic, settings_.options.request_timeout, std::move(on_reply));
}

void ClientInstance::OnRouteReply(const RouteRequest& request, Result<net::ResolvedRoute> reply) {
  if (closed() || !lookups_.contains(request.topic)) return;
  const bool unknown_topic = reply.status().wire_code() == proto::ResponseCode::kTopicNotExist;
  if (reply.ok() || unknown_topic) {
    ReportConnectionState(EventType::kNameServerReachable, namesrv_addr());
  } else {
    ReportConnectionState(EventType::kNameServerUnreachable, namesrv_addr(), reply.status());
    return FinishLookup(request.topic,
                        reply.status().Annotate(StrCat("route of topic '", request.topic, "'")));
  }
  const int32_t template_count = lookups_[request.topic].template_queue_count;
  const bool from_parent = request.queried_topic != request.topic && parent_topics_.contains(request.topic);
  const bool from_template = request.queried_topic != request.topic && !from_parent;
  if (unknown_topic) {
    if (!from_template)
      ForEachMember([&request](InstanceMember& member) { member.OnTopicMissing(request.topic); });
    if (template_count > 0 && request.queried_topic == request.topic) {
      return StartFetch(request.topic, std::string(names::kAutoCreateTopic));
    }
    const char* others = from_template ? " and no broker creates topics automatically" : "";
    return FinishLookup(request.topic, Status(StatusCode::kNotFound,
                                              StrCat("no route for topic '",
                                                     from_parent ? request.queried_topic : request.topic,
                                                     "': it does not exist", others, "; create it"))
                                           .WithWireCode(proto::ResponseCode::kTopicNotExist)
                                           .WithRetriable(true));
  }
  auto route = from_template ? BuildTemplateRoute(request.topic, reply->route, template_count)
               : from_parent ? BuildLmqRoute(request.topic, reply->route)
                             : BuildTopicRoute(request.topic, reply->route, reply->awaited);
  if (!route.ok()) return FinishLookup(request.topic, route.status());
  StoreRoute(*std::move(route));
  FinishLookup(request.topic, routes_.Find(request.topic));
}

void ClientInstance::FinishLookup(const std::string& topic, Result<RoutePtr> result) {
  auto node = lookups_.extract(topic);
  if (node.empty()) return;
  for (auto& waiter : node.mapped().waiters) waiter(result);
}

void ClientInstance::StoreRoute(TopicRoute route) {
  const std::string topic = route.topic;
  if (!routes_.Put(std::move(route))) return;
  log_.Debug("route changed", {{"topic", topic}});
  const auto brokers = BrokerEndpoints();
  const bool new_broker = std::any_of(brokers.begin(), brokers.end(),
                                      [this](const Endpoint& e) { return !registered_brokers_.contains(e); });
  if (new_broker) HeartbeatSoon();
  if (master_watch_.OnRouteChanged()) ForEachMember([](InstanceMember& member) { member.OnMasterChanged(); });
  ForEachMember([&topic](InstanceMember& member) { member.OnRouteChanged(topic); });
}

void ClientInstance::ArmRoutePoll(Duration delay) {
  route_timer_ = loop().PostAt(Now() + delay, [this] {
    const bool full = Now() - last_full_poll_ >= settings_.options.route_poll_interval;
    if (full) last_full_poll_ = Now();
    PollElectedMasters();
    ProbeUnreachableNameServers();
    PollRoutes(!full);
    ArmRoutePoll(kMissingRoutePoll);
  });
}

void ClientInstance::PollRoutes(bool only_missing) {
  std::set<std::string> topics;
  for (const auto& [key, member] : members_) member->AddTopics(topics);
  for (const std::string& topic : topics) {
    const RoutePtr cached = routes_.Find(topic);
    const bool missing = !cached || cached->source == RouteSource::kTemplate;
    if (missing || !only_missing) RefreshRoute({.topic = topic, .query_all = missing && !only_missing});
  }
  if (only_missing) return;
  // Evict the routes that are no longer used.
  std::vector<std::string> unused;
  for (const auto& [topic, route] : routes_.routes()) {
    if (!topics.contains(topic)) unused.push_back(topic);
  }
  for (const std::string& topic : unused) routes_.Remove(topic);
  std::erase_if(parent_topics_, [&](const auto& lmq) {
    return !topics.contains(lmq.first) && !lookups_.contains(lmq.first);
  });
}

// Polls for failovers that would otherwise go unnoticed. A consumer cannot distinguish a hung or deposed
// master from an empty queue. A deposed master forwards a requester's sends, but not its replies. One topic
// per replica group is enough to update the addresses for all topics.
void ClientInstance::PollElectedMasters() {
  std::set<std::string> topics;
  for (const auto& [key, member] : members_) {
    if (member->ReceivesFromMasters()) member->AddTopics(topics);
  }
  std::set<std::string> covered;
  for (const std::string& topic : topics) {
    const RoutePtr route = routes_.Find(topic);
    // A new master may not have created the retry topic yet.
    if (!route || IsRetryTopic(topic)) continue;
    const size_t before = covered.size();
    for (const auto& [name, addresses] : route->brokers) {
      if (HasElectedMaster(name)) covered.insert(name);
    }
    if (covered.size() > before) RefreshRoute({.topic = topic, .query_all = true});
  }
}

// Without this, an application that follows the events would learn of a recovery only at the next full poll.
void ClientInstance::ProbeUnreachableNameServers() {
  const auto state = connection_states_.find("");
  if (state == connection_states_.end() || state->second.type != EventType::kNameServerUnreachable) return;
  std::set<std::string> topics;
  for (const auto& [key, member] : members_) {
    if (member->wants_events()) member->AddTopics(topics);
  }
  if (!topics.empty()) RefreshRoute({*topics.begin()});
}

void ClientInstance::HeartbeatSoon() { ArmHeartbeat(Duration::zero()); }

void ClientInstance::ArmHeartbeat(Duration delay) {
  DCHECK_ON(loop());
  heartbeat_due_ = Now() + delay;
  heartbeat_timer_ = loop().PostAt(heartbeat_due_, [this] {
    ArmHeartbeat(settings_.options.heartbeat_interval);
    SendHeartbeats();
  });
}

std::vector<Endpoint> ClientInstance::BrokerEndpoints() const {
  const bool consumers = std::any_of(members_.begin(), members_.end(), [](const auto& member) {
    return member.first.kind == MemberKind::kConsumer;
  });
  std::set<Endpoint> endpoints;
  for (const auto& [name, addresses] : routes_.brokers()) {
    for (const auto& [id, endpoint] : addresses) {
      if (consumers || id == kMasterId) endpoints.insert(endpoint);
    }
  }
  return {endpoints.begin(), endpoints.end()};
}

Bytes ClientInstance::HeartbeatBody(const MemberKey& key) const {
  proto::HeartbeatData heartbeat;
  heartbeat.client_id = client_id();
  const auto member = members_.find(key);
  if (member != members_.end() && !withdrawn_.contains(key)) member->second->FillHeartbeat(heartbeat);
  return Bytes(proto::EncodeBody(heartbeat));
}

std::map<MemberKey, Bytes> ClientInstance::HeartbeatBodies() const {
  std::map<MemberKey, Bytes> bodies;
  for (const auto& [key, member] : members_) bodies.emplace(key, HeartbeatBody(key));
  return bodies;
}

void ClientInstance::SendHeartbeats() {
  if (closed() || members_.empty()) return;
  const std::map<MemberKey, Bytes> bodies = HeartbeatBodies();
  const std::vector<Endpoint> brokers = BrokerEndpoints();
  std::erase_if(registered_brokers_, [&brokers](const Endpoint& endpoint) {
    return std::find(brokers.begin(), brokers.end(), endpoint) == brokers.end();
  });
  std::erase_if(connection_states_, [&brokers](const auto& state) {
    const auto matches = [&state](const Endpoint& broker) { return broker.ToString() == state.first; };
    return !state.first.empty() && std::ranges::none_of(brokers, matches);
  });
  for (const Endpoint& broker : brokers) SendHeartbeatsTo(broker, bodies);
}

void ClientInstance::SendHeartbeatsTo(const Endpoint& broker, const std::map<MemberKey, Bytes>& bodies) {
  if (!heartbeats_in_flight_.insert(broker).second) {
    heartbeats_outdated_.insert(broker);
    return;
  }
  const auto outcomes = std::make_shared<std::map<MemberKey, Status>>();
  for (const auto& body : bodies) {
    auto on_response = [weak = weak_from_this(), broker, outcomes, key = body.first,
                        count = bodies.size()](const Result<Done>& result) {
      outcomes->emplace(key, result.status());
      const auto self = weak.lock();
      if (outcomes->size() == count && self && !self->closed()) self->OnHeartbeats(broker, *outcomes);
    };
    broker_stub_->Heartbeat(broker, body.second, settings_.options.request_timeout, std::move(on_response));
  }
}

void ClientInstance::OnHeartbeats(const Endpoint& broker, const std::map<MemberKey, Status>& outcomes) {
  heartbeats_in_flight_.erase(broker);
  const bool again = heartbeats_outdated_.erase(broker) > 0;
  for (const auto& [key, status] : outcomes) {
    if (status.ok()) continue;
    // An earlier timer may be a neighbour's HeartbeatSoon.
    if (heartbeat_due_ > Now() + kHeartbeatRetry) ArmHeartbeat(kHeartbeatRetry);
    const auto member = members_.find(key);
    if (member == members_.end()) continue;
    member->second->log().Warn("heartbeat failed",
                               {{"broker", broker.ToString()}, {"reason", status.ToString()}});
    member->second->OnHeartbeatFailed(status);
  }
  if (std::ranges::none_of(outcomes, [](const auto& outcome) { return outcome.second.ok(); })) {
    registered_brokers_.erase(broker);
    return ReportConnectionState(EventType::kBrokerDisconnected, broker.ToString(), outcomes.begin()->second);
  }
  ReportConnectionState(EventType::kBrokerConnected, broker.ToString());
  // Resend to this broker only. A full round would find another heartbeat in flight and never terminate.
  if (again && !members_.empty()) SendHeartbeatsTo(broker, HeartbeatBodies());
  if (registered_brokers_.insert(broker).second)
    ForEachMember([](InstanceMember& member) { member.OnRegisteredWithBroker(); });
}

void ClientInstance::ArmPersist() {
  persist_timer_ = loop().PostAt(Now() + settings_.options.offset_persist_interval, [this] {
    ForEachMember([](InstanceMember& member) { member.PersistOffsets(); });
    ArmPersist();
  });
}

void ClientInstance::OnClosed(const Endpoint& endpoint) {
  if (closed()) return;
  ++closed_connection_count_;
  // The broker considers this client disconnected until its next heartbeat.
  if (registered_brokers_.erase(endpoint) == 0) return;
  log_.Info("connection to a broker closed", {{"broker", endpoint.ToString()}});
  ReportConnectionState(EventType::kBrokerDisconnected, endpoint.ToString(),
                        {StatusCode::kUnavailable, "the connection closed"});
  ArmHeartbeat(std::chrono::milliseconds(100));
  ForEachMember([&endpoint](InstanceMember& member) { member.OnConnectionClosed(endpoint); });
}

void ClientInstance::InstallHandlers() {
  rpc_->OnConnectionClosed([weak = weak_from_this()](const Endpoint& endpoint) {
    if (const auto self = weak.lock()) self->OnClosed(endpoint);
  });
  for (const int32_t code :
       {RequestCode::kCheckTransactionState, RequestCode::kNotifyConsumerIdsChanged,
        RequestCode::kResetConsumerClientOffset, RequestCode::kGetConsumerStatusFromClient,
        RequestCode::kGetConsumerRunningInfo, RequestCode::kConsumeMessageDirectly,
        RequestCode::kPushReplyMessageToClient, RequestCode::kNotifyUnsubscribeLite}) {
    rpc_->HandleIncoming(code, [weak = weak_from_this()](net::RpcClient::Incoming incoming) {
      if (const auto self = weak.lock()) self->OnIncoming(std::move(incoming));
    });
  }
}

void ClientInstance::OnIncoming(net::RpcClient::Incoming incoming) {
  const proto::CommandView& command = incoming.command;
  if (closed()) return;
  if (command.code == RequestCode::kCheckTransactionState) return OnTransactionCheck(incoming);
  if (command.code == RequestCode::kPushReplyMessageToClient) return OnPushedReply(std::move(incoming));
  const bool by_group = command.code == RequestCode::kResetConsumerClientOffset ||
                        command.code == RequestCode::kGetConsumerStatusFromClient;
  const std::string_view group = command.Ext(by_group ? "group" : "consumerGroup").value_or("");
  const auto found = members_.find(MemberKey{MemberKind::kConsumer, std::string(group)});
  if (found != members_.end()) {
    return found->second->OnBrokerRequest({command, group, incoming.from, std::move(incoming.reply)});
  }
  if (command.oneway()) return;
  proto::Command response;
  response.code = proto::ResponseCode::kSystemError;
  response.remark = StrCat("The Consumer Group <", Printable(group), "> not exist in this consumer");
  incoming.reply(std::move(response));
}

void ClientInstance::OnPushedReply(net::RpcClient::Incoming incoming) {
  const auto reply = DecodeReply(incoming.command);
  // As in the Java client, acknowledge even an unexpected reply, because resending it would not help.
  proto::Command response;
  if (!reply.ok()) {
    response.code = proto::ResponseCode::kSystemError;
    response.remark = reply.status().text();
  }
  if (!incoming.command.oneway()) incoming.reply(std::move(response));
  for (const auto& [key, member] : members_) {
    // The member that accepts the reply may remove itself from members_, so stop iterating.
    if (reply.ok() && member->AcceptReply(*reply)) return;
  }
  log_.Warn("dropping a reply",
            {{"broker", incoming.from.ToString()},
             {"reason",
              reply.ok() ? "its request has timed out or already received a reply" : reply.status().text()}});
}

void ClientInstance::OnTransactionCheck(const net::RpcClient::Incoming& incoming) {
  // The producer group appears only in the half message in the body.
  const auto half = DecodeMessage(incoming.command.body, BodyCheck::kTrust);
  const std::string_view group =
      half.ok() ? FindProperty(half->properties, property::kProducerGroup).value_or("") : "";
  const auto found = members_.find(MemberKey{MemberKind::kProducer, std::string(group)});
  if (found != members_.end()) {
    return found->second->OnBrokerRequest({incoming.command, group, incoming.from, {}});
  }
  // The broker will check again, possibly with another producer of the group.
  log_.Warn("received a transaction check for a group that has no producer in this client",
            {{"broker", incoming.from.ToString()}, {"group", Printable(group)}});
}

}  // namespace orbitmq::client
