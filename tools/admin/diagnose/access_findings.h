// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <vector>

#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Warns about servers that other machines can use without credentials, about exposed secrets,
// and about servers whose users, ACLs or quotas differ from their cluster's.
void ExamineAccess(const ClusterSnapshot& snapshot, std::vector<Finding>& findings);

}  // namespace orbitmq::tools
