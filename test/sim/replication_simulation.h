// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Runs a SYNC_MASTER and its slave, both with synchronous flush, under load. Faults: kills, power loss,
// partitions, connection resets, slow networks and slow disks. The seed selects the final phase: both
// machines lose power under load and one of them is never restarted, or both stop gracefully. On
// every sixth seed the master flushes asynchronously, so it can lose records that its slave has. The slave
// must then truncate them.
//
// Checks:
// - Every acknowledged message is in the surviving log.
// - A message whose replication timed out is in the master's log, and one that was rejected is in neither.
// - Once the slave replicates, the logs are equal up to the end of the shorter one. After a graceful stop
//   they are identical.
// - A message that is readable on the master keeps its queue offset, and a queue's end never moves back.
//
// When the master uses ASYNC_FLUSH, the logs are compared only after the graceful stop.
SimulationReport RunReplicationSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
