// SPDX-License-Identifier: Apache-2.0
// Tells a misspelt name from a topic or group that has nothing to show.
#pragma once

#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

// Both return kNotFound only if every broker responds and none has the name. Other failures are ignored,
// because the caller may lack the right to ask.
Status CheckTopicIsKnown(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& topic);
Status CheckGroupIsKnown(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& group);

// One address for each replica group, or none if a group is down and could have any name.
std::vector<Endpoint> BrokersToCheckNames(const proto::ClusterInfo& view);

}  // namespace orbitmq::tools
