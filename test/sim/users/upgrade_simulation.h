// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Upgrades a secured cluster (group_cluster.h) one server at a time, rolls some or all of it back, upgrades
// it again and raises its format level, while an application runs (application_load.h) and topics and users
// are created. Servers stop gracefully, crash or lose power, and a fault strikes during the raise. Then one
// server returns with an empty disk and the old release.
//
// Invariants: (1) until the raise, the old release opens every directory and follows every master; (2) no
// raise succeeds while a server is old; (3) afterwards every server has the level, except the old one, which
// stays out; (4) no acknowledged message, topic or user is lost.
SimulationReport RunUpgradeSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
