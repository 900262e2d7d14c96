// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "tools/admin/client/cluster.h"

// Changes the quotas of brokers. A broker without quota support fails with kNotSupported.
namespace orbitmq::tools {

// The update that removes all limits of a quota, and thereby deletes it.
proto::UpdateQuotaRequestHeader QuotaDeletion(std::string kind, std::string name);
// The brokers that have the update's quota or cannot say whether they do, which are those to delete it from.
std::vector<Endpoint> BrokersWithQuota(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                       const proto::UpdateQuotaRequestHeader& update);
// Checks an update without contacting a broker. Errors: kInvalidArgument.
Status CheckQuotaUpdate(const proto::UpdateQuotaRequestHeader& update);
// Warns if none of the masters has the update's topic or group. Such a quota is valid, but often a typo.
void WarnIfQuotaNameIsUnknown(Cluster& cluster, const std::vector<Endpoint>& masters,
                              const proto::UpdateQuotaRequestHeader& update);
// Idempotent.
Status UpdateQuota(Cluster& cluster, const Endpoint& master, const proto::UpdateQuotaRequestHeader& update);

}  // namespace orbitmq::tools
