// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Returns a warning for each consumer group whose lag is growing or older than kSlowMs. If some groups cannot
// be checked, tells the observer so without naming them, because the user may lack the right to read them.
FindingList FindLaggingGroups(Cluster& cluster, const ClusterSnapshot& snapshot);

}  // namespace orbitmq::tools
