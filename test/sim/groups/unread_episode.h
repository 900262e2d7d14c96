// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "test/sim/groups/group_cluster.h"

namespace orbitmq::sim {

// Lets the messages of an absent consumer group expire on a replica group without a written retention time.
//
// - While the disks have room, no replica deletes them, also across a crash of any replica.
// - When the disks are short of space, every replica deletes them, but not while its clock has only just
//   jumped, and sends continue.
//
// It deletes the log, so run it last. No topic may have a reserve.time above three hours.
void RunUnreadEpisode(GroupCluster& cluster, ElectedGroup& group);

}  // namespace orbitmq::sim
