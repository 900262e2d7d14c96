// SPDX-License-Identifier: Apache-2.0
// Chooses the masters of the replica groups, so that no host has more than its share.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "orbitmq/result.h"
#include "tools/admin/query/cluster/controller_state.h"

namespace orbitmq::tools {

struct MasterMove {
  std::string group;
  ReplicaState from;
  ReplicaState to;  // A healthy in-sync slave.
};

// Without `avoided_host`, returns moves after which the masters are spread as evenly as the healthy replicas
// allow. With it, moves only the masters of that host, each to a host with the fewest. Does no I/O.
// Errors: kFailedPrecondition if a group has no master, or a master cannot leave `avoided_host`; kNotFound if
// no replica is on that host.
Result<std::vector<MasterMove>> PlanMasterMoves(const std::map<std::string, proto::ReplicasInfo>& groups,
                                                const std::string& avoided_host);

}  // namespace orbitmq::tools
