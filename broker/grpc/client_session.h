// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/grpc/broker_links.h"
#include "broker/grpc/cluster_view.h"
#include "broker/grpc/deliveries.h"
#include "broker/grpc/session_executor.h"
#include "broker/grpc/telemetry.h"
#include "common/env/log_throttle.h"
#include "remoting/grpc/grpc_call.h"

namespace orbitmq::broker::grpc {

// What the sessions on one I/O executor share.
struct SessionShard final {
  SessionShard(const GrpcContext& context, Executor& executor)
      : io(executor), queue(executor, context.env.clock()), cluster(context, executor) {}
  Executor& io;
  FairQueue queue;
  ClusterView cluster;
};

// The state of one gRPC client: its connections to the brokers, its settings and the messages that are
// renewed for it. It is not tied to a gRPC connection, so it survives a reconnect. No call depends on earlier
// ones, except that only the session that delivered a message renews it.
//
// Threads: the shard's executor, or any thread after that has stopped.
class ClientSession final : public std::enable_shared_from_this<ClientSession> {
 public:
  // For requests that no call is waiting for.
  static constexpr Duration kBackgroundTimeout = std::chrono::seconds(5);

  struct Options {
    ClientDescription client;
    Endpoint address;
    uint64_t connection_id = 0;  // Of the first call.
    net::PrincipalRef principal;
    // Asks the owner to release the session, which ends its calls with UNAVAILABLE. May be called repeatedly.
    std::function<void(const ClientSession&)> on_end;
  };
  ClientSession(const GrpcContext& context, SessionShard& shard, Options options);

  // Call for each request message, before its handler.
  void OnRequest(const net::GrpcCall& call, net::PrincipalRef principal);
  // Whether the client has sent a request on this call's connection after `time`.
  bool UsedConnectionAfter(const net::GrpcCall& call, MonoTime time) const;
  // Returns the messages that are being renewed to their queues. The session then ends within seconds.
  Async<Done> Terminate();

  const GrpcContext& context() const { return context_; }
  Executor& io() { return io_; }
  MonoTime now() const { return context_.env.clock().Monotonic(); }
  ClusterView& cluster() { return cluster_; }
  BrokerLinks& links() { return links_; }
  Renewals& renewals() { return renewals_; }
  Telemetry& telemetry() { return telemetry_; }

  // Starts a task, which is abandoned if the session ends.
  template <class T>
  void Run(Async<T> task, std::type_identity_t<Completion<T>> done = {}) {
    Spawn(io_, weak_from_this(), std::move(task), std::move(done));
  }
  // Runs the tasks concurrently and returns the status of each.
  Async<std::vector<Status>> RunAll(std::vector<Async<Done>> tasks);

  // What a call is about to do. Either name may be null.
  struct Access {
    int32_t code = 0;  // The remoting request that stands for the call in the audit log.
    net::Action action = net::Action::kSub;
    const pb::Resource* topic = nullptr;
    const pb::Resource* group = nullptr;
    net::ActionSet alternatives = 0;
  };
  // Validates the names and checks the client's rights. Every call does this first, so that a client without
  // rights learns nothing about the cluster and creates no group.
  Status Check(const Access& access) const;

  // Like BrokerLinks::Call. A failure that suggests an outdated route also refreshes that of `topic`.
  // `on_arrival` sees a successful response before it waits for the session's turn.
  Async<proto::Command> Call(std::string topic, TopicMaster master, proto::Command request, Duration timeout,
                             UniqueFunction<void(const proto::Command&)> on_arrival = {});
  // The same for the current master of a replica group. Also fails like ClusterView::FindMaster.
  Async<proto::Command> CallByName(std::string topic, std::string broker_name, proto::Command request,
                                   Duration timeout);
  // The time until the call's deadline, within sensible bounds.
  Duration TimeLeft(const net::GrpcCall& call) const;

  // Logs, at a limited rate, that a message cannot be converted for the client.
  void WarnOfUndeliverable(const Delivery& delivery, const Status& why);

 private:
  void ScheduleTick();
  void Tick();

  const GrpcContext& context_;
  SessionExecutor io_;
  ClusterView& cluster_;
  const std::function<void(const ClientSession&)> on_end_;
  BrokerLinks links_;
  Renewals renewals_{*this};
  Telemetry telemetry_;
  struct UsedConnection {
    std::weak_ptr<net::Peer> peer;
    MonoTime last_request{};
  };
  std::map<uint64_t, UsedConnection> connections_;  // The client's open gRPC connections, by id.
  MonoTime last_request_{};
  MonoTime last_connected_{};
  bool started_ = false;
  bool terminated_ = false;
  LogThrottle log_throttle_;
  Timer tick_;
};

}  // namespace orbitmq::broker::grpc
