// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/cluster/controller_state.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

// Null if the group has no master.
const proto::ReplicaIdentity* MasterOf(const proto::ReplicasInfo& group) {
  for (const auto* list : {&group.in_sync_replicas, &group.not_in_sync_replicas}) {
    for (const proto::ReplicaIdentity& replica : *list) {
      if (group.master_broker_id == replica.broker_id) return &replica;
    }
  }
  return nullptr;
}

std::optional<int64_t> ReplicaLag(const proto::ReplicaIdentity& replica,
                                  const proto::ReplicaIdentity* master) {
  if (master == nullptr || master->max_offset.value_or(-1) < 0 || replica.max_offset.value_or(-1) < 0) {
    return std::nullopt;
  }
  // A slave can appear to be ahead if its heartbeat is newer than the master's.
  return std::max<int64_t>(0, *master->max_offset - *replica.max_offset);
}

}  // namespace

std::vector<ControllerState> ParsePeers(std::string_view peers) {
  std::vector<ControllerState> parsed;
  for (const proto::ControllerPeer& peer : proto::ParseControllerPeers(peers)) {
    parsed.push_back({.name = peer.name, .address = peer.address});
  }
  return parsed;
}

const ControllerState* LeaderOf(std::span<const ControllerState> controllers) {
  const ControllerState* leader = nullptr;
  for (const ControllerState& state : controllers) {
    if (state.is_leader() && (leader == nullptr || state.metadata.term > leader->metadata.term))
      leader = &state;
  }
  return leader;
}

bool LeaderIsUnreachable(std::span<const ControllerState> controllers) {
  if (MostAuthoritative(controllers) == nullptr) return true;
  return std::ranges::any_of(controllers, [controllers](const ControllerState& follower) {
    const std::string& named = follower.metadata.controller_leader_id;
    const auto leader = std::ranges::find(controllers, named, &ControllerState::name);
    return !named.empty() && leader != controllers.end() && !leader->probe_status.ok();
  });
}

std::string_view WhyNoLeader(std::span<const ControllerState> controllers) {
  if (MostAuthoritative(controllers) == nullptr)
    return "no controller responds to this machine, so it is unknown whether they have a leader";
  return LeaderIsUnreachable(controllers) ? "the controllers' leader does not respond to this machine"
                                          : "the controllers have no leader";
}

const ControllerState* MostAuthoritative(std::span<const ControllerState> controllers) {
  if (const ControllerState* leader = LeaderOf(controllers)) return leader;
  for (const ControllerState& state : controllers) {
    if (state.probe_status.ok()) return &state;
  }
  return nullptr;
}

bool IsVoter(const ControllerState& controller, const ControllerState& authoritative) {
  if (!authoritative.is_orbitmq()) return true;
  const std::vector<std::string_view> voters = Split(authoritative.metadata.voters, ';');
  return std::find(voters.begin(), voters.end(), controller.name) != voters.end();
}

std::vector<std::string> ControllerProblems(std::span<const ControllerState> controllers,
                                            const ControllerState& leader) {
  std::vector<std::string> lines;
  for (const ControllerState& state : controllers) {
    const std::string label = StrCat("controller ", state.address.ToString());
    if (!state.probe_status.ok()) {
      lines.push_back(StrCat(label, " is not responding: ", state.probe_status.text()));
    } else if (!state.metadata.problem.empty()) {
      lines.push_back(
          StrCat(label, IsVoter(state, leader) ? ": " : " does not vote: ", state.metadata.problem));
    } else if (!IsVoter(state, leader)) {
      lines.push_back(StrCat(label, " does not vote"));
    }
  }
  return lines;
}

std::vector<ReplicaState> ReplicasOf(const proto::ReplicasInfo& group) {
  const proto::ReplicaIdentity* master = MasterOf(group);
  std::vector<ReplicaState> replicas;
  for (const auto* list : {&group.in_sync_replicas, &group.not_in_sync_replicas}) {
    for (const proto::ReplicaIdentity& replica : *list) {
      replicas.push_back({.id = replica.broker_id,
                          .address = replica.broker_address,
                          .master = &replica == master,
                          .in_sync = list == &group.in_sync_replicas,
                          .alive = replica.alive,
                          .lag_bytes = ReplicaLag(replica, master),
                          .reason = replica.reason.value_or("")});
    }
  }
  std::sort(replicas.begin(), replicas.end(),
            [](const ReplicaState& a, const ReplicaState& b) { return a.id < b.id; });
  return replicas;
}

std::string NoMasterReason(const proto::ReplicasInfo& group) {
  if (group.reason && !group.reason->empty()) return *group.reason;
  const proto::ReplicaIdentity* master = MasterOf(group);
  if (master == nullptr) return "no master is elected";
  return master->alive ? std::string() : StrCat("master ", master->broker_address, " is not alive");
}

Result<ReplicaState> FindReplica(const proto::ReplicasInfo& group, std::string_view wanted) {
  const auto id = ParseInt<BrokerId>(wanted);
  const auto address = ParseEndpoint(wanted);
  std::optional<ReplicaState> found;
  std::vector<std::string> known;
  for (const ReplicaState& replica : ReplicasOf(group)) {
    known.push_back(StrCat(replica.id, " ", Printable(replica.address)));
    const auto at = ParseEndpoint(replica.address);
    const bool matches = id ? replica.id == *id : address.ok() && at.ok() && *at == *address;
    // A broker that has lost its disk gets a new id, and its old one may still have the same address.
    if (matches && (!found || replica.alive || !found->alive)) found = replica;
  }
  if (found) return *std::move(found);
  return Status(StatusCode::kNotFound,
                StrCat("unknown broker '", Printable(wanted), "'; known brokers: ", Join(known, ", ")));
}

Result<std::vector<BrokerId>> IdsToRemove(const proto::ReplicasInfo& group, std::string_view wanted) {
  const auto found = FindReplica(group, wanted);
  if (!found.ok()) return found.status();
  std::vector<BrokerId> ids;
  if (!ParseInt<BrokerId>(wanted)) {
    for (const ReplicaState& replica : ReplicasOf(group)) {
      if (!replica.alive && replica.address == found->address) ids.push_back(replica.id);
    }
  }
  if (ids.empty()) ids.push_back(found->id);
  return ids;
}

bool MayLackMessages(const proto::ReplicasInfo& group, const ReplicaState& replica) {
  return !replica.in_sync && group.master_epoch > 0;
}

std::vector<ControllerSummary> SummarizeControllers(std::span<const ControllerState> controllers) {
  const ControllerState* leader = LeaderOf(controllers);
  const ControllerState* authoritative = MostAuthoritative(controllers);
  std::vector<ControllerSummary> summaries;
  for (const ControllerState& controller : controllers) {
    const bool up = controller.probe_status.ok();
    const char* state = &controller == leader ? "leader" : up ? "follower" : "down";
    summaries.push_back(
        {.name = controller.name,
         .address = controller.address.ToString(),
         .state = state,
         .term = controller.metadata.term,
         .votes = authoritative != nullptr && IsVoter(controller, *authoritative),
         .problem = up ? controller.metadata.problem : std::string(controller.probe_status.text())});
  }
  return summaries;
}

Json::Members ToJson(const ControllerSummary& controller) {
  return {{"name", controller.name},   {"address", controller.address},
          {"state", controller.state}, {"term", controller.term},
          {"votes", controller.votes}, {"problem", Json::TextOrNull(controller.problem)}};
}

}  // namespace orbitmq::tools
