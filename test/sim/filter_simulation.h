// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Groups with different SQL92 conditions read one topic, while the broker and the consumers are killed and
// connections are reset. Then the groups exchange their conditions, and single messages follow in peace.
//
// Oracles, which know each condition as a C++ function:
// - a group gets every acknowledged message that matches, and none that does not;
// - the broker by itself sends only what matches (the SDK filters again, and would hide it otherwise);
// - in peace a message that matches ends a waiting pull at once.
SimulationReport RunFilterSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
