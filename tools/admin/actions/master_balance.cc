// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/master_balance.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/endpoint.h"
#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

std::string HostOfReplica(const ReplicaState& replica) {
  const Result<Endpoint> address = ParseEndpoint(replica.address);
  return AsciiLower(address.ok() ? address->host : replica.address);
}

struct GroupPlacement {
  std::string name;
  ReplicaState master{};
  std::map<std::string, ReplicaState> candidates{};  // By host; includes the master.
  std::string chosen_host{};
};

int64_t MastersOn(const std::vector<GroupPlacement>& groups, const std::string& host) {
  return std::ranges::count(groups, host, &GroupPlacement::chosen_host);
}

// Moves one master away from `host` to a host that has fewer than `limit`. If no candidate has, an
// intermediate host takes the master and passes on another. Returns false if there is no such chain.
bool ShedMaster(std::vector<GroupPlacement>& groups, const std::string& host, int64_t limit,
                std::set<std::string>& visited) {
  visited.insert(host);
  for (const bool through_others : {false, true}) {
    for (GroupPlacement& group : groups) {
      if (group.chosen_host != host) continue;
      for (const auto& [other, replica] : group.candidates) {
        if (visited.contains(other)) continue;
        if (through_others ? !ShedMaster(groups, other, limit, visited) : MastersOn(groups, other) >= limit)
          continue;
        group.chosen_host = other;
        return true;
      }
    }
  }
  return false;
}

void SpreadMasters(std::vector<GroupPlacement>& groups) {
  // Each success narrows the gap between two hosts, so this ends.
  const auto improves = [&groups](const GroupPlacement& group) {
    const std::string host = group.chosen_host;
    std::set<std::string> visited;
    return ShedMaster(groups, host, MastersOn(groups, host) - 1, visited);
  };
  while (std::ranges::any_of(groups, improves)) {
  }
}

// Of equal hosts, the first name wins. A restart in the order of the names has already passed that host.
Status VacateHost(std::vector<GroupPlacement>& groups, const std::string& host) {
  for (GroupPlacement& group : groups) {
    if (group.chosen_host != host) continue;
    group.candidates.erase(host);
    if (group.candidates.empty()) {
      return {
          StatusCode::kFailedPrecondition,
          StrCat(group.name, " has no healthy in-sync slave on another host; see mqadmin getSyncStateSet")};
    }
    const auto masters = [&groups](const auto& candidate) { return MastersOn(groups, candidate.first); };
    group.chosen_host = std::ranges::min_element(group.candidates, {}, masters)->first;
  }
  return {};
}

}  // namespace

Result<std::vector<MasterMove>> PlanMasterMoves(const std::map<std::string, proto::ReplicasInfo>& groups,
                                                const std::string& avoided_host) {
  std::vector<GroupPlacement> placements;
  std::set<std::string> hosts;
  for (const auto& [name, group] : groups) {
    if (const std::string reason = NoMasterReason(group); !reason.empty())
      return Status(StatusCode::kFailedPrecondition, StrCat(name, " has no working master: ", reason));
    GroupPlacement& placement = placements.emplace_back(GroupPlacement{name});
    for (const ReplicaState& replica : ReplicasOf(group)) {
      hosts.insert(HostOfReplica(replica));
      if (replica.master) placement.master = replica;
      if (IsFitToSucceed(replica)) placement.candidates.emplace(HostOfReplica(replica), replica);
    }
    placement.chosen_host = HostOfReplica(placement.master);
    placement.candidates[placement.chosen_host] = placement.master;
  }
  if (const std::string avoided = AsciiLower(avoided_host); avoided.empty()) {
    SpreadMasters(placements);
  } else if (!hosts.contains(avoided)) {
    return Status(StatusCode::kNotFound,
                  StrCat("no replica is on '", Printable(avoided_host), "'; the hosts are ",
                         Join(std::vector(hosts.begin(), hosts.end()), ", ")));
  } else if (Status vacated = VacateHost(placements, avoided); !vacated.ok()) {
    return vacated;
  }
  std::vector<MasterMove> moves;
  for (const GroupPlacement& group : placements) {
    const ReplicaState& chosen = group.candidates.at(group.chosen_host);
    if (!chosen.master) moves.push_back({group.name, group.master, chosen});
  }
  return moves;
}

}  // namespace orbitmq::tools
