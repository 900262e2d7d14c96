// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// An ordered group of up to three members, whose strategy the seed chooses, and a broadcasting consumer with
// an offset file. Listeners fail now and then. Under load, one event follows the other: members join and
// leave, also during a long call; a member is killed or cut off; connections break; the broker restarts;
// master and slave change roles; the broadcasting consumer loses power.
//
// Oracles: ConsumeOrderChecker; a member that is cut off makes no call after its locks have ended; after each
// event every queue has exactly one member and is consumed to its end, within 10 s if there was no fault.
SimulationReport RunOrderSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
