// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Runs two replica groups with access control (group_cluster.h) while administrators change users, ACLs and
// quotas (user_load.h) and an application sends and consumes (application_load.h).
//
// First the cluster key and the application's password are rotated without faults, and no send may fail. The
// key is then rotated again, with one fault in the middle of each step: a crash, power loss, pause, partition
// or wiped disk of a broker or a NameServer, a broker's full disk or old table files, or a restart or reset
// of all controllers. A third replica group joins before the faults on even seeds, and otherwise during the
// first. grant_checker.h lists the invariants.
SimulationReport RunUserSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
