// SPDX-License-Identifier: Apache-2.0
// Which topics an administrator may create, change or remove. Brokers and the tools' dry runs share these
// rules.
#pragma once

#include <string_view>

#include "orbitmq/status.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::broker {

struct TopicHost {
  std::string_view cluster;
  std::string_view broker_name;
};

// Whether the broker maintains the topic itself.
bool IsSystemTopicOf(const TopicHost& host, std::string_view topic);
// Checks all but the attributes. Errors: kInvalidArgument.
Status CheckTopicConfig(const TopicHost& host, const proto::TopicConfig& config);

}  // namespace orbitmq::broker
