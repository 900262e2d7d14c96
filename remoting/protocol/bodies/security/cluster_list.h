// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::proto {

// An OrbitMQ field of REGISTER_BROKER, present if the broker takes its users from the controllers.
inline constexpr char kSharedUsersKey[] = "orbitmqSharedUsers";

// The response to POLL_CLUSTER_LIST (900248), which every controller answers. The request's body is the
// previous response, if any, and the controller delays one that would be the same.
struct ClusterList {
  int64_t leader_term = 0;  // 0 unless the controller is the leader. The sets are then empty.
  std::set<std::string> with_groups{};
  std::set<std::string> with_users{};
  ORBITMQ_FIELDS(ClusterList, ORBITMQ_REQUIRED(leader_term), ORBITMQ_OPTIONAL(with_groups),
                 ORBITMQ_OPTIONAL(with_users))
};

}  // namespace orbitmq::proto
