// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tools/admin/mirror/target_group.h"
#include "tools/admin/mirror/topic_plan.h"

namespace orbitmq::tools {

using TargetGroups = std::map<std::string, TargetGroup>;  // By name.

// Gives each source queue of a topic a target queue, once and for all, so that its copies stay in order.
// Threads: the thread of the clusters.
class QueueAssignment final {
 public:
  QueueAssignment(const MirrorContext& context, TargetGroups& targets)
      : context_(context), targets_(targets) {}

  // Adds a position for each new queue to the state of its target group, and provides the target's queues.
  // All target groups must be held, because any of them may know a queue already. Blocks.
  Status Assign(const TopicQueues& source, Result<TopicQueues> target);

 private:
  std::map<MessageQueue, MessageQueue> Assigned(const std::string& topic) const;
  Status AddPosition(const MessageQueue& from, const MessageQueue& to);

  const MirrorContext& context_;
  TargetGroups& targets_;
  std::set<std::string> rehashed_topics_;  // Already reported.
};

}  // namespace orbitmq::tools
