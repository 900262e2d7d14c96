// SPDX-License-Identifier: Apache-2.0
// What consumer groups have consumed at a mirror's source, and what that means for their target offsets.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tools/admin/mirror/copy_map.h"
#include "tools/admin/mirror/mirror_site.h"
#include "tools/admin/mirror/state_log.h"

namespace orbitmq::tools {

// One group's committed offsets in one topic, by MirrorQueueText.
using SourceCommits = std::map<std::string, int64_t>;

struct GroupProgress {
  std::map<std::string, std::map<std::string, SourceCommits>> by_topic{};  // Then by group.
  Status failure{};  // The first one. What could not be read is missing.
};
// Reads the offsets of the applications' clustering groups on the replica groups of `queues`.
GroupProgress FetchGroupProgress(MirrorSite& source, const std::vector<MessageQueue>& queues);

// Removes the commits in those source queues that may have been recreated or rewound since `positions`,
// because they would refer to other messages than the copies do. Call it after fetching the commits.
void DropUnverifiedCommits(MirrorSite& source, const std::vector<MirrorPosition>& positions,
                           GroupProgress& progress);

// A copy counts as consumed if its original is. Nothing else does. The arguments must outlive the result.
CopyMap::Consumed ConsumedAtSource(const MirrorState& state, const SourceCommits& commits);

// Whether a member of the group subscribes to the topic at `master`.
Result<bool> HasMembersAt(Cluster& cluster, const Endpoint& master, const std::string& group,
                          const std::string& topic);

// Creates the group at `master` if it is missing there, with the settings that it has at the source.
Status ProvideGroup(MirrorSite& source, Cluster& target, const Endpoint& master, const std::string& group);

}  // namespace orbitmq::tools
