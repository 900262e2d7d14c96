// SPDX-License-Identifier: Apache-2.0
// The steps of moving applications from a mirror's source to its target. They read the mirror's state
// without taking its lease, so the mirror may be running. All functions block.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/admin/diagnose/drain_status.h"
#include "tools/admin/mirror/mirror.h"

namespace orbitmq::tools {

// What a switch would leave behind at the source: "uncopied" messages, and the kinds of DrainItem that
// concern the mirror's topics and their groups.
Result<DrainStatus> InspectSwitch(Cluster& source, Cluster& target, const MirrorOptions& options);

struct MovedOffset {
  MessageQueue queue{};  // At the target.
  int64_t before = 0;
  int64_t after = 0;
  int64_t end = 0;
};
// Moves a group's offsets at the target past what it has consumed at the source, even if it has its own
// offsets there. That includes the target's own messages if it has consumed their copies. Fails if the group
// has members at the target.
Result<std::vector<MovedOffset>> MoveGroupToTarget(Cluster& source, Cluster& target,
                                                   const MirrorOptions& options, const std::string& group);

}  // namespace orbitmq::tools
