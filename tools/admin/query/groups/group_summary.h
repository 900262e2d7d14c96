// SPDX-License-Identifier: Apache-2.0
// Summarizes consumer groups and their members.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "tools/admin/client/cluster.h"
#include "tools/admin/query/groups/group_view.h"

namespace orbitmq::tools {

struct GroupSummary {
  size_t members = 0;
  std::string version;  // That of the oldest member, or OFFLINE.
  std::string type;     // PULL or PUSH; empty without members.
  std::string model;    // The message model of a push consumer.
  double consume_tps = 0;
  std::optional<int64_t> lag{};  // In messages; 0 without committed offsets. nullopt if no broker told.
};

// Reports missing data to the observer instead of failing.
GroupSummary SummarizeGroup(Cluster& cluster, const std::string& group);

// Maps each queue to its owner, identified by the part of the client id before '@'.
std::map<MessageQueue, std::string> OwnersOf(Cluster& cluster, const std::string& group,
                                             const MemberQuery& query);

// Refines the "no offsets" error for a group whose members are online but have committed nothing.
Status WithoutOffsets(Cluster& cluster, const std::string& group, const Status& why);

}  // namespace orbitmq::tools
