// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Simulates consumers that fail over between a SYNC_MASTER and its slave, both with synchronous flush. There
// is one producer, one stable consumer that never crashes, and two consumers that are killed and restarted.
// An administrator repeatedly deletes and re-creates a topic. Phases:
//   1. Random faults: kills, power loss, partitions, connection resets, slow networks and slow disks.
//   2. The master loses power during sends and stays down. Consumers continue at the slave.
//   3. The master returns. On odd seeds, all consumers are restarted too.
//   4. An administrator swaps the roles.
//   5. The master is partitioned and its slave is promoted (split brain).
//
// On every fourth seed, the NameServer is also killed during phases 1, 2 and 4.
//
// Checks, in addition to checkers/delivery, queue_order and replica:
// - The stable consumer receives each offset of a queue once and in ascending order, from either broker,
//   until a promotion fences the offsets.
// - While the master is down, every acknowledged message is consumed from the slave.
// - Offsets committed to the slave reach the master shortly after it returns, and a consumer that starts then
//   does not begin below them.
// - Two registration intervals after two masters can reach each other again, only one still serves. Messages
//   acknowledged by the more recently promoted master are not lost.
// - After the faults, the slave has the same queues as the master, including for the deleted topic.
SimulationReport RunStandbySimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
