// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Runs gRPC push consumers against two replica groups under controllers (group_cluster.h). As behind nginx,
// each call opens a connection to a random broker. The consumer groups are ordered on even seeds.
//
// Each consumer receives one message and then holds it, fails it, dies, shuts down, or never reads the
// response. Meanwhile brokers restart, crash and are partitioned, some at the moment of a delivery. A rival
// consumer polls all the time. It must not get a message while that is leased or after its ack, and must get
// every other one about a minute after its lease or the last fault has ended.
SimulationReport RunLeaseSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
