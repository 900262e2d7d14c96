// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Checks the tiered storage of every replica group. Does no I/O.
void ExamineArchives(const ClusterSnapshot& snapshot, FindingList& findings);

// Whether the broker keeps segments because their upload is overdue.
bool UploadsAreOverdue(const BrokerSnapshot& broker);

}  // namespace orbitmq::tools
