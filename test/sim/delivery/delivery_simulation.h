// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Runs two of the episodes in test/sim/delivery/episodes.h, with default options. Checks that each
// acknowledged message is delivered to each group whose subscription and start cover it, or is dead-lettered,
// or is counted as deleted unread.
SimulationReport RunDeliverySimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
