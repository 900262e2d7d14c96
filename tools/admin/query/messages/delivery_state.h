// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/admin/query/messages/message_view.h"

namespace orbitmq::tools {

struct GroupDelivery {
  std::string group;
  // "waiting", "inFlight", "deadLetter", "unknown" or "committed". A group also commits a message that it has
  // filtered out or sent back for a retry.
  std::string_view state;
};

// Returns the state of a message in each group that has offsets in its topic. Unlike TracksOf, which mirrors
// Apache's tool, it needs no connected member and stays correct after a failover. `message` must have a
// broker name.
Result<std::vector<GroupDelivery>> FindDeliveries(Cluster& cluster, const ShownMessage& message);

}  // namespace orbitmq::tools
