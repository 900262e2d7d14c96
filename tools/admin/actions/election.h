// SPDX-License-Identifier: Apache-2.0
// Has the controllers hand a replica group over to a chosen replica.
#pragma once

#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/query/cluster/controller_search.h"

namespace orbitmq::tools {

struct ElectionPlan {
  std::vector<Endpoint> controllers;
  ReplicaGroupFilter group;
  BrokerId candidate = 0;
  std::string description;  // Completes the sentence "This will ...".
  std::string data_loss{};  // Empty if the candidate is in sync.
};

struct ElectionResult {
  proto::ElectMasterRequestHeader request{};
  net::AdminStub::Election election{};
};

// Changes nothing. `group` must have a `broker_name`. `wanted` is a broker id or host:port.
Result<ElectionPlan> PlanElection(Cluster& cluster, const std::vector<Endpoint>& controllers,
                                  const ReplicaGroupFilter& group, const std::string& wanted);

// Like PlanElection, for the healthy in-sync slave with the least lag. kFailedPrecondition if there is none.
Result<ElectionPlan> PlanHandOver(Cluster& cluster, const std::vector<Endpoint>& controllers,
                                  const ReplicaGroupFilter& group);

// Queries the broker itself, because a shutdown hook knows only its loopback address, which the controllers
// do not list. kFailedPrecondition if the broker is not a member of the replica group `name`.
Result<bool> ActsAsMaster(Cluster& cluster, const Endpoint& broker, const std::string& name);

Result<ElectionResult> ApplyElection(Cluster& cluster, const ElectionPlan& plan);

}  // namespace orbitmq::tools
