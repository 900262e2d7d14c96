// SPDX-License-Identifier: Apache-2.0
// Queries for the replica groups that controllers manage.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/query/cluster/controller_search.h"

namespace orbitmq::tools {

// Fetches the leader's view of the selected groups. Returns kNotFound for an unknown `broker_name`.
Result<proto::BrokerReplicasInfo> FetchReplicaGroups(Cluster& cluster, const std::vector<Endpoint>& addresses,
                                                     const ReplicaGroupFilter& filter);

// All groups that the controllers of a broker that matches `filter` show to the caller, including stopped
// ones. Empty if there are no controllers or the query fails, which is reported.
std::map<std::string, proto::ReplicasInfo> ControlledGroups(Cluster& cluster,
                                                            const ReplicaGroupFilter& filter);

Result<proto::ReplicasInfo> FetchReplicaGroup(Cluster& cluster, const std::vector<Endpoint>& addresses,
                                              const std::string& name);

// Returns the cluster name for a request to `leader`, or an empty string if it is unknown. OrbitMQ's
// controller does not need it.
std::string ClusterFor(Cluster& cluster, const ControllerState& leader, const ReplicaGroupFilter& filter);

}  // namespace orbitmq::tools
