// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/grpc/client_session.h"
#include "remoting/grpc/service_schema.h"

// The calls of gRPC producers. Threads: the session's executor.
namespace orbitmq::broker::grpc {

// The position of a half message. Clients treat it as an opaque id and hand it back, so any endpoint can end
// the transaction at any time. Format: docs/internals/wire-format/grpc.md "Transaction ids".
struct TransactionPosition {
  std::string broker_name{};
  int64_t queue_offset = 0;
  int64_t log_offset = 0;
  bool from_check = false;  // The id came with a check. Some clients do not mark their response to one.
};
std::string EncodeTransactionId(const TransactionPosition& position);
// Fails with INVALID_TRANSACTION_ID.
Result<TransactionPosition> ParseTransactionId(std::string_view id);

Async<pb::SendMessageResponse> SendMessage(ClientSession& session, net::GrpcRequest& rpc,
                                           pb::SendMessageRequest request);
// Succeeds only after the broker has made the decision durable.
Async<pb::StatusResponse> EndTransaction(ClientSession& session, net::GrpcRequest& rpc,
                                         pb::EndTransactionRequest request);
Async<pb::RecallMessageResponse> RecallMessage(ClientSession& session, net::GrpcRequest& rpc,
                                               pb::RecallMessageRequest request);

}  // namespace orbitmq::broker::grpc
