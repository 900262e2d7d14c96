// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Three groups of two members pop a topic at two brokers with synchronous flush: simple consumers, FIFO ones,
// and push consumers whose mode an administrator changes. They acknowledge messages, drop them, and change
// their invisible time, under kills, losses of power, partitions, resets and slow disks. On even seeds one
// broker has a slave, which becomes the master while messages are in flight. The oracles are in
// checkers/pop.h; the push consumers are only held to losing nothing.
SimulationReport RunPopSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
