// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/config/broker_identity.h"
#include "common/env/async.h"
#include "common/env/lifetime.h"
#include "remoting/protocol/bodies/topics/topic_consumers.h"
#include "remoting/stubs/route_resolver.h"

namespace orbitmq::broker {

// Finds the clustering groups that consume a topic at the cluster's other replica groups (decision 0161).
// Threads: any. Destroy it after the resolver's loop has stopped.
class RemoteConsumers final {
 public:
  struct Dependencies {
    Executor& loop;
    const BrokerIdentity& identity;
    net::RouteResolver& resolver;
    net::RpcClient& rpc;
    std::function<std::optional<std::set<std::string>>()>
        replica_groups;  // See ClusterTables::ReplicaGroups.
  };
  explicit RemoteConsumers(Dependencies deps) : deps_(std::move(deps)) {}

  struct Found {
    proto::TopicConsumers consumers{};
    bool complete = true;  // False if a replica group has no master, so that routes may omit it.
  };
  // Calls `done` on the loop. Fails unless a NameServer and each replica group in a topic's route respond.
  void Find(std::vector<std::string> topics, Completion<Found> done);

 private:
  Async<bool> AllGroupsHaveMasters();
  Async<Found> Fetch(std::vector<std::string> topics);

  const Dependencies deps_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
