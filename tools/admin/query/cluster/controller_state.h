// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/endpoint.h"
#include "orbitmq/result.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// The state that controllers report about themselves and their replica groups, and functions that interpret
// it. This file does no I/O.

struct ControllerState {
  std::string name{};  // Empty if it is not known.
  Endpoint address{};
  Status probe_status{};
  proto::GetMetaDataResponseHeader metadata{};

  bool is_leader() const { return probe_status.ok() && metadata.is_leader; }
  // Only OrbitMQ's controllers report their own id.
  bool is_orbitmq() const { return !metadata.self_id.empty(); }
};

// Parses a peer list (see proto::ParseControllerPeers) into entries that have not been queried yet.
std::vector<ControllerState> ParsePeers(std::string_view peers);

// Returns null if no responding controller is the leader. A partitioned leader may not know about its
// successor yet, so the highest term wins.
const ControllerState* LeaderOf(std::span<const ControllerState> controllers);
// Whether the controllers may have a leader although LeaderOf finds none: none of them responds, or one names
// a leader that does not. A firewall between the tool and the controllers looks like that.
bool LeaderIsUnreachable(std::span<const ControllerState> controllers);
// Says why LeaderOf finds none.
std::string_view WhyNoLeader(std::span<const ControllerState> controllers);
// Returns the leader, or else the first controller that responded, or else null.
const ControllerState* MostAuthoritative(std::span<const ControllerState> controllers);
// Returns true if `controller` is a voter according to `authoritative`. Apache's controllers are all voters.
bool IsVoter(const ControllerState& controller, const ControllerState& authoritative);
// Returns one line for each controller that is unresponsive, reports a problem, or is not a voter according
// to `leader`.
std::vector<std::string> ControllerProblems(std::span<const ControllerState> controllers,
                                            const ControllerState& leader);

// A controller as seen together with its peers.
struct ControllerSummary {
  std::string name{};
  std::string address{};
  std::string_view state{};  // "leader", "follower" or "down".
  std::optional<int64_t> term{};
  bool votes = false;
  std::string problem{};  // Empty if there is none.
};
std::vector<ControllerSummary> SummarizeControllers(std::span<const ControllerState> controllers);
Json::Members ToJson(const ControllerSummary& controller);

struct ReplicaState {
  BrokerId id = 0;  // The id assigned by the controller; never 0.
  std::string address{};
  bool master = false;
  bool in_sync = false;
  bool alive = false;
  std::optional<int64_t> lag_bytes{};  // Apache's controllers do not report it.
  std::string reason{};                // Why the replica is out of sync or unhealthy; may be empty.
};

// Whether this is a healthy in-sync slave.
inline bool IsFitToSucceed(const ReplicaState& replica) {
  return !replica.master && replica.in_sync && replica.alive && replica.reason.empty();
}

// All brokers of a group, sorted by id.
std::vector<ReplicaState> ReplicasOf(const proto::ReplicasInfo& group);
// Returns why the group has no working master, or an empty string if it has one.
std::string NoMasterReason(const proto::ReplicasInfo& group);
// Finds a replica by id or address. Returns kNotFound, listing the group's replicas, if there is none.
Result<ReplicaState> FindReplica(const proto::ReplicasInfo& group, std::string_view wanted);
// Returns the ids to remove for the broker identified by `wanted`. A broker that has lost its disk has
// several ids at one address; in that case only the dead ids are returned.
Result<std::vector<BrokerId>> IdsToRemove(const proto::ReplicasInfo& group, std::string_view wanted);
// Returns true if the controllers know that `replica` may be missing messages. Before a group's first
// election no broker is in sync, not even the one with the complete log.
bool MayLackMessages(const proto::ReplicasInfo& group, const ReplicaState& replica);

}  // namespace orbitmq::tools
