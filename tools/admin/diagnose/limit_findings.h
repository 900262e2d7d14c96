// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "tools/admin/diagnose/cluster_findings.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// Returns a warning for each shared limit of a server that is nearly reached or has recently rejected
// clients.
std::vector<Finding> ExamineLimits(const proto::LimitList& list, const std::string& where);

// The use of a limit, in whole percent of its capacity.
int64_t PercentUsed(const proto::LimitStatus& limit);
// For example "billing (1200), audit (40)"; empty if nothing is in use.
std::string LargestHoldersText(const proto::LimitStatus& limit);

Json::Members ToJson(std::string_view server, const proto::LimitStatus& limit);

}  // namespace orbitmq::tools
