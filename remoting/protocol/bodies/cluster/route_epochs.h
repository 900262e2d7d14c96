// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

namespace orbitmq::proto {

// OrbitMQ extension to the responses to GET_ROUTEINFO_BY_TOPIC (105), GET_BROKER_CLUSTER_INFO (106) and
// GET_BROKER_MEMBER_GROUP (901). For each replica group with an elected master, the header has a field whose
// key is this prefix followed by the broker name. The value is the stateVersion that the master registered
// with, which increases with every election.
inline constexpr std::string_view kMasterEpochKeyPrefix = "orbitmqEpoch.";

// The same kind of field in a route response, for each replica group that has lost its master. The value is
// the number of writable queues that the topic had there.
inline constexpr std::string_view kAwaitedQueuesKeyPrefix = "orbitmqAwaitedQueues.";

}  // namespace orbitmq::proto
