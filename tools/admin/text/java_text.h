// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "orbitmq/message_queue.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::tools {

// Reproduces the toString output of several Java classes, which scripts parse.

std::string JavaMapText(const std::map<std::string, std::string>& map);  // {a=1, b=2}
std::string PermText(int32_t perm);                                      // RW-
std::string QueueText(const MessageQueue& queue);  // MessageQueue [topic=T, brokerName=b, queueId=0]
std::string TopicConfigText(const proto::TopicConfig& topic);

// Converts "+a=b,+c=d,-e" to {"+a":"b","+c":"d","-e":""}. A duration such as "7d" is converted to
// the unit of its attribute. Returns kInvalidArgument for an invalid element.
Result<std::map<std::string, std::string>> ParseAttributes(std::string_view text);
// Returns "name=value" for people, with the unit if the value is a duration. `name` may have its sign.
std::string AttributeText(std::string_view name, std::string_view value);

}  // namespace orbitmq::tools
