// SPDX-License-Identifier: Apache-2.0
// Raises the format level of all servers that the NameServers and their controllers know.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/admin/diagnose/server_versions.h"

namespace orbitmq::tools {

// Like CollectServers, and fills `versions`. Blocks.
Result<ClusterSnapshot> CollectVersions(Cluster& cluster);

struct LevelRaisePlan {
  int32_t level = 0;
  std::vector<ServerVersion> servers{};
  // The other servers take the level from these.
  std::vector<Endpoint> controller_leaders{};
  std::vector<Endpoint> static_masters{};  // Nothing records which of their slaves are down.
  std::vector<std::string> obstacles{};

  // The servers that have not reported the level.
  std::vector<std::string> Pending() const;
};
LevelRaisePlan PlanLevelRaise(const ClusterSnapshot& snapshot, int32_t level);

// Applies a plan without obstacles, and waits until every server has stored the level. After an error, some
// may have it; a new plan completes the rest. Blocks.
Status RaiseFormatLevel(Cluster& cluster, LevelRaisePlan& plan);

}  // namespace orbitmq::tools
