// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/election.h"

#include <algorithm>

#include "common/base/strings.h"
#include "tools/admin/query/cluster/replica_groups.h"

namespace orbitmq::tools {
namespace {

// OrbitMQ's controller responds only after the old master has handed over its log, which can take half of
// this timeout.
constexpr Duration kElectionTimeoutMin = std::chrono::seconds(5);
constexpr Duration kNewMasterWaitMax = std::chrono::seconds(3);
constexpr Millis kNewMasterPollInterval{50};

// Without this wait, a script's next command would find no master. The election has succeeded regardless.
void AwaitNewMaster(Cluster& cluster, const ElectionResult& result) {
  if (cluster.dry_run() || cluster.admin().options().name_servers.empty()) return;
  const Clock& clock = cluster.env().clock();
  const MonoTime deadline = clock.Monotonic() + kNewMasterWaitMax;
  while (clock.Monotonic() < deadline) {
    auto view = cluster.admin().FetchCluster();
    if (!view.ok()) return;
    proto::BrokerData& group = view->broker_addr_table[result.request.broker_name];
    if (group.broker_addrs[kMasterId] == result.election.header.master_address) return;
    cluster.admin().Pause(kNewMasterPollInterval);
  }
}

}  // namespace

Result<ElectionPlan> PlanElection(Cluster& cluster, const std::vector<Endpoint>& controllers,
                                  const ReplicaGroupFilter& group, const std::string& wanted) {
  const std::string name = group.broker_name.value_or("");
  const auto replicas = FetchReplicaGroup(cluster, controllers, name);
  if (!replicas.ok()) return replicas.status();
  const auto candidate = FindReplica(*replicas, wanted);
  if (!candidate.ok()) return candidate.status().Annotate(name);
  ElectionPlan plan{
      controllers, group, candidate->id,
      StrCat("elect broker ", candidate->id, " (", candidate->address, ") as the master of ", name)};
  if (MayLackMessages(*replicas, *candidate)) {
    plan.data_loss = StrCat(candidate->address,
                            " is not in sync: electing it loses the messages that it has not replicated");
  }
  return plan;
}

Result<ElectionPlan> PlanHandOver(Cluster& cluster, const std::vector<Endpoint>& controllers,
                                  const ReplicaGroupFilter& group) {
  const auto replicas = FetchReplicaGroup(cluster, controllers, group.broker_name.value_or(""));
  if (!replicas.ok()) return replicas.status();
  std::vector<ReplicaState> slaves = ReplicasOf(*replicas);
  std::erase_if(slaves, [](const ReplicaState& replica) { return !IsFitToSucceed(replica); });
  if (slaves.empty()) {
    return Status(StatusCode::kFailedPrecondition,
                  "no healthy in-sync slave can become the master; see mqadmin getSyncStateSet");
  }
  const auto successor = std::ranges::min_element(slaves, {}, &ReplicaState::lag_bytes);
  return PlanElection(cluster, controllers, group, StrCat(successor->id));
}

Result<bool> ActsAsMaster(Cluster& cluster, const Endpoint& broker, const std::string& name) {
  const auto epochs = cluster.admin().Call(&net::AdminStub::GetEpochs, broker);
  if (!epochs.ok()) return epochs.status();
  if (epochs->broker_name == name) return epochs->broker_id == kMasterId;
  return Status(StatusCode::kFailedPrecondition,
                StrCat(broker.ToString(), " belongs to replica group '", Printable(epochs->broker_name),
                       "', not to '", Printable(name), "'"));
}

Result<ElectionResult> ApplyElection(Cluster& cluster, const ElectionPlan& plan) {
  AdminConnection& admin = cluster.admin();
  const Duration before = admin.timeout();
  admin.set_timeout(std::max(before, kElectionTimeoutMin));
  ElectionResult result;
  const Status status = WithLeader(cluster, plan.controllers, [&](const ControllerState& leader) {
    result.request = {.cluster_name = ClusterFor(cluster, leader, plan.group),
                      .broker_name = plan.group.broker_name.value_or(""),
                      .broker_id = plan.candidate,
                      .designate_elect = true};
    const auto election =
        cluster.Change(plan.description, &net::AdminStub::ElectMaster, leader.address, result.request);
    if (election.ok()) result.election = *election;
    return election.status();
  });
  admin.set_timeout(before);
  if (!status.ok()) return status;
  AwaitNewMaster(cluster, result);
  return result;
}

}  // namespace orbitmq::tools
