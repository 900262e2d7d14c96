// SPDX-License-Identifier: Apache-2.0
// The steps of moving applications from a mirror's source to its target. They read the mirror's state
// without taking its lease, so the mirror may be running. All functions block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/diagnose/drain_status.h"
#include "tools/admin/mirror/mirror.h"

namespace orbitmq::tools {

// What a switch would leave behind at the source: "uncopied" messages, "offsets" that are behind, and the
// kinds of DrainItem that concern the mirror's topics and their groups.
Result<DrainStatus> InspectSwitch(Cluster& source, Cluster& target, const MirrorOptions& options);

struct MovedOffset {
  MessageQueue queue{};  // At the target.
  std::optional<int64_t> before{};
  int64_t after = 0;
  int64_t end = 0;
};
// Hands a group back to the mirror.
// Moves its offsets at the target past what it has consumed at the source, even if it has its own
// offsets there. That includes the target's own messages if it has consumed their copies. Fails if the group
// has members at the target.
Result<std::vector<MovedOffset>> MoveGroupToTarget(Cluster& source, Cluster& target,
                                                   const MirrorOptions& options, const std::string& group);

}  // namespace orbitmq::tools
