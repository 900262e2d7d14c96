// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/grpc/grpc_context.h"
#include "common/base/mutex.h"
#include "common/env/async.h"
#include "common/env/log_throttle.h"
#include "remoting/grpc/grpc_call.h"

namespace orbitmq::broker::grpc {

class ClientSession;
struct SessionShard;

// Serves apache.rocketmq.v2.MessagingService, the protocol of RocketMQ's 5.x clients, on grpcServerPort
// (decision 0154). It authenticates each call and passes it to the session of its client, which translates it
// into remoting requests.
//
// Threads: calls arrive on all I/O executors, and a leaf lock guards the table of sessions. Call BeginStop
// before those executors stop, and destroy the endpoint afterwards.
class GrpcEndpoint final {
 public:
  // Returns null if grpcServerPort is 0, or if it is the standard port and in use. `context.server` must have
  // started. Errors: those of Network::Listen.
  static Result<std::unique_ptr<GrpcEndpoint>> Start(GrpcContext context, const std::vector<Executor*>& io);
  GrpcEndpoint(GrpcContext context, const std::vector<Executor*>& io);
  ~GrpcEndpoint();

  // The paths of all calls, in the order of GrpcCall::Head::method.
  static std::vector<net::GrpcMethod> Methods();

  const Endpoint& address() const { return address_; }
  // Stops accepting connections and tells the clients to reconnect. Calls in flight continue. Threads: any.
  void BeginStop();
  // After BeginStop: waits until no popped message depends on this endpoint, or until `deadline`.
  Async<Done> AwaitReceives(Executor& loop, MonoTime deadline);

 private:
  struct Client {
    std::shared_ptr<ClientSession> session;
    net::PrincipalRef principal;  // Of its last call; null if that failed to authenticate.
  };
  Status Listen();
  void CloseListener();
  // Keeps the port closed while the broker is isolated, so that clients and load balancers try another one.
  void FollowIsolation(Executor& loop);
  void OnRequest(net::GrpcRequest request);
  Result<net::PrincipalRef> Authenticate(net::GrpcCall& call);
  net::PrincipalRef LastPrincipalOf(const std::string& key);
  Result<std::shared_ptr<ClientSession>> SessionOf(const net::GrpcCall& call,
                                                   const net::PrincipalRef& principal);
  Status AdmitClient(Holder holder) ORBITMQ_REQUIRES(mutex_);
  void Release(const std::string& key, const ClientSession& session);

  const GrpcContext context_;
  std::map<const Executor*, std::unique_ptr<SessionShard>> shards_;
  const Endpoint address_;
  Timer isolation_timer_;
  LogThrottle listen_failure_throttle_;
  Mutex mutex_;
  std::unique_ptr<Listener> listener_ ORBITMQ_GUARDED_BY(mutex_);
  bool stopping_ ORBITMQ_GUARDED_BY(mutex_) = false;
  // By host, user and client id, so that a client cannot take over another's session by using its id.
  std::map<std::string, Client> clients_ ORBITMQ_GUARDED_BY(mutex_);
  uint64_t last_session_id_ ORBITMQ_GUARDED_BY(mutex_) = 0;
};

}  // namespace orbitmq::broker::grpc
