// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

#include "broker/standby/replica_group.h"
#include "broker/standby/role_view.h"
#include "broker/stats/broker_stats.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Forwards sends to the new master if this broker was master until recently (RoleView::RecentlyDemoted).
// Producers refresh their routes only every 30 s, and a planned master switch should cost them an extra hop,
// not an error. A request waits here for up to kRelayTimeout, which is shorter than the clients' default
// timeout, until the other broker leads. After that it is rejected, as on any slave. The new master stores
// this broker's address as the message's born host.
//
// Under a controller, every broker other than the master forwards requests at all times. Two brokers may then
// each believe that the other is the master, so a request is forwarded at most one hop. If this broker
// becomes master in the meantime, it serves the request itself. One-way offset commits are dropped.
//
// Threads: Handle from any thread; everything else on the RpcClient's loop.
// Invariant: a request is forwarded again only if the master rejected it or never received it.
class SendForwarder final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    const BrokerIdentity& identity;
    ReplicaGroup& replicas;
    net::RpcClient& rpc;
    const RoleView& role_view;
    BrokerStats& stats;
  };
  explicit SendForwarder(Dependencies deps) : deps_(deps) {}

  // Handles a send or a send-back.
  void Handle(net::ServerRequest request) { Enqueue(std::move(request), {}); }
  // Used under a controller, and for changes of users. `serve` is called on the loop.
  void Handle(net::ServerRequest request, net::RequestHandler serve);

 private:
  struct Job {
    net::ServerRequest request;
    MonoTime deadline;
    net::RequestHandler serve;  // Empty without a controller.
    Timer timer;
  };
  using JobRef = std::shared_ptr<Job>;
  void Enqueue(net::ServerRequest request, net::RequestHandler serve);
  void Forward(const JobRef& job);
  bool HasTimeToRetry(const Job& job) const;
  void Retry(const JobRef& job);
  void OnResponse(const JobRef& job, Result<proto::Command> reply);

  static constexpr Duration kRelayTimeout = std::chrono::milliseconds(2500);
  static constexpr Duration kRetryInterval = std::chrono::milliseconds(20);
  Dependencies deps_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
