// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "common/filter/message_filter.h"

// Keeps the retries of different groups apart. Apache's name %RETRY%a_b_c is the pop retry topic of group a
// with topic b_c and of group a_b with topic c, and also the retry topic of group a_b_c (decision 0200).
//
// Threads: any.
namespace orbitmq::broker {

// A consumer group, and a topic that it reads.
struct GroupTopic {
  std::string_view group;
  std::string_view topic;
};

// Whether new pop retries must go to %RETRY%group+topic: the option says so, or another existing group could
// use %RETRY%group_topic.
bool NeedsRetryTopicV2(const GroupTopic& popped, const BrokerOptions& options, const GroupTable& groups,
                       const TopicTable& topics);

// If `reader.topic` is one of the group's retry topics and has an ambiguous name, returns a filter that also
// rejects the retries of other groups. A retry of unknown origin passes. Otherwise returns `filter`.
FilterRef WithoutForeignRetries(FilterRef filter, const GroupTopic& reader);

}  // namespace orbitmq::broker
