// SPDX-License-Identifier: Apache-2.0
#include "namesrv/route_handlers.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "namesrv/limits.h"
#include "remoting/access/cluster_access.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/register_broker.h"
#include "remoting/protocol/bodies/cluster/route_epochs.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/protocol/limits.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::namesrv {
namespace {

using proto::RequestCode;
using proto::ResponseCode;
using enum net::Action;

// A request without a topic applies to the whole cluster.
constexpr net::SubjectLocation kTopic = net::InFields(net::TopicIn("topic"));

constexpr std::string_view kZoneMode = "__ZONE_MODE";
constexpr std::string_view kZoneName = "__ZONE_NAME";

net::Response TopicListReply(const std::set<std::string>& topics,
                             std::optional<std::string> broker_addr = {}) {
  proto::TopicList list;
  list.topic_list.assign(topics.begin(), topics.end());
  list.broker_addr = std::move(broker_addr);
  return net::BodyResponse(proto::EncodeBody(list));
}

void ReplyVisibleTopics(net::ServerRequest& request, const RouteSnapshot& routes,
                        std::set<std::string> topics) {
  const auto visible = [&request](const std::string& cluster) {
    return net::ClusterAccess::MaySeeCluster(request, cluster);
  };
  if (request.principal() != nullptr) {
    std::erase_if(topics, [&](const std::string& topic) {
      return std::ranges::none_of(routes.ClustersOfTopic(topic), visible);
    });
  }
  request.Reply(TopicListReply(topics));
}

// Adds a header field about one replica group, unless the number is 0 or the header is full.
void AddGroupField(net::Response& response, std::string_view prefix, const std::string& broker_name,
                   int64_t number) {
  if (number > 0 && response.ext.entries().size() < limits::kExtFieldsMax)
    response.ext.Set(StrCat(prefix, broker_name), StrCat(number));
}

void AddMasterEpoch(net::Response& response, const RouteSnapshot& snapshot, const std::string& broker_name) {
  AddGroupField(response, proto::kMasterEpochKeyPrefix, broker_name, snapshot.MasterEpoch(broker_name));
}

// After this time, an incomplete multi-part registration may be evicted to free memory.
constexpr Duration kPartialRegistrationTimeout = std::chrono::seconds(60);

// Estimates the memory that these topics need.
size_t BytesOf(const proto::TopicConfigAndMappingSerializeWrapper& topics) {
  constexpr size_t kMapNodeBytes = 64;  // The overhead of one map node.
  size_t bytes = 0;
  for (const auto& [name, topic] : topics.topic_config_table) {
    bytes += kMapNodeBytes + sizeof(topic) + 2 * name.size();
    for (const auto& [key, value] : topic.attributes) bytes += kMapNodeBytes + key.size() + value.size();
  }
  for (const auto& [name, mapping] : topics.topic_queue_mapping_info_map) {
    bytes += kMapNodeBytes + sizeof(mapping) + 2 * name.size() + kMapNodeBytes * mapping.curr_id_map.size();
  }
  return bytes;
}

// The table stores the broker name with each topic, so a long name would use far more memory than the size of
// the request suggests.
Status CheckNames(const proto::RegisterBrokerRequestHeader& header, std::string_view external_addr) {
  const std::tuple<std::string_view, std::string_view, size_t> names[] = {
      {"brokerName", header.broker_name, limits::kBrokerNameBytesMax},
      {"clusterName", header.cluster_name, limits::kBrokerNameBytesMax},
      {"zoneName", header.zone_name, limits::kBrokerNameBytesMax},
      {"brokerAddr", header.broker_addr, limits::kBrokerAddressBytesMax},
      {"haServerAddr", header.ha_server_addr, limits::kBrokerAddressBytesMax},
      {"externalAddress", external_addr, limits::kBrokerAddressBytesMax},
  };
  for (const auto& [field, value, bytes_max] : names) {
    if (value.size() <= bytes_max) continue;
    return {StatusCode::kInvalidArgument, StrCat("register broker failed: ", field, " has ", value.size(),
                                                 " bytes, more than the ", bytes_max, " allowed")};
  }
  return {};
}

Audience AudienceOf(const net::ServerRequest& request, const NamesrvOptions& options) {
  const int32_t port = options.external_listen_port;
  return port != 0 && request.peer()->local().port == port ? Audience::kExternal : Audience::kInternal;
}

net::Response NameInUse(const BrokerRegistration& report, const std::string& holder) {
  return net::ErrorResponse(ResponseCode::kSystemError,
                            StrCat("register broker failed: the name ", report.broker_name, " belongs to ",
                                   holder, "; brokerName must be unique across all clusters of a NameServer"),
                            Reason::kBrokerNameInUse);
}

net::Response Disabled() { return net::ErrorResponse(ResponseCode::kSystemError, "disable"); }

}  // namespace

RouteHandlers::RouteHandlers(Dependencies deps, RouteTable::Options table_options)
    : deps_(deps), table_(table_options), started_(deps.env.clock().Monotonic()) {}

void RouteHandlers::AddTo(net::RpcServer& server) {
  AddReadHandlers(server);
  AddTopicListHandlers(server);
  AddWriteHandlers(server);
  server.OnPeerClosed([this](const std::shared_ptr<net::Peer>& peer) {
    deps_.route.Post([this, id = peer->id()] { PeerClosed(id); });
  });
}

void RouteHandlers::AddReadHandlers(net::RpcServer& server) {
  server.Handle({RequestCode::kGetRouteinfoByTopic, kGet, kTopic, net::Scope::kPublic}, nullptr,
                [this](net::ServerRequest request) { request.Reply(Route(request)); });
  server.Handle({RequestCode::kGetBrokerClusterInfo, kGet, {}, net::Scope::kPublic}, nullptr,
                [this](net::ServerRequest request) {
                  const Audience audience = AudienceOf(request, *deps_.options.Get());
                  const auto snapshot = snapshot_.Get();
                  const proto::ClusterInfo view = snapshot->Clusters(audience);
                  // Apache's parser cannot skip an unknown member that has unquoted keys.
                  const auto style = view.lost_broker_table || view.name_conflicts
                                         ? proto::JsonStyle::kStandard
                                         : proto::JsonStyle::kFastjson;
                  net::Response response = net::BodyResponse(proto::EncodeBody(view, style));
                  for (const auto& [name, group] : view.broker_addr_table)
                    AddMasterEpoch(response, *snapshot, name);
                  request.Reply(std::move(response));
                });
  // Only brokers use the members of a group, so they have their ordinary addresses on both ports.
  server.Handle({RequestCode::kGetBrokerMemberGroup, kGet}, nullptr, [this](net::ServerRequest request) {
    const auto header = proto::DecodeHeader<proto::GetBrokerMemberGroupRequestHeader>(request.command());
    if (!header.ok()) return request.Reply(net::BadRequestResponse(header.status()));
    proto::GetBrokerMemberGroupResponseBody body;
    const auto snapshot = snapshot_.Get();
    body.broker_member_group = snapshot->MemberGroup(header->cluster_name, header->broker_name);
    if (!body.broker_member_group) {
      // Apache responds with an empty group for an unknown name.
      body.broker_member_group.emplace();
      body.broker_member_group->cluster = header->cluster_name;
      body.broker_member_group->broker_name = header->broker_name;
    }
    net::Response response = net::BodyResponse(proto::EncodeBody(body));
    AddMasterEpoch(response, *snapshot, header->broker_name);
    request.Reply(std::move(response));
  });
}

net::Response RouteHandlers::Route(const net::ServerRequest& request) const {
  const proto::CommandView& command = request.command();
  const auto header = proto::DecodeHeader<proto::GetRouteInfoRequestHeader>(command);
  if (!header.ok()) return net::BadRequestResponse(header.status());
  const std::shared_ptr<const NamesrvOptions> options = deps_.options.Get();
  if (options->need_wait_for_service) {
    const Duration up = deps_.env.clock().Monotonic() - started_;
    if (up < std::chrono::seconds(options->wait_seconds_for_service)) {
      return net::ErrorResponse(ResponseCode::kSystemError, "name server not ready");
    }
  }
  RouteQuery query{.topic = header->topic, .acting_master = options->support_acting_master, .zone = {}};
  query.audience = AudienceOf(request, *options);
  if (EqualsIgnoreCase(command.Ext(kZoneMode).value_or(""), "true"))
    query.zone = command.Ext(kZoneName).value_or("");
  const auto snapshot = snapshot_.Get();
  std::optional<proto::TopicRouteData> route = snapshot->Route(query);
  if (!route) {
    return net::ErrorResponse(ResponseCode::kTopicNotExist,
                              "No topic route info in name server for the topic: " + header->topic +
                                  "; create the topic, or check that its broker is up and registered here");
  }
  if (options->order_message_enable) {
    route->order_topic_conf = deps_.kv.Find(kOrderTopicNamespace, header->topic);
  }
  const bool standard =
      command.version >= proto::kVersionStandardJson || header->accept_standard_json_only.value_or(false);
  net::Response response = net::BodyResponse(
      proto::EncodeBody(*route, standard ? proto::JsonStyle::kStandard : proto::JsonStyle::kFastjson));
  for (const proto::BrokerData& group : route->broker_datas)
    AddMasterEpoch(response, *snapshot, group.broker_name);
  for (const auto& [name, count] : snapshot->AwaitedQueues(header->topic))
    AddGroupField(response, proto::kAwaitedQueuesKeyPrefix, name, count);
  return response;
}

void RouteHandlers::AddTopicListHandlers(net::RpcServer& server) {
  server.Handle({RequestCode::kGetAllTopicListFromNameserver, kList}, nullptr,
                [this](net::ServerRequest request) {
                  if (!deps_.options.Get()->enable_all_topic_list) return request.Reply(Disabled());
                  const auto snapshot = snapshot_.Get();
                  ReplyVisibleTopics(request, *snapshot, snapshot->Topics());
                });
  server.Handle({RequestCode::kGetTopicsByCluster, kList}, nullptr, [this](net::ServerRequest request) {
    if (!deps_.options.Get()->enable_topic_list) return request.Reply(Disabled());
    const auto header = proto::DecodeHeader<proto::GetTopicsByClusterRequestHeader>(request.command());
    if (!header.ok()) return request.Reply(net::BadRequestResponse(header.status()));
    request.Reply(TopicListReply(snapshot_.Get()->TopicsOfCluster(header->cluster)));
  });
  server.Handle({RequestCode::kGetSystemTopicListFromNs, kList}, nullptr, [this](net::ServerRequest request) {
    const auto snapshot = snapshot_.Get();
    const Audience audience = AudienceOf(request, *deps_.options.Get());
    request.Reply(TopicListReply(snapshot->SystemNames(), snapshot->AnyBrokerAddress(audience)));
  });
  const std::pair<int32_t, RouteSnapshot::UnitFilter> unit_lists[] = {
      {RequestCode::kGetUnitTopicList, RouteSnapshot::UnitFilter::kUnit},
      {RequestCode::kGetHasUnitSubTopicList, RouteSnapshot::UnitFilter::kHasUnitSub},
      {RequestCode::kGetHasUnitSubUnunitTopicList, RouteSnapshot::UnitFilter::kHasUnitSubButNotUnit},
  };
  for (const auto& [code, filter] : unit_lists) {
    server.Handle({code, kList}, nullptr, [this, filter = filter](net::ServerRequest request) {
      if (!deps_.options.Get()->enable_topic_list) return request.Reply(Disabled());
      const auto snapshot = snapshot_.Get();
      ReplyVisibleTopics(request, *snapshot, snapshot->UnitTopics(filter));
    });
  }
}

template <class Header>
void RouteHandlers::AddWriteHandler(net::RpcServer& server, const net::RequestKind& kind,
                                    WriteHandler<Header> handler) {
  server.Handle(
      kind, &deps_.route,
      [this, handler](net::ServerRequest request) {
        const auto header = proto::DecodeHeader<Header>(request.command());
        if (!header.ok()) return request.Reply(net::BadRequestResponse(header.status()));
        net::Response response = (this->*handler)(*header, request);
        Publish();
        request.Reply(std::move(response));
      },
      net::Scheduling::kUrgent);
}

void RouteHandlers::AddWriteHandlers(net::RpcServer& server) {
  constexpr net::Scope kServer = net::Scope::kServer;
  AddWriteHandler(server, {RequestCode::kRegisterBroker, kUpdate, {}, kServer},
                  &RouteHandlers::RegisterBroker);
  AddWriteHandler(server, {RequestCode::kUnregisterBroker, kUpdate, {}, kServer},
                  &RouteHandlers::UnregisterBroker);
  AddWriteHandler(server, {RequestCode::kBrokerHeartbeat, kUpdate, {}, kServer}, &RouteHandlers::Heartbeat);
  AddWriteHandler(server, {RequestCode::kQueryDataVersion, kGet}, &RouteHandlers::QueryVersion);
  AddWriteHandler(server, {RequestCode::kWipeWritePermOfBroker, kUpdate}, &RouteHandlers::WipeWritePerm);
  AddWriteHandler(server, {RequestCode::kAddWritePermOfBroker, kUpdate}, &RouteHandlers::AddWritePerm);
  AddWriteHandler(server, {RequestCode::kDeleteTopicInNamesrv, kDelete, kTopic}, &RouteHandlers::DeleteTopic);
  AddWriteHandler(server, {RequestCode::kRegisterTopicInNamesrv, kCreate, kTopic, kServer},
                  &RouteHandlers::RegisterTopic);
}

net::Response RouteHandlers::RegisterBroker(const proto::RegisterBrokerRequestHeader& header,
                                            net::ServerRequest& request) {
  const proto::CommandView& command = request.command();
  const std::string_view external_addr = command.Ext(proto::kExternalAddressKey).value_or("");
  if (Status names = CheckNames(header, external_addr); !names.ok()) {
    return net::ErrorResponse(ResponseCode::kSystemError, std::string(names.text()));
  }
  auto body = proto::DecodeRegistration(command.body, header, command.version);
  if (!body.ok()) {
    deps_.env.log().Warn("registration rejected", {{"broker", header.broker_name},
                                                   {"address", header.broker_addr},
                                                   {"peer", request.peer()->remote().ToString()},
                                                   {"reason", body.status().text()}});
    return net::ErrorResponse(ResponseCode::kSystemError, std::string(body.status().text()));
  }
  BrokerRegistration report;
  report.cluster = header.cluster_name;
  report.broker_name = header.broker_name;
  report.broker_addr = header.broker_addr;
  report.broker_id = header.broker_id;
  report.ha_addr = header.ha_server_addr;
  report.external_addr = external_addr;
  report.shares_users = command.Ext(proto::kSharedUsersKey).has_value();
  if (header.heartbeat_timeout_millis.value_or(0) > 0)
    report.timeout = Millis(*header.heartbeat_timeout_millis);
  report.enable_acting_master = header.enable_acting_master;
  if (!header.zone_name.empty()) report.zone = header.zone_name;
  auto topics = AssembleParts(header, std::move(body->topic_config_serialize_wrapper), request.peer()->id());
  if (!topics.ok()) {
    return net::ErrorResponse(ResponseCode::kSystemError, std::string(topics.status().text()));
  }
  if (!topics->has_value()) return {};
  report.topics = **std::move(topics);
  report.complete = header.complete.value_or(false) || header.topics_parts.value_or(1) > 1;
  report.running_since = header.running_since;
  report.peer = request.peer()->id();

  const bool peer_is_new = broker_peers_.emplace(report.peer, request.peer()).second;
  RegisterResult result = table_.Register(report, deps_.env.clock().Monotonic());
  if (result.outcome == RegisterOutcome::kRejected) {
    return net::ErrorResponse(ResponseCode::kSystemError, "register broker failed");
  }
  const bool name_in_use = result.outcome == RegisterOutcome::kNameInUse;
  if (peer_is_new && !name_in_use) {
    deps_.env.log().Info("broker registered", {{"broker", report.broker_name},
                                               {"id", report.broker_id},
                                               {"address", report.broker_addr},
                                               {"cluster", report.cluster}});
  }
  // The connection may have closed while the request was waiting for this executor.
  if (request.peer()->closed()) PeerClosed(report.peer);
  if (name_in_use) return NameInUse(report, result.name_holder);
  SendNotices(result.notices);

  proto::RegisterBrokerResponseHeader reply_header;
  reply_header.master_addr = result.master_addr;
  reply_header.ha_server_addr = result.master_ha_addr;
  net::Response response = net::HeaderResponse(reply_header);
  if (deps_.options.Get()->return_order_topic_config_to_broker) {
    if (auto order = deps_.kv.List(kOrderTopicNamespace)) {
      response.body.emplace_back(proto::EncodeBody(proto::KVTable{std::move(*order)}));
    }
  }
  return response;
}

// Collects the parts of a registration. Returns all topics after the last part and nullopt before it, so the
// table never contains only some of a broker's topics.
Result<std::optional<RouteHandlers::Topics>> RouteHandlers::AssembleParts(
    const proto::RegisterBrokerRequestHeader& header, Topics topics, uint64_t peer) {
  const int32_t part = header.topics_part.value_or(0);
  const int32_t parts = header.topics_parts.value_or(1);
  if (parts <= 1) {
    partial_registrations_.erase(peer);
    return std::optional(std::move(topics));
  }
  PartialRegistration& partial = partial_registrations_[peer];
  if (part == 0) {
    partial = {};
    partial.broker_name = header.broker_name;
    partial.broker_addr = header.broker_addr;
    partial.expected = parts;
    partial.since = deps_.env.clock().Monotonic();
  }
  const bool too_many =
      partial.topics.topic_config_table.size() > limits::kTopicsMax || parts > limits::kRegistrationPartsMax;
  const bool mismatch = parts != partial.expected || header.broker_name != partial.broker_name ||
                        header.broker_addr != partial.broker_addr;
  if (part != partial.parts || part >= parts || mismatch || too_many) {
    partial_registrations_.erase(peer);
    return Status(StatusCode::kInvalidArgument,
                  too_many
                      ? StrCat("register broker failed: more than ", limits::kTopicsMax, " topics or ",
                               limits::kRegistrationPartsMax, " parts")
                      : StrCat("register broker failed: part ", part, " of ", parts, " is out of order"));
  }
  auto reservation = ReserveForPart(peer, BytesOf(topics));
  if (!reservation) {
    partial_registrations_.erase(peer);
    return Status(StatusCode::kResourceExhausted,
                  "register broker failed: too many multi-part registrations in progress; try again later");
  }
  partial.reservation.push_back(*std::move(reservation));
  ++partial.parts;
  partial.topics.data_version = topics.data_version;
  partial.topics.topic_config_table.merge(topics.topic_config_table);
  partial.topics.topic_queue_mapping_info_map.merge(topics.topic_queue_mapping_info_map);
  if (partial.parts < parts) return std::optional<Topics>();
  std::optional<Topics> all_topics = std::move(partial.topics);
  partial_registrations_.erase(peer);
  return all_topics;
}

std::optional<MemoryBudget::Units> RouteHandlers::ReserveForPart(uint64_t peer, size_t bytes) {
  if (auto reservation = partial_budget_.TryTake(bytes)) return reservation;
  const MonoTime now = deps_.env.clock().Monotonic();
  std::erase_if(partial_registrations_, [peer, now](const auto& other) {
    return other.first != peer && now - other.second.since > kPartialRegistrationTimeout;
  });
  return partial_budget_.TryTake(bytes);
}

net::Response RouteHandlers::UnregisterBroker(const proto::UnRegisterBrokerRequestHeader& header,
                                              net::ServerRequest& request) {
  SendNotices(
      table_.Unregister({header.cluster_name, header.broker_name, header.broker_addr, header.broker_id}));
  deps_.env.log().Info("broker unregistered", {{"broker", header.broker_name},
                                               {"id", header.broker_id},
                                               {"address", header.broker_addr},
                                               {"peer", request.peer()->remote().ToString()}});
  return {};
}

net::Response RouteHandlers::Heartbeat(const proto::BrokerHeartbeatRequestHeader& header,
                                       net::ServerRequest&) {
  table_.Heartbeat({header.cluster_name, header.broker_name, header.broker_addr},
                   deps_.env.clock().Monotonic());
  return {};
}

net::Response RouteHandlers::QueryVersion(const proto::QueryDataVersionRequestHeader& header,
                                          net::ServerRequest& request) {
  const auto theirs = proto::DecodeBody<proto::DataVersion>(request.command().body);
  if (!theirs.ok())
    return net::ErrorResponse(ResponseCode::kSystemError, std::string(theirs.status().text()));
  const RouteTable::VersionCheck check =
      table_.QueryVersion({header.cluster_name, header.broker_name, header.broker_addr, header.broker_id},
                          *theirs, deps_.env.clock().Monotonic());
  net::Response response = net::HeaderResponse(proto::QueryDataVersionResponseHeader{check.changed});
  if (check.stored_version) response.body.emplace_back(proto::EncodeBody(*check.stored_version));
  return response;
}

net::Response RouteHandlers::WipeWritePerm(const proto::WipeWritePermOfBrokerRequestHeader& header,
                                           net::ServerRequest& request) {
  const int32_t count = table_.WipeWritePermission(header.broker_name);
  deps_.env.log().Info(
      "write permission wiped",
      {{"broker", header.broker_name}, {"topics", count}, {"peer", request.peer()->remote().ToString()}});
  return net::HeaderResponse(proto::WipeWritePermOfBrokerResponseHeader{count});
}

net::Response RouteHandlers::AddWritePerm(const proto::AddWritePermOfBrokerRequestHeader& header,
                                          net::ServerRequest& request) {
  const int32_t count = table_.AddWritePermission(header.broker_name);
  deps_.env.log().Info(
      "write permission added",
      {{"broker", header.broker_name}, {"topics", count}, {"peer", request.peer()->remote().ToString()}});
  return net::HeaderResponse(proto::AddWritePermOfBrokerResponseHeader{count});
}

net::Response RouteHandlers::DeleteTopic(const proto::DeleteTopicFromNamesrvRequestHeader& header,
                                         net::ServerRequest& request) {
  table_.DeleteTopic(header.topic, header.cluster_name);
  deps_.env.log().Info("topic deleted", {{"topic", header.topic},
                                         {"cluster", header.cluster_name},
                                         {"peer", request.peer()->remote().ToString()}});
  return {};
}

net::Response RouteHandlers::RegisterTopic(const proto::RegisterTopicRequestHeader& header,
                                           net::ServerRequest& request) {
  const auto route = proto::DecodeBody<proto::TopicRouteData>(request.command().body);
  if (!route.ok()) return net::ErrorResponse(ResponseCode::kSystemError, std::string(route.status().text()));
  table_.RegisterTopic(header.topic, route->queue_datas);
  return {};
}

void RouteHandlers::PeerClosed(uint64_t peer) {
  partial_registrations_.erase(peer);
  if (broker_peers_.erase(peer) == 0) return;
  if (BugInjected(Bug::kDeadBrokerRouted)) return;
  const std::vector<MinIdNotice> notices = table_.ConnectionClosed(peer);
  Publish();
  deps_.env.log().Info("broker connection closed", {{"peer_id", peer}});
  SendNotices(notices);
}

void RouteHandlers::StartScan() {
  deps_.route.Post([this] { ArmScan(); });
}

void RouteHandlers::StopScan() { scan_timer_.Cancel(); }

void RouteHandlers::ArmScan() {
  const MonoTime next = deps_.env.clock().Monotonic() + deps_.options.Get()->scan_not_active_broker_interval;
  scan_timer_ = deps_.route.PostAt(next, [this] {
    Scan();
    ArmScan();
  });
}

void RouteHandlers::Scan() {
  const RouteTable::Expired expired = table_.Expire(deps_.env.clock().Monotonic());
  Publish();
  if (expired.brokers.empty()) return;
  for (const BrokerKey& broker : expired.brokers) {
    deps_.env.log().Warn("broker heartbeat timed out; removed the broker from routes",
                         {{"broker", broker.broker_name}, {"address", broker.broker_addr}});
  }
  for (const uint64_t peer : expired.peers) {
    const auto connection = broker_peers_.find(peer);
    if (connection != broker_peers_.end()) connection->second->Close();
  }
  SendNotices(expired.notices);
}

void RouteHandlers::Publish() { snapshot_.Set(table_.Snapshot()); }

void RouteHandlers::SendNotices(const std::vector<MinIdNotice>& notices) {
  if (notices.empty() || !deps_.options.Get()->notify_min_broker_id_changed) return;
  for (const MinIdNotice& notice : notices) {
    proto::NotifyMinBrokerIdChangeRequestHeader header;
    header.min_broker_id = notice.min_id;
    header.broker_name = notice.broker_name;
    header.min_broker_addr = notice.min_addr;
    header.offline_broker_addr = notice.offline_addr;
    header.ha_broker_addr = notice.ha_addr;
    for (const uint64_t peer : notice.recipients) {
      const auto connection = broker_peers_.find(peer);
      if (connection == broker_peers_.end()) continue;
      connection->second->Oneway(proto::MakeRequest(RequestCode::kNotifyMinBrokerIdChange, header));
    }
  }
}

}  // namespace orbitmq::namesrv
