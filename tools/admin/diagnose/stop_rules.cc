// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/stop_rules.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/diagnose/replica_findings.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

StopVerdict BrokerMustRun(std::string reason, std::vector<std::string> problems = {}) {
  return {"broker", false, std::move(reason), std::move(problems)};
}

const BrokerSnapshot* RegisteredAt(const ClusterSnapshot& snapshot, const std::string& address) {
  const auto found = std::ranges::find(snapshot.brokers, address, &BrokerSnapshot::address);
  return found == snapshot.brokers.end() ? nullptr : &*found;
}

bool HasSetting(const BrokerSnapshot& broker, const std::string& key, std::string_view value) {
  const auto found = broker.config.find(key);
  return found != broker.config.end() && found->second == value;
}

enum class ExpectedRole : uint8_t { kMaster, kSlave };

// Empty if the broker itself reports that it works in this role.
std::string WhyUnconfirmed(const BrokerSnapshot* broker, ExpectedRole role) {
  if (broker == nullptr) return "not registered with a NameServer";
  if (!broker->probe_status.ok()) return StrCat("cannot be queried: ", broker->probe_status.text());
  if (!broker->replication || broker->config.empty())
    return "did not report its replication state and settings";
  const proto::HARuntimeInfo& state = *broker->replication;
  if (role == ExpectedRole::kMaster) return state.master ? "" : "does not act as the master";
  const bool follows = !state.master && state.ha_client_runtime_info.activated.value_or(false);
  return follows ? "" : "not replicating from the master";
}

// The in-sync replicas that a send needs while this broker is the master.
int64_t ReplicasNeededBy(const BrokerSnapshot& broker) {
  if (!HasController(broker) && !HasSetting(broker, "brokerRole", "SYNC_MASTER")) return 1;
  if (HasController(broker) && HasSetting(broker, "allAckInSyncStateSet", "true"))
    return InSyncReplicasMin(broker);
  return std::max(InSyncReplicasMin(broker), RequiredReplicas(broker));
}

struct ReplicaTally {
  int64_t remaining = 0;
  int64_t needed = 1;
  std::vector<std::string> problems{};
};

StopVerdict VerdictOfTally(const std::string& group, ReplicaTally tally) {
  const bool enough = tally.remaining >= tally.needed;
  return {"broker", enough,
          StrCat(group, " would have ", Pluralize(tally.remaining, "in-sync replica"), ", and sends need ",
                 tally.needed, enough ? "" : ": it would reject sends while this broker is down"),
          std::move(tally.problems)};
}

StopVerdict JudgeMajority(std::span<const ControllerState> controllers,
                          std::optional<std::string_view> without) {
  StopVerdict verdict{.role = "controller", .reason = std::string(WhyNoLeader(controllers))};
  const ControllerState* leader = LeaderOf(controllers);
  int64_t remaining = 0;
  for (const ControllerState& controller : controllers) {
    if (controller.name == without) continue;
    std::string problem = controller.metadata.problem;
    if (!controller.probe_status.ok())
      problem = StrCat("cannot be queried: ", controller.probe_status.text());
    if (problem.empty() && leader != nullptr) {
      if (!IsVoter(controller, *leader)) {
        problem = "does not vote";
      } else if (controller.metadata.term != leader->metadata.term ||
                 controller.metadata.controller_leader_id != leader->metadata.controller_leader_id) {
        problem = "does not follow the leader";
      }
    }
    if (problem.empty()) {
      ++remaining;
    } else {
      verdict.problems.push_back(StrCat(controller.address.ToString(), ": ", problem));
    }
  }
  if (leader == nullptr) return verdict;
  const int64_t voters =
      leader->is_orbitmq() ? std::ssize(Split(leader->metadata.voters, ';')) : std::ssize(controllers);
  verdict.can_stop = remaining > voters / 2;
  verdict.reason = StrCat(remaining, " of ", Pluralize(voters, "voting controller"),
                          " would remain, and elections need ", voters / 2 + 1);
  return verdict;
}

StopVerdict JudgeElectedReplica(const ClusterSnapshot& snapshot, const StoppingBroker& broker,
                                const proto::ReplicasInfo& group) {
  if (const std::string reason = NoMasterReason(group); !reason.empty())
    return BrokerMustRun(StrCat(broker.group, " has no working master: ", reason));
  const std::string master_address = group.master_address.value_or("");
  const BrokerSnapshot* master = RegisteredAt(snapshot, master_address);
  if (const std::string reason = WhyUnconfirmed(master, ExpectedRole::kMaster); !reason.empty())
    return BrokerMustRun(StrCat("the master ", master_address, ": ", reason));
  if (master->replication->epoch.value_or(group.master_epoch) != group.master_epoch)
    return BrokerMustRun(StrCat(broker.group, " is changing its master"));
  if (const auto listed = FindReplica(group, broker.address); !listed.ok())
    return BrokerMustRun(StrCat("the controllers report an ", listed.status().text()));
  ReplicaTally tally;
  // The in-sync set keeps failed replicas at its minimum size. Only the master knows how many keep up.
  int64_t keeping_up = master->replication->in_sync_slave_nums + 1;
  for (const ReplicaState& replica : ReplicasOf(group)) {
    if (replica.address == broker.address) {
      keeping_up -= replica.in_sync ? 1 : 0;
      continue;
    }
    const BrokerSnapshot* other = RegisteredAt(snapshot, replica.address);
    std::string problem = replica.reason;
    if (problem.empty() && !(replica.in_sync && replica.alive)) problem = "not in sync";
    if (problem.empty() && !replica.master) problem = WhyUnconfirmed(other, ExpectedRole::kSlave);
    if (!problem.empty()) {
      tally.problems.push_back(StrCat(replica.address, ": ", problem));
      continue;
    }
    ++tally.remaining;
    // Any of them may be the next master.
    tally.needed = std::max(tally.needed, ReplicasNeededBy(*other));
  }
  tally.needed = std::max(tally.needed, ReplicasNeededBy(*master));
  if (keeping_up < tally.remaining) {
    tally.remaining = std::max<int64_t>(keeping_up, 0);
    tally.problems.push_back(StrCat(master_address, ": reports that a slave does not keep up"));
  }
  return VerdictOfTally(broker.group, std::move(tally));
}

StopVerdict JudgeUnderControllers(const ClusterSnapshot& snapshot, const StoppingBroker& broker) {
  std::vector<std::string> problems;
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    const StopVerdict majority = JudgeMajority(quorum.controllers, std::nullopt);
    const auto group = quorum.groups.find(broker.group);
    if (majority.can_stop && group != quorum.groups.end())
      return JudgeElectedReplica(snapshot, broker, group->second);
    problems.insert(problems.end(), majority.problems.begin(), majority.problems.end());
    if (!quorum.groups_status.ok()) problems.emplace_back(quorum.groups_status.text());
  }
  return BrokerMustRun(StrCat("no majority of controllers confirms the state of ", broker.group,
                              "; without one, its master and in-sync set cannot change"),
                       std::move(problems));
}

StopVerdict JudgeWithFixedRoles(const ClusterSnapshot& snapshot, const StoppingBroker& broker) {
  const BrokerSnapshot* master = nullptr;
  std::set<std::string> slaves;
  ReplicaTally tally;
  for (const BrokerSnapshot& other : snapshot.brokers) {
    if (other.name != broker.group) continue;
    if (other.address == broker.address) {
      if (other.id != kMasterId && !(other.replication && other.replication->master)) continue;
      return BrokerMustRun(StrCat("it is the master of ", broker.group,
                                  ", which has no controllers; use mqadmin switchMaster or drainBroker"));
    }
    const std::string problem =
        WhyUnconfirmed(&other, other.id == kMasterId ? ExpectedRole::kMaster : ExpectedRole::kSlave);
    if (!problem.empty()) {
      tally.problems.push_back(StrCat(other.address, ": ", problem));
    } else if (other.id == kMasterId) {
      master = &other;
    } else {
      slaves.insert(other.address);
    }
  }
  if (master == nullptr)
    return BrokerMustRun(StrCat(broker.group, " has no working master"), std::move(tally.problems));
  // A master knows its slaves only by their connections, so a lagging one may be among those that remain.
  const auto& connections = master->replication->ha_connection_info;
  const int64_t lagging = std::ssize(connections) - std::ranges::count_if(connections, proto::CaughtUp);
  if (lagging > 0)
    tally.problems.push_back(StrCat(master->address, ": reports ", Pluralize(lagging, "lagging slave")));
  const bool connected = WhyUnconfirmed(RegisteredAt(snapshot, broker.address), ExpectedRole::kSlave).empty();
  const int64_t others = std::min<int64_t>(std::ssize(slaves), std::ssize(connections) - (connected ? 1 : 0));
  tally.remaining = 1 + std::max<int64_t>(others - lagging, 0);
  tally.needed = ReplicasNeededBy(*master);
  return VerdictOfTally(broker.group, std::move(tally));
}

// A registration carries all topics of its broker, so a NameServer that lists every broker has every route.
std::string WhyRoutesAreIncomplete(const ClusterSnapshot& snapshot, const NameServerSnapshot& server) {
  if (!server.probe_status.ok()) return StrCat("cannot be queried: ", server.probe_status.text());
  for (const auto& [key, address] : server.brokers) {
    const std::string problem = WhyUnconfirmed(RegisteredAt(snapshot, address), ExpectedRole::kMaster);
    if (key.second == kMasterId && !problem.empty())
      return StrCat("lists ", address, " as the master of ", key.first, " (", problem, ")");
  }
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    const bool leads = broker.replication ? broker.replication->master : broker.id == kMasterId;
    const auto is_listed = [&](const auto& entry) {
      return entry.second == broker.address && (entry.first.second == kMasterId) == leads;
    };
    if (std::ranges::none_of(server.brokers, is_listed))
      return StrCat("does not list ", LocationOf(broker), leads ? " as a master" : "");
  }
  return "";
}

}  // namespace

Json::Members ToJson(const StopVerdict& verdict) {
  return {{"role", verdict.role},
          {"canStop", verdict.can_stop},
          {"reason", verdict.reason},
          {"problems", Json::ArrayOf(verdict.problems)}};
}

StopVerdict JudgeBrokerStop(const ClusterSnapshot& snapshot, const StoppingBroker& broker) {
  const BrokerSnapshot* own = RegisteredAt(snapshot, broker.address);
  if (own == nullptr)
    return BrokerMustRun(
        StrCat("the NameServers do not list ", broker.address, "; check -n and the broker's log"));
  if (!own->replication || own->config.empty())
    return BrokerMustRun(WhyUnconfirmed(own, ExpectedRole::kSlave));
  return HasController(*own) ? JudgeUnderControllers(snapshot, broker)
                             : JudgeWithFixedRoles(snapshot, broker);
}

StopVerdict JudgeControllerStop(std::span<const ControllerState> controllers, std::string_view name) {
  if (name.empty() || std::ranges::find(controllers, name, &ControllerState::name) == controllers.end())
    return {.role = "controller", .reason = "no controller that responds lists it as a peer"};
  return JudgeMajority(controllers, name);
}

StopVerdict JudgeNameServerStop(const ClusterSnapshot& snapshot, std::string_view address) {
  StopVerdict verdict{.role = "NameServer"};
  std::set<std::string> complete;
  bool listed = false;
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    if (server.address == address) {
      listed = true;
      if (server.probe_status.ok()) continue;
      verdict.reason = StrCat("its routes cannot be queried: ", server.probe_status.text());
      return verdict;
    }
    if (const std::string problem = WhyRoutesAreIncomplete(snapshot, server); problem.empty()) {
      complete.insert(server.address);
    } else {
      verdict.problems.push_back(StrCat(server.address, ": ", problem));
    }
  }
  const int64_t remaining = std::ssize(complete) - (listed ? 0 : 1);
  verdict.can_stop = remaining > 0;
  verdict.reason = verdict.can_stop
                       ? StrCat(Pluralize(remaining, "NameServer"), " with all routes would remain")
                       : "no other NameServer is known to have all routes; -n must list every NameServer";
  return verdict;
}

}  // namespace orbitmq::tools
