// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>

#include "broker/grpc/cluster_view.h"
#include "broker/grpc/grpc_context.h"
#include "remoting/rpc/local_client.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::broker::grpc {

// The remoting connections of one gRPC client: an in-process one to this broker, and a socket to each other
// broker that the client uses. Every broker therefore sees the client as a peer of its own, applies its
// limits to it, and can send it transaction checks. Destroying this object closes the connections.
//
// Threads: the I/O executor given to the constructor, on which all callbacks run.
class BrokerLinks final {
 public:
  // Responds to a broker's request. Empty if the request is one-way.
  using Respond = UniqueFunction<void(proto::Command response)>;
  struct Options {
    Endpoint client;
    std::string client_id;        // Printable.
    net::PrincipalRef principal;  // Null for an anonymous client.
    std::function<void(proto::Command request, Respond respond)> on_request;
    // This broker has closed the client's connection, for example because its user has lost a right.
    std::function<void()> on_closed;
  };
  BrokerLinks(const GrpcContext& context, Executor& io, Options options);

  // The same user, with their current rights.
  void set_principal(net::PrincipalRef principal) { options_.principal = std::move(principal); }
  const net::PrincipalRef& principal() const { return options_.principal; }
  // Checks the client's rights for `request` with this broker's ACLs. Fails with kPermissionDenied.
  Status Authorize(const net::RequestKind& kind, const proto::Command& request) const;

  // Sends a request on behalf of the client. A response with an error code becomes a Status with that wire
  // code. Other errors: those of LocalClient::Call, RpcClient::Call and Authorize.
  void Call(const TopicMaster& to, proto::Command request, Duration timeout, Completion<proto::Command> done);

 private:
  net::RpcClient& Remote();

  const GrpcContext& context_;
  Executor& io_;
  Options options_;
  std::unique_ptr<net::LocalClient> local_;
  std::unique_ptr<net::RpcClient> remote_;  // Created on first use.
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker::grpc
