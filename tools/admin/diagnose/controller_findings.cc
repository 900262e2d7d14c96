// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/controller_findings.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/diagnose/replica_findings.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kReasonBytesMax = 1024;
// With fewer voters, the loss of one leaves no majority.
constexpr int64_t kVotersMin = 3;

std::string RemedyForNoLeader(const QuorumSnapshot& quorum) {
  const int64_t non_voters = std::ranges::count_if(quorum.controllers, [](const ControllerState& controller) {
    return controller.metadata.problem.starts_with(proto::kNonVoterPrefix);
  });
  // If the voting controllers can still form a majority, they will add the non-voting ones.
  if (2 * non_voters < std::ssize(quorum.controllers)) {
    return "start a majority of the controllers, and check that they can reach each other";
  }
  return "too few controllers can vote; if they have lost their disks, see docs/operating/failover.md";
}

std::string RemedyForNoMaster(const std::string& name, const proto::ReplicasInfo& group) {
  // The controllers have no record of earlier masters, so the operator must choose.
  if (group.master_epoch == 0 && NoMasterReason(group).find("electMaster") != std::string::npos) {
    return StrCat("elect the most recent master: mqadmin electMaster -bn ", ShellWord(name), " -b HOST:PORT");
  }
  return StrCat("start a broker that was in sync, as listed by mqadmin getSyncStateSet -b ", ShellWord(name),
                "; to decommission the entire group: mqadmin cleanBrokerMetadata -bn ", ShellWord(name));
}

void ExamineQuorum(const QuorumSnapshot& quorum, FindingList& findings) {
  std::vector<std::string> addresses;
  bool denied = false;
  for (const ControllerState& controller : quorum.controllers) {
    addresses.push_back(controller.address.ToString());
    const std::string location = StrCat("controller ", addresses.back());
    if (controller.probe_status.code() == StatusCode::kPermissionDenied) {
      denied = true;
      findings.push_back({Severity::kError, location,
                          StrCat("not checked, because access is denied: ", controller.probe_status.text()),
                          "use the credentials of a super user, or the recovery account"});
    } else if (!controller.probe_status.ok()) {
      findings.push_back({Severity::kWarning, location,
                          StrCat("not responding: ", controller.probe_status.text()),
                          "start the controller, or let this machine reach its port; electing a master "
                          "requires a majority of the controllers"});
    } else if (!controller.metadata.problem.empty()) {
      findings.push_back({Severity::kWarning, location,
                          Printable(controller.metadata.problem, kReasonBytesMax),
                          "check the controller's log, and watch mqadmin getControllerMetaData"});
    }
  }
  const std::string location = StrCat("controllers ", Join(addresses, ";"));
  const ControllerState* leader = LeaderOf(quorum.controllers);
  if (leader == nullptr) {
    if (denied) return;  // The controller that denied the query may be the leader.
    if (LeaderIsUnreachable(quorum.controllers)) {
      findings.push_back(
          {Severity::kError, location, StrCat("not checked: ", WhyNoLeader(quorum.controllers)),
           "if they are running, run mqadmin doctor on a broker's machine, or open their port to "
           "this one; if not, start them, because a failed master will not be replaced"});
      return;
    }
    findings.push_back({Severity::kError, location, "no leader: a failed master will not be replaced",
                        RemedyForNoLeader(quorum)});
    return;
  }
  if (!quorum.groups_status.ok() && quorum.groups_status.code() != StatusCode::kPermissionDenied) {
    findings.push_back(
        {Severity::kWarning, location,
         StrCat("cannot fetch the replica groups from the leader: ", quorum.groups_status.text()),
         "check again in 10 s; if this persists, see the leader's log"});
  }
  const int64_t voters = std::ranges::count_if(
      quorum.controllers,
      [leader](const ControllerState& controller) { return IsVoter(controller, *leader); });
  if (voters >= kVotersMin) return;
  findings.push_back({Severity::kHint, location,
                      StrCat("only ", Pluralize(voters, "voting controller"),
                             ": while one is down, a failed master will not be replaced"),
                      "run three controllers on three machines (controllerDLegerPeers)"});
}

// A running broker discovers the remaining controllers through the ones in its controllerAddr.
void ExamineControllerAddr(const BrokerSnapshot& broker, const QuorumSnapshot& quorum,
                           FindingList& findings) {
  const auto text = broker.config.find("controllerAddr");
  if (!HasController(broker) || text == broker.config.end()) return;
  const auto listed = ParseEndpoints(text->second);
  if (!listed.ok()) return;
  std::vector<std::string> all;
  std::vector<std::string> missing;
  bool uses_them = false;
  for (const ControllerState& controller : quorum.controllers) {
    all.push_back(controller.address.ToString());
    const bool is_listed = std::ranges::find(*listed, controller.address) != listed->end();
    uses_them = uses_them || is_listed;
    if (!is_listed && controller.is_orbitmq()) missing.push_back(all.back());
  }
  if (!uses_them || missing.empty()) return;
  findings.push_back(
      {Severity::kWarning, StrCat(broker.name, " ", Printable(broker.address)),
       StrCat("controllerAddr is missing ", Join(missing, ";"),
              ": after a restart, the broker can find the controllers only if a listed one is running"),
       StrCat("set controllerAddr=", Join(all, ";"), " in the broker's configuration file")});
}

void ExamineReplica(const std::string& name, const ReplicaState& replica, FindingList& findings) {
  if (replica.in_sync && replica.alive && replica.reason.empty()) return;
  std::string reason = Printable(replica.reason, kReasonBytesMax);
  if (reason.empty() && !replica.alive) reason = "broker is not alive";
  std::string remedy =
      replica.alive ? StrCat("watch mqadmin getSyncStateSet -b ", ShellWord(name),
                             "; if this persists, see the broker's log")
                    : StrCat("start the broker; if it is decommissioned: mqadmin cleanBrokerMetadata -bn ",
                             ShellWord(name), " -b ", replica.id);
  const std::string_view state = !replica.in_sync ? "not in sync"
                                 : replica.alive  ? "in sync, but unhealthy"
                                                  : "down, but still eligible for election";
  findings.push_back({Severity::kWarning, StrCat(name, " ", Printable(replica.address)),
                      StrCat(state, reason.empty() ? "" : ": ", reason), std::move(remedy)});
}

// `master` is null if the NameServers list none.
void ExamineGroup(const std::string& name, const proto::ReplicasInfo& group, const BrokerSnapshot* master,
                  FindingList& findings) {
  if (const std::string reason = NoMasterReason(group); !reason.empty()) {
    findings.push_back({Severity::kError, name,
                        StrCat("no working master: ", Printable(reason, kReasonBytesMax)),
                        RemedyForNoMaster(name, group)});
    return;
  }
  for (const ReplicaState& replica : ReplicasOf(group)) ExamineReplica(name, replica, findings);
  // A replica that is down stays in the in-sync set if removing it would shrink the set below
  // minInSyncReplicas.
  const int64_t in_sync = std::ranges::count(group.in_sync_replicas, true, &proto::ReplicaIdentity::alive);
  const std::string remedy =
      group.not_in_sync_replicas.empty() && in_sync == std::ssize(group.in_sync_replicas)
          ? StrCat("start another broker with brokerName=", name)
          : std::string("bring the other replicas back in sync");
  if (const int64_t least = master == nullptr ? 0 : InSyncReplicasMin(*master); least > in_sync) {
    findings.push_back(
        {Severity::kError, name,
         StrCat("minInSyncReplicas is ", least, ", but only ", Pluralize(in_sync, "broker"),
                in_sync == 1 ? " is" : " are",
                " in sync: the master rejects all writes, and new consumers cannot start"),
         StrCat(remedy,
                "; remove one that is gone for good with mqadmin cleanBrokerMetadata; to continue with fewer "
                "copies, at the risk of losing messages on the next failure: mqadmin "
                "updateBrokerConfig -b ",
                ShellWord(master->address), " -k minInSyncReplicas -v ", ShellWord(StrCat(in_sync)))});
  } else if (in_sync == 1) {
    findings.push_back({Severity::kWarning, name,
                        "only the master is in sync: new messages have one copy, and no broker can take over",
                        remedy});
  }
}

}  // namespace

bool LeftControllerMode(const ClusterSnapshot& snapshot, const std::string& name) {
  bool left = false;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (broker.name != name) continue;
    if (HasController(broker)) return false;
    left = left || !broker.config.empty();
  }
  return left;
}

void ExamineControllers(const ClusterSnapshot& snapshot, std::vector<Finding>& findings) {
  for (const auto& [address, config] : snapshot.controller_configs) {
    const auto unclean = config.find("enableElectUncleanMaster");
    if (unclean == config.end() || unclean->second != "true") continue;
    findings.push_back(
        {Severity::kWarning, StrCat("controller ", address),
         "allows unclean elections, which can lose acknowledged messages",
         StrCat("mqadmin updateControllerConfig -a ", ShellWord(address), " -k ", ShellWord(unclean->first),
                " -v false, and delete the line enableElectUncleanMaster=true")});
  }
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    ExamineQuorum(quorum, findings);
    for (const BrokerSnapshot& broker : snapshot.brokers) ExamineControllerAddr(broker, quorum, findings);
    for (const auto& [name, group] : quorum.groups) {
      if (LeftControllerMode(snapshot, name)) continue;
      const auto master =
          std::ranges::find_if(snapshot.brokers, [&name = name](const BrokerSnapshot& broker) {
            return broker.name == name && broker.id == kMasterId;
          });
      ExamineGroup(name, group, master == snapshot.brokers.end() ? nullptr : &*master, findings);
    }
  }
}

bool ControllersReportNoMaster(const ClusterSnapshot& snapshot, const std::string& name) {
  return std::ranges::any_of(snapshot.quorums, [&](const QuorumSnapshot& quorum) {
    const auto group = quorum.groups.find(name);
    return group != quorum.groups.end() && !NoMasterReason(group->second).empty() &&
           !LeftControllerMode(snapshot, name);
  });
}

}  // namespace orbitmq::tools
