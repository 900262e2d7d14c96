// SPDX-License-Identifier: Apache-2.0
// Changes the master of a replica group that has no controller.
#pragma once

#include <string>
#include <vector>

#include "tools/admin/actions/master_switch.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

struct PreparedSwitch {
  std::string broker;
  std::vector<ProbedReplica> members;  // The indexes in `plan` refer to these.
  SwitchPlan plan;
  std::string description;  // Completes the sentence "This will ...".
};

// Like PreparedSwitch, for a former master that becomes a slave.
struct PreparedRejoin {
  std::string broker;
  std::vector<ProbedReplica> members;
  ProbedReplica returning;
  RejoinPlan plan;
  std::string description;
};

struct SwitchResult {
  Status status{};
  // The members, in the same order. Empty after a dry run or if the roles could not be changed.
  std::vector<ProbedReplica> before{};
  std::vector<ProbedReplica> after{};
};

// Queries the members and chooses the new master. Changes nothing.
Result<PreparedSwitch> PrepareSwitch(Cluster& cluster, const std::string& broker,
                                     const SwitchOptions& options);

// Restores the old master if the promotion fails. Ignores interrupts, because stopping halfway would leave
// the group without a master.
SwitchResult ApplySwitch(Cluster& cluster, const PreparedSwitch& prepared);

// Changes nothing. See PlanRejoin for `role`.
Result<PreparedRejoin> PrepareRejoin(Cluster& cluster, const std::string& broker, const Endpoint& address,
                                     const std::string& role);

SwitchResult ApplyRejoin(Cluster& cluster, const PreparedRejoin& prepared);

}  // namespace orbitmq::tools
