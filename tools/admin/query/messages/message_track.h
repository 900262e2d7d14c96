// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

struct ShownMessage;

// Whether one consumer group has consumed a message.
struct MessageTrack {
  std::string group;
  std::string type;  // Apache's TrackType: CONSUMED, CONSUMED_BUT_FILTERED, PULL, NOT_CONSUME_YET, ...
  std::string failure = "null";
};

// One track for each group with offsets in the message's topic.
Result<std::vector<MessageTrack>> TracksOf(Cluster& cluster, const ShownMessage& message);

}  // namespace orbitmq::tools
