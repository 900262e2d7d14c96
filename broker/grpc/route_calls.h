// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/grpc/client_session.h"
#include "remoting/grpc/service_schema.h"

// The calls that tell a client where a topic's queues are. Every queue has the endpoints that the client
// itself sent, so one address behind a load balancer or a port mapping is enough. Threads: the session's
// executor.
namespace orbitmq::broker::grpc {

Async<pb::QueryRouteResponse> QueryRoute(ClientSession& session, net::GrpcRequest& rpc,
                                         pb::QueryRouteRequest request);
// Every consumer gets every broker, because pops need no exclusive owner.
Async<pb::QueryAssignmentResponse> QueryAssignment(ClientSession& session, net::GrpcRequest& rpc,
                                                   pb::QueryAssignmentRequest request);

}  // namespace orbitmq::broker::grpc
