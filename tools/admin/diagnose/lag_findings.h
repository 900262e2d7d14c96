// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Returns a warning for each consumer group that is behind, or keeps producing dead letters. If some groups
// cannot be checked, tells the observer so without naming them, because the user may lack the right to read
// them.
FindingList ExamineGroups(Cluster& cluster, const ClusterSnapshot& snapshot);

// Reports the groups whose members have different filters. Asks the members of brokers that do not know.
FindingList FindFilterConflicts(Cluster& cluster, const std::vector<BrokerSnapshot>& brokers);

}  // namespace orbitmq::tools
