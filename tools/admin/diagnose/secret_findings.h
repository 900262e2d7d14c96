// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// The common name of the CA that initSecurity creates. rotateSecrets appends a suffix for each successor.
inline constexpr char kAuthorityName[] = "OrbitMQ CA";

// Reports certificates that expire within 30 days, unfinished rotations of the cluster key or the CA, and
// servers that do not accept another server's key or certificate.
void ExamineSecrets(const ClusterSnapshot& snapshot, FindingList& findings);

}  // namespace orbitmq::tools
