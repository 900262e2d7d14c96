// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string>
#include <vector>

#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Checks that the members of a replica group are configured consistently with each other and with the
// NameServers. `replicas` contains every registered member, including unresponsive ones.
void ExamineReplicas(std::span<const BrokerSnapshot* const> replicas, std::vector<Finding>& findings);

// Reports the brokers that a NameServer rejects because a broker of another cluster has their name.
void ExamineNameConflicts(const ClusterSnapshot& snapshot, std::vector<Finding>& findings);

// The number of replicas, including this SYNC_MASTER, that must store a message before the send is
// acknowledged.
int64_t RequiredReplicas(const BrokerSnapshot& master);

// The master rejects sends if it has fewer in-sync replicas than this, including itself.
int64_t InSyncReplicasMin(const BrokerSnapshot& master);

// Returns true if controllers manage the role of this broker, or of any of these brokers.
bool HasController(const BrokerSnapshot& broker);
bool HasController(std::span<const BrokerSnapshot* const> replicas);

// Returns "5 bytes and 12 ms". Apache's masters report lag in bytes only.
std::string LagText(const proto::HAConnectionRuntimeInfo& slave);

// Returns "NAME ADDRESS".
std::string LocationOf(const BrokerSnapshot& broker);

}  // namespace orbitmq::tools
