// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/groups/group_diagnosis.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/topics/inventory.h"

namespace orbitmq::tools {

// Queries the brokers and members of a group for the data that DiagnoseGroup needs. Warns about members that
// do not respond. Returns kNotFound if no broker has offsets for the group and no member is online or denied.
Result<GroupSnapshot> CollectGroupSnapshot(Cluster& cluster, const std::string& group);

// See proto::StatsHistory::uncommitted_groups. Reports a failure as incomplete.
std::set<std::string> UncommittedGroups(Cluster& cluster, const std::vector<Endpoint>& brokers);

// Like CollectGroupSnapshot, for many groups concurrently. Results and failures are as for SumUpGroups.
std::vector<std::optional<GroupSnapshot>> SurveyGroups(Cluster& cluster,
                                                       const std::vector<std::string>& groups);

// Fills in `scheduled_retries`. It scans at most 2,000 delayed messages per broker; retries beyond that
// limit, or on unresponsive brokers, are not counted.
void AddRetries(Cluster& cluster, const std::string& group, GroupSnapshot& snapshot);

using SnapshotsByGroup = std::map<std::string, GroupSnapshot*>;

// Fills in `dead_letters`, `recent_dead_letters`, `dead_letter_age_ms` and `last_failure`, and tells the
// observer what it could not find out.
void AddDeadLetters(Cluster& cluster, const proto::ClusterInfo& view, const SnapshotsByGroup& snapshots);

// Tells the observer that `what`, such as "pending timers", are unknown because of `error`. A broker that
// does not support the request has nothing to report.
void ReportGap(Cluster& cluster, std::string_view what, const Endpoint& broker, const Status& error);

}  // namespace orbitmq::tools
