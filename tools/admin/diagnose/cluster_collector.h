// SPDX-License-Identifier: Apache-2.0
// Collects the state of a cluster for ExamineCluster.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Queries every server. An unreachable server is part of the snapshot, unless no NameServer responds.
Result<ClusterSnapshot> CollectSnapshot(Cluster& cluster);
// The first part of CollectSnapshot: fills only `name_servers`, `brokers` without their topics, `lost` and
// `quorums`.
Result<ClusterSnapshot> CollectServers(Cluster& cluster);

struct EmbeddedController {
  std::string name;
  std::vector<Endpoint> peers{};
};

// `config` is a NameServer's configuration. Returns nullopt if it runs no controller.
std::optional<EmbeddedController> EmbeddedControllerOf(std::map<std::string, std::string> config);

}  // namespace orbitmq::tools
