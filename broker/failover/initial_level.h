// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "broker/failover/replica_dependencies.h"
#include "common/env/async.h"
#include "common/env/lifetime.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/nameserver_list.h"
#include "remoting/stubs/route_resolver.h"

namespace orbitmq::broker {

// Finds the format level of a broker that has started on an empty directory: its initialFormatLevel, or that
// of the oldest server that it joins (decision 0171). A master with a fixed role takes the level itself. A
// slave takes its master's, and an elected broker offers it to the controllers.
//
// Threads: the loop, except for the accessors.
class InitialLevel final {
 public:
  struct Dependencies {
    const ReplicaDependencies& broker;
    const net::NameserverList& nameservers;
    net::RpcClient& rpc;
    net::RouteResolver& resolver;
  };
  explicit InitialLevel(Dependencies deps);

  // Call it before each registration. Surveys the cluster unless the level is known, and calls `proceed`
  // afterwards, so that no client finds the broker at a lower level. Once a survey has reached a NameServer,
  // later ones delay nothing, because a server may stay unreachable.
  void BeforeRegistration(Task proceed);

  // What this broker would accept, for the surveys of others. Empty if it had data when it started.
  std::optional<int32_t> proposed() const;
  // The same, once every server has responded.
  std::optional<int32_t> settled() const { return settled_.load() ? proposed() : std::nullopt; }

 private:
  Async<Done> Settle();
  // Fails if a server that may lower the level is unreachable.
  Async<int32_t> Survey();
  Async<int32_t> LevelAllowedBy(Endpoint server);

  const Dependencies deps_;
  const bool is_new_;
  std::atomic<int32_t> level_;
  std::atomic<bool> settled_;
  bool surveying_ = false;
  bool reached_cluster_ = false;
  std::vector<Task> waiting_;
  std::map<Endpoint, MonoTime> silent_since_;  // The servers that were reached, but stated no version.
  LogThrottle failure_throttle_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
