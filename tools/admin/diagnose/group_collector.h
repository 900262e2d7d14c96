// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/group_diagnosis.h"
#include "tools/admin/query/groups/group_view.h"

namespace orbitmq::tools {

// Queries the brokers and members of a group for the data that DiagnoseGroup needs. Warns about members that
// do not respond. Returns kNotFound if no broker has offsets for the group and no member is online.
Result<GroupSnapshot> CollectGroupSnapshot(Cluster& cluster, const std::string& group);

// Merges the members' reports into the queues that the brokers reported. Does no I/O.
void AddMembers(const std::string& group, const RunningInfos& infos, GroupSnapshot& snapshot);

// Fills in `scheduled_retries` and `expired_in_backlog`. Counting scheduled retries scans at most 2,000
// delayed messages per broker; retries beyond that limit, or on unresponsive brokers, are not counted.
void AddRetries(Cluster& cluster, const std::string& group, GroupSnapshot& snapshot);

// Tells the observer that `what`, such as "pending timers", are unknown because of `error`. A broker that
// does not support the request has nothing to report.
void ReportGap(Cluster& cluster, std::string_view what, const Endpoint& broker, const Status& error);

}  // namespace orbitmq::tools
