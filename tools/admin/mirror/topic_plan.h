// SPDX-License-Identifier: Apache-2.0
// Chooses the topics that a mirror copies, and the target queue of each source queue.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/admin/mirror/mirror_site.h"

namespace orbitmq::tools {

// Names, and prefixes followed by '*'.
using TopicPatterns = std::vector<std::string>;
// Reads a comma-separated list. Returns a usage error for a name that cannot be mirrored.
Result<TopicPatterns> ParseTopicPatterns(std::string_view text);
// Lists the source's topics only if a pattern needs it, because that takes a right on the cluster.
Result<std::vector<std::string>> SelectTopics(Cluster& source, const TopicPatterns& patterns);

// A topic's queues at one site.
struct TopicQueues {
  std::vector<MessageQueue> readable{};  // Sorted.
  std::vector<MessageQueue> ring{};      // The queues over which keys are hashed, in that order.
};
// Ignores the replica groups that are not part of the site. kNotFound if the topic has no route.
std::vector<Result<TopicQueues>> FindTopicQueues(MirrorSite& site, const std::vector<std::string>& topics);

// Creates the topic at the target with the source's attributes, or adds queues to it, so that its queues
// correspond to `source_queues` in order. Returns the queues once the NameServers list them.
Result<TopicQueues> ProvideTargetQueues(MirrorSite& source, MirrorSite& target,
                                        const std::vector<MessageQueue>& source_queues);

}  // namespace orbitmq::tools
