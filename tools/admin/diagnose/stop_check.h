// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/stop_rules.h"

namespace orbitmq::tools {

// Queries the cluster, and returns a verdict for each role of the process at `server`: two for a NameServer
// with an embedded controller, whichever of its ports is given, and otherwise one. Fails if that server or
// all NameServers cannot be queried.
Result<std::vector<StopVerdict>> CheckStop(Cluster& cluster, const Endpoint& server);

}  // namespace orbitmq::tools
