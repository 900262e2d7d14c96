// SPDX-License-Identifier: Apache-2.0
// Collects the state of a cluster for ExamineCluster.
#pragma once

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Queries every server. An unreachable server is part of the snapshot, unless no NameServer responds.
Result<ClusterSnapshot> CollectSnapshot(Cluster& cluster);
// The first part of CollectSnapshot: fills only `name_servers`, `brokers`, `lost` and `quorums`.
Result<ClusterSnapshot> CollectServers(Cluster& cluster);

}  // namespace orbitmq::tools
