// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/topics/topic_config.h"

// OrbitMQ's extensions for adding queues to a topic that is in use (decision 0161). Apache's brokers ignore
// them.
namespace orbitmq::proto {

// In request 300, limits the response to the clustering groups of applications.
inline constexpr std::string_view kClusteringOnlyField = "orbitmqClusteringOnly";
// In request 201, asks for only the groups that have a GroupStart, and includes it.
inline constexpr std::string_view kGroupStartsField = "orbitmqGroupStarts";
// In request 401, sets the mode even if the broker does not have the topic yet.
inline constexpr std::string_view kBeforeTopicField = "orbitmqBeforeTopic";

// The clustering groups of each topic.
using TopicConsumers = std::map<std::string, std::set<std::string>>;

// The body of request 18, and without `topic_config_list` the optional body of request 17.
struct TopicsWithConsumers {
  // These groups start at the first message of each queue that the request adds.
  TopicConsumers orbitmq_consumers{};
  std::vector<TopicConfig> topic_config_list{};
  ORBITMQ_FIELDS(TopicsWithConsumers, ORBITMQ_OPTIONAL(orbitmq_consumers),
                 ORBITMQ_OPTIONAL(topic_config_list))
};

}  // namespace orbitmq::proto
