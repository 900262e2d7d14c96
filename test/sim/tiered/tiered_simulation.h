// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/simulation.h"

namespace orbitmq::sim {

// Runs brokers with tiered storage in a SimBucket, and a local log of a few small segments, under TieredLoad.
// The seed selects one replica group, two that share the bucket, or a single broker. It also selects access
// control, the flush mode, cleanFileForciblyEnable, the cache size, the deletion delay and stale listings.
//
// A run has three episodes. The seed modulo 5 selects the first:
//   0. The bucket has an outage. No send may fail.
//   1. The master or the whole group is stopped, killed or loses power, during requests to the bucket.
//   2. The master is paused or partitioned during an upload. It still reaches the bucket and the clients.
//   3. A slave loses its disk, or is away until the master has deleted its log. It then becomes the master.
//   4. One or all disks fill up during an outage of the bucket. Uploads must resume on the full disks.
// Meanwhile requests to the bucket fail at random, a topic is deleted or purged, and hours pass.
//
// ArchiveChecker checks every response. After an episode, the uploads must catch up, and a replica must serve
// every required message. The catalog must report the missing ones as a gap. At the end, the objects of
// deleted and expired topics must disappear, and no key may have had two contents. A run that has not read
// from the archive fails.
SimulationReport RunTieredSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
