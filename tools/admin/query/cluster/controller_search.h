// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/query/cluster/controller_state.h"

namespace orbitmq::tools {

// Finds the controllers and their leader.

// Selects replica groups by name, or else by cluster.
struct ReplicaGroupFilter {
  std::optional<std::string> broker_name{};
  std::optional<std::string> cluster_name{};
};

// Returns the controllerAddr setting of a broker that the NameServers list. Brokers that match `filter` are
// queried first, because other brokers may use different controllers.
Result<std::vector<Endpoint>> ControllerAddresses(Cluster& cluster, const ReplicaGroupFilter& filter);

// Fetches the state of these controllers and their peers. Returns one entry per peer, or one per address if
// no controller responds.
std::vector<ControllerState> QueryControllers(AdminConnection& admin, const std::vector<Endpoint>& addresses);

// Calls `request` with the leader and returns its result. If there is no leader, or `request` fails with
// CONTROLLER_NOT_LEADER, retries for the typical duration of an election.
Status WithLeader(Cluster& cluster, const std::vector<Endpoint>& addresses,
                  const std::function<Status(const ControllerState& leader)>& request);

// The error to return if some controllers respond but none is the leader.
Status NoLeaderError(std::span<const ControllerState> controllers);

// The error to return if no controller is reachable. `why` is the failure of one of them.
Status NoControllerReachable(const Status& why);

}  // namespace orbitmq::tools
