// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/route_calls.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/limits.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker::grpc {
namespace {

// Falls back to the address of the client's socket.
Result<pb::Endpoints> EndpointsToEcho(pb::Endpoints requested, const net::GrpcCall& call) {
  if (requested.addresses.empty()) {
    const Endpoint local = call.peer()->local();
    const bool ipv6 = local.host.find(':') != std::string::npos;
    return pb::Endpoints{ipv6 ? pb::AddressScheme::kIpv6 : pb::AddressScheme::kIpv4,
                         {{local.host, local.port}}};
  }
  constexpr size_t kAddressOverheadBytes = 8;
  size_t bytes = 0;
  for (const pb::Address& address : requested.addresses) bytes += address.host.size() + kAddressOverheadBytes;
  if (bytes <= limits::kGrpcEndpointBytesMax) return requested;
  return GrpcError(pb::Code::kIllegalAccessPoint, "the endpoints exceed ", limits::kGrpcEndpointBytesMax,
                   " bytes; list fewer addresses");
}

std::vector<pb::MessageType> AcceptedTypes(const TopicLayout& layout) {
  if (layout.type != pb::MessageType::kUnspecified) return {layout.type};
  return {pb::MessageType::kNormal, pb::MessageType::kFifo, pb::MessageType::kDelay,
          pb::MessageType::kTransaction};
}

pb::Permission PermissionOf(const TopicMaster& master, QueueId id) {
  if (id < master.read_queues)
    return id < master.write_queues ? pb::Permission::kReadWrite : pb::Permission::kRead;
  return id < master.write_queues ? pb::Permission::kWrite : pb::Permission::kNone;
}

// Clients hash a message group over the writable queues of their route, so those of a replica group without a
// master stay in it.
std::vector<TopicMaster> RoutedGroups(const TopicLayout& layout) {
  std::vector<TopicMaster> groups = layout.masters;
  for (const net::RingSegment& segment : layout.ring) {
    auto group = std::ranges::find(groups, segment.broker_name, &TopicMaster::name);
    if (group == groups.end()) group = groups.insert(group, TopicMaster{.name = segment.broker_name});
    group->write_queues = segment.queue_count;
  }
  std::ranges::sort(groups, {}, &TopicMaster::name);
  return groups;
}

// After an error, clients keep their previous route.
Status NoMasterError(const std::string& topic) {
  return GrpcError(pb::Code::kHaNotAvailable, "no replica group of topic ", topic, " has a master");
}

}  // namespace

Async<pb::QueryRouteResponse> QueryRoute(ClientSession& session, net::GrpcRequest& rpc,
                                         pb::QueryRouteRequest request) {
  const Status allowed = session.Check({proto::RequestCode::kGetTopicConfig, net::Action::kPub,
                                        &request.topic, nullptr, net::SetOf(net::Action::kSub)});
  if (!allowed.ok()) co_return allowed;
  const Result<pb::Endpoints> endpoints = EndpointsToEcho(std::move(request.endpoints), *rpc.call);
  if (!endpoints.ok()) co_return endpoints.status();
  session.cluster().Refresh(request.topic.name);
  auto lookup = session.cluster().FindTopic(request.topic.name);
  const Result<TopicLayoutRef> layout = co_await lookup;
  if (!layout.ok()) co_return layout.status();
  if ((*layout)->masters.empty()) co_return NoMasterError(request.topic.name);
  if (rpc.call->closed()) co_return Status(StatusCode::kCancelled, "the client cancelled the call");
  session.telemetry().RecordRouteQuery(request.topic.name);
  pb::QueryRouteResponse response{.status = ToClientStatus({})};
  for (const TopicMaster& master : RoutedGroups(**layout)) {
    for (QueueId id = 0; id < std::max({master.read_queues, master.write_queues, 1}); ++id) {
      response.message_queues.push_back({request.topic,
                                         id,
                                         PermissionOf(master, id),
                                         {master.name, 0, *endpoints},
                                         AcceptedTypes(**layout)});
    }
  }
  co_return response;
}

Async<pb::QueryAssignmentResponse> QueryAssignment(ClientSession& session, net::GrpcRequest& rpc,
                                                   pb::QueryAssignmentRequest request) {
  const Status allowed = session.Check(
      {proto::RequestCode::kQueryAssignment, net::Action::kSub, &request.topic, &request.group});
  if (!allowed.ok()) co_return allowed;
  const Result<pb::Endpoints> endpoints = EndpointsToEcho(std::move(request.endpoints), *rpc.call);
  if (!endpoints.ok()) co_return endpoints.status();
  auto lookup = session.cluster().FindTopic(request.topic.name);
  const Result<TopicLayoutRef> layout = co_await lookup;
  if (!layout.ok()) co_return layout.status();
  if ((*layout)->masters.empty()) co_return NoMasterError(request.topic.name);
  session.leases().AddTopic(request.topic.name);
  pb::QueryAssignmentResponse response{.status = ToClientStatus({})};
  for (const TopicMaster& master : (*layout)->masters) {
    if (master.read_queues == 0) continue;
    auto find_group = session.cluster().FindGroup(master, request.group.name);
    const Result<GroupRef> group = co_await find_group;
    // An ordered group gets one assignment per queue, so that the client receives from them in parallel.
    const bool ordered = group.ok() && (*group)->consume_message_orderly && !proto::LiteSettingsOf(**group);
    for (QueueId id = 0; id < (ordered ? master.read_queues : 1); ++id) {
      response.assignments.push_back({{request.topic,
                                       ordered ? id : proto::kPopAnyQueue,
                                       PermissionOf(master, id),
                                       {master.name, 0, *endpoints},
                                       AcceptedTypes(**layout)}});
    }
  }
  if (!response.assignments.empty()) co_return response;
  co_return GrpcError(pb::Code::kForbidden, "topic ", request.topic.name, " has no readable queue");
}

}  // namespace orbitmq::broker::grpc
