// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Runs raw protocol clients of lite topics (lite_load.h) against one or two replica groups under controllers,
// or against a single broker. Some seeds add access control or tiered storage.
//
// A run has two faults: a crash, power loss or restart of the master or of all replicas, a deposed master
// that clients still reach, a partition of the clients, or full disks. Between them, lite topics expire, are
// forgotten, or are deleted with their parent, often while a replica is down. Their names are then reused.
//
// Checkers:
// - lite-order, lite-overlap: a lite topic is delivered in order, and not while a message is invisible.
// - lite-lost, lite-ack: only a dead letter is skipped, and no message returns after a timely ack.
// - lite-owner: a pop that begins after an eviction or an unsubscription gets nothing of that lite topic.
// - lite-wake-up: in a healthy cluster, a deliverable message arrives within a second, although another lite
//   topic is blocked and no client resubscribes after a fault.
// - lite-attempt: a repeated pop gets the messages of its lost response.
// - lite-start: a start offset survives a fault.
// - lite-expiry, lite-removed: only idle lite topics expire, and removed messages never return.
// - liveness: all replicas agree on the offsets of each lite topic.
SimulationReport RunLiteSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
