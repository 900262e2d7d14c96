// SPDX-License-Identifier: Apache-2.0
// The releases and format levels of a cluster's servers.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Every server that the snapshot knows of, without its version. Those that are down have an error.
std::vector<ServerVersion> ListServers(const ClusterSnapshot& snapshot);
// Queries the servers that have no error. Blocks.
void FetchVersions(Cluster& cluster, std::vector<ServerVersion>& servers);

std::string_view NameOf(ServerVersion::Kind kind);
// Such as "broker broker-a 10.0.0.1:10911".
std::string LocationOf(const ServerVersion& server);
// nullopt for a NameServer, and if the server has not responded.
std::optional<int32_t> ActiveLevelOf(const ServerVersion& server);
// Empty unless the server has not responded, or is too old for its cluster.
std::string VersionProblemOf(const ServerVersion& server);
Json::Members ToJson(const ServerVersion& server);

// Reports an unfinished upgrade. Other checks report the servers that have not responded.
void ExamineVersions(std::span<const ServerVersion> servers, FindingList& findings);

}  // namespace orbitmq::tools
