// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/grpc/client_session.h"
#include "remoting/grpc/service_schema.h"

// The calls of gRPC consumers, which map to pop requests. Threads: the session's executor.
namespace orbitmq::broker::grpc {

// Writes the status and the messages to the call. After an error it has written nothing.
Async<Done> ReceiveMessage(ClientSession& session, net::GrpcRequest& rpc, pb::ReceiveMessageRequest request);
Async<pb::AckMessageResponse> AckMessage(ClientSession& session, net::GrpcRequest& rpc,
                                         pb::AckMessageRequest request);
Async<pb::ChangeInvisibleDurationResponse> ChangeInvisibleDuration(
    ClientSession& session, net::GrpcRequest& rpc, pb::ChangeInvisibleDurationRequest request);
Async<pb::StatusResponse> ForwardMessageToDeadLetterQueue(ClientSession& session, net::GrpcRequest& rpc,
                                                          pb::ForwardMessageToDeadLetterQueueRequest request);

}  // namespace orbitmq::broker::grpc
