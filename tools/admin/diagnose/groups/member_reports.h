// SPDX-License-Identifier: Apache-2.0
// Adds what the members of a consumer group say about themselves to its snapshot. This file does no I/O.
#pragma once

#include <string>

#include "tools/admin/diagnose/groups/group_diagnosis.h"
#include "tools/admin/query/groups/group_view.h"

namespace orbitmq::tools {

// Fills in the number of members, their filters and their conflicts, and calls AddMembers. `infos` has the
// members that have responded.
void AddMemberReports(const GroupMembers& members, const RunningInfos& infos, int64_t now_ms,
                      GroupSnapshot& snapshot);

// Merges the members' reports into the queues that the brokers reported.
void AddMembers(const std::string& group, const RunningInfos& infos, GroupSnapshot& snapshot);

}  // namespace orbitmq::tools
