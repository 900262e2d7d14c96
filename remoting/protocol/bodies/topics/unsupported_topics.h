// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "remoting/protocol/bodies/topics/topic_config.h"

// Recognizes the kinds of topics that only Apache's broker can serve: compacted, static and tiered
// ones. The functions return a text such as "the compacted topic a, the static topic b" that names the first
// few, or an empty text if there are none.
namespace orbitmq::proto {

// For topics.json, topicQueueMapping.json or tieredStoreMetadata.json. Invalid JSON has no topics.
std::string DescribeUnsupportedTopics(std::string_view json);
// For the table that a slave receives from its master.
std::string DescribeUnsupportedTopicsOf(const TopicConfigAndMappingSerializeWrapper& table);
// The parents of lite topics in topics.json, which a broker cannot serve without enableLmq.
std::string DescribeLiteParents(std::string_view json);

}  // namespace orbitmq::proto
