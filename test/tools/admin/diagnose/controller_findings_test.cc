// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "tools/admin/diagnose/controller_findings.h"
#include "tools/admin/diagnose/replica_health.h"

namespace orbitmq::tools {
namespace {

// A healthy cluster of three controllers, a master and a slave. The brokers' configurations still set roles
// and ids.
ClusterSnapshot ElectedCluster() {
  ClusterSnapshot snapshot;
  snapshot.brokers = {{.cluster = "c", .name = "a", .id = 0, .address = "h:1"},
                      {.cluster = "c", .name = "a", .id = 2, .address = "h:2"}};
  for (BrokerSnapshot& broker : snapshot.brokers) {
    broker.config = {{"enableControllerMode", "true"},
                     {"brokerRole", "SYNC_MASTER"},
                     {"brokerId", "0"},
                     {"inSyncReplicas", "0"}};
  }
  QuorumSnapshot& quorum = snapshot.quorums.emplace_back();
  quorum.controllers = ParsePeers("n0:k:1;n1:k:2;n2:k:3");
  for (ControllerState& controller : quorum.controllers) {
    controller.metadata = {
        .is_leader = controller.name == "n0", .self_id = controller.name, .voters = "n0;n1;n2"};
  }
  quorum.groups["a"] = {.in_sync_replicas = {{true, "h:1", 1, "a"}, {true, "h:2", 2, "a"}},
                        .master_address = "h:1",
                        .master_broker_id = 1};
  return snapshot;
}

void LoseSlave(ClusterSnapshot& snapshot) {
  snapshot.brokers.pop_back();
  proto::ReplicasInfo& group = snapshot.quorums[0].groups["a"];
  group.in_sync_replicas.pop_back();
  group.not_in_sync_replicas.push_back({false, "h:2", 2, "a", 0, "no heartbeat"});
}

// Formats one line per finding, omitting the remedy. Checks that no remedy suggests switchMaster.
std::string ControllerFindingsText(const ClusterSnapshot& snapshot) {
  std::string text;
  for (const Finding& finding : ExamineCluster(snapshot)) {
    EXPECT_FALSE(finding.remedy.empty()) << finding.what;
    EXPECT_EQ(finding.remedy.find("switchMaster"), std::string::npos) << finding.remedy;
    const char* mark = finding.severity == Severity::kError ? "E " : "W ";
    StrAppend(text, finding.severity == Severity::kHint ? "H " : mark, finding.where, ": ", finding.what,
              "\n");
  }
  return text;
}

TEST(ControllerFindings, HealthyCluster_HasNoFindings) {
  EXPECT_EQ(ControllerFindingsText(ElectedCluster()), "");
}

TEST(ReplicaHealth, DisconnectedSlaveThatTheControllersCallInSync_IsReported) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.brokers[0].config["minInSyncReplicas"] = "2";
  snapshot.brokers[1].runtime["haState"] = "connecting";
  EXPECT_EQ(AssessReplicas(snapshot)["a"].replicas["h:2"].state, ReplicaHealth::State::kDisconnected);
  EXPECT_EQ(ControllerFindingsText(snapshot),
            "W a h:1: a send needs 2 replicas in sync, but the group has 1\n"
            "W a h:2: not connected to a master's replication port\n");
}

TEST(ReplicaHealth, ReplacedDiskOrRemovedReplica_IsNotDown) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.quorums[0].groups["a"].not_in_sync_replicas.push_back({false, "h:2", 3, "a"});
  snapshot.seen_replicas = {{"h:3", "a"}, {"h:4", "removed"}};
  ReplicaGroupHealthTable groups = AssessReplicas(snapshot);
  EXPECT_EQ(groups.size(), 1u);
  EXPECT_EQ(groups["a"].replicas.size(), 2u);
  EXPECT_EQ(groups["a"].replicas["h:2"].state, ReplicaHealth::State::kHealthy);
}

TEST(ControllerFindings, IncompleteControllerAddr_IsAWarning) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.brokers[0].config["controllerAddr"] = "k:3;k:2;k:1";
  snapshot.brokers[1].config["controllerAddr"] = "k:1;old:2";
  EXPECT_EQ(ControllerFindingsText(snapshot),
            "W a h:2: controllerAddr is missing k:2;k:3: after a restart, the broker can find the "
            "controllers only if a listed one is running\n");
  snapshot.brokers[1].config["controllerAddr"] = "others:1";
  EXPECT_EQ(ControllerFindingsText(snapshot), "");
}

TEST(ControllerFindings, ControllersDownOrUnhealthy_AreWarnings) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.quorums[0].controllers[1].probe_status = Status(StatusCode::kUnavailable, "refused");
  snapshot.quorums[0].controllers[2].metadata.problem = "its disk is full";
  EXPECT_EQ(ControllerFindingsText(snapshot),
            "W controller k:2: not responding: refused\n"
            "W controller k:3: its disk is full\n");
}

TEST(ControllerFindings, NoLeader_IsAnError) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.quorums[0].controllers[0].metadata.is_leader = false;
  EXPECT_EQ(ControllerFindingsText(snapshot),
            "E controllers k:1;k:2;k:3: no leader: a failed master will not be replaced\n");
}

TEST(ControllerFindings, LeaderOutOfReach_IsNotTakenForMissing) {
  ClusterSnapshot snapshot = ElectedCluster();
  std::vector<ControllerState>& controllers = snapshot.quorums[0].controllers;
  const Status filtered(StatusCode::kTimeout, "timed out");
  controllers[0].probe_status = filtered;
  controllers[1].metadata.controller_leader_id = "n0";
  EXPECT_EQ(ExamineCluster(snapshot).at(0).what,
            "not checked: the controllers' leader does not respond to this machine");
  for (ControllerState& controller : controllers) controller.probe_status = filtered;
  EXPECT_EQ(
      ExamineCluster(snapshot).at(0).what,
      "not checked: no controller responds to this machine, so it is unknown whether they have a leader");
}

TEST(ControllerFindings, MostControllersLostTheirDisks_PointsToTheManual) {
  ClusterSnapshot snapshot = ElectedCluster();
  std::vector<ControllerState>& controllers = snapshot.quorums[0].controllers;
  controllers[0].metadata.is_leader = false;
  controllers[1].metadata.problem =
      "controller cannot vote until a majority of the other controllers has added it";
  EXPECT_TRUE(ExamineCluster(snapshot).at(0).remedy.starts_with("start a majority"));
  controllers[2].metadata.problem = controllers[1].metadata.problem;
  EXPECT_TRUE(ExamineCluster(snapshot).at(0).remedy.ends_with("docs/operating/failover.md"));
}

TEST(ControllerFindings, EarlierMastersUnknown_AdvisesAnElection) {
  ClusterSnapshot snapshot = ElectedCluster();
  proto::ReplicasInfo& group = snapshot.quorums[0].groups["a"];
  group.reason = "none of its brokers is alive";
  EXPECT_TRUE(ExamineCluster(snapshot).at(0).remedy.starts_with("start a broker"));
  group.reason = "its brokers had elected masters before; mqadmin electMaster elects";
  EXPECT_TRUE(ExamineCluster(snapshot).at(0).remedy.ends_with("mqadmin electMaster -bn a -b HOST:PORT"));
  group.master_epoch = 1;
  EXPECT_TRUE(ExamineCluster(snapshot).at(0).remedy.starts_with("start a broker"));
}

TEST(ControllerFindings, OnlyTwoVoters_IsReportedAsHint) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.quorums[0].controllers[0].metadata.voters = "n0;n1";
  EXPECT_TRUE(
      ControllerFindingsText(snapshot).starts_with("H controllers k:1;k:2;k:3: only 2 voting controllers"))
      << ControllerFindingsText(snapshot);
}

TEST(ControllerFindings, ApacheControllers_AllCountAsVoters) {
  ClusterSnapshot snapshot = ElectedCluster();
  for (ControllerState& controller : snapshot.quorums[0].controllers)
    controller.metadata = {.is_leader = controller.name == "n0"};
  EXPECT_EQ(ControllerFindingsText(snapshot), "");
}

TEST(ControllerFindings, NoMaster_IsReportedOnceWithReason) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.brokers.erase(snapshot.brokers.begin());
  snapshot.quorums[0].groups["a"].in_sync_replicas[0].alive = false;
  EXPECT_EQ(ControllerFindingsText(snapshot), "E a: no working master: master h:1 is not alive\n");
  snapshot.quorums[0].groups["a"].reason = "no in-sync replica is alive";
  EXPECT_EQ(ControllerFindingsText(snapshot), "E a: no working master: no in-sync replica is alive\n");
}

TEST(ControllerFindings, EmergencySettingsThatRemain_AreReported) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.controller_configs["c:1"]["enableElectUncleanMaster"] = "true";
  snapshot.brokers[1].config["minInSyncReplicas"] = "2";
  const std::string text = ControllerFindingsText(snapshot);
  EXPECT_NE(text.find("W controller c:1: allows unclean elections"), std::string::npos) << text;
  EXPECT_NE(text.find("minInSyncReplicas is 2 here and 1 on the master"), std::string::npos) << text;
}

TEST(ControllerFindings, LostSlave_IsAnErrorOnlyBelowMinInSyncReplicas) {
  ClusterSnapshot snapshot = ElectedCluster();
  LoseSlave(snapshot);
  EXPECT_EQ(ControllerFindingsText(snapshot),
            "W a: only the master is in sync: new messages have one copy, and no broker can take over\n"
            "W a h:2: not in sync: no heartbeat\n");
  snapshot.brokers[0].config["minInSyncReplicas"] = "2";
  EXPECT_EQ(
      ControllerFindingsText(snapshot),
      "E a: minInSyncReplicas is 2, but only 1 broker is in sync: the master rejects all writes, and new "
      "consumers cannot start\n"
      "W a h:2: not in sync: no heartbeat\n");
}

TEST(ControllerFindings, DeadReplicaThatStaysEligible_DoesNotCountAsInSync) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.brokers.pop_back();
  snapshot.brokers[0].config["minInSyncReplicas"] = "2";
  snapshot.quorums[0].groups["a"].in_sync_replicas[1].alive = false;
  EXPECT_TRUE(ControllerFindingsText(snapshot).starts_with(
      "E a: minInSyncReplicas is 2, but only 1 broker is in sync"));
}

TEST(ControllerFindings, DivergedLog_RemedyIsAnElection) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.brokers[1].runtime["haState"] = "diverged";
  const auto findings = ExamineCluster(snapshot);
  ASSERT_EQ(findings.size(), 1u);
  EXPECT_NE(findings[0].remedy.find("mqadmin electMaster -bn a -b h:2"), std::string::npos);
}

TEST(ControllerFindings, IsolatedBroker_IsAnError) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.brokers[0].runtime["haIsolated"] = "true";
  const auto findings = ExamineCluster(snapshot);
  ASSERT_EQ(findings.size(), 1u);
  EXPECT_EQ(findings[0].severity, Severity::kError);
  EXPECT_TRUE(findings[0].what.starts_with("isolated")) << findings[0].what;
}

TEST(ControllerFindings, NearlyFullReplicaWithoutForcedDeletion_PredictsNoLoss) {
  ClusterSnapshot snapshot = ElectedCluster();
  snapshot.brokers[0].runtime["commitLogDiskRatio"] = "0.88";
  snapshot.brokers[0].config["cleanFileForciblyEnable"] = "false";
  const auto findings = ExamineCluster(snapshot);
  ASSERT_EQ(findings.size(), 1u);
  EXPECT_EQ(findings[0].what, "disk usage is 88%; sends will be rejected if it keeps growing");
  EXPECT_NE(findings[0].remedy.find("pending messages"), std::string::npos);
}

TEST(ControllerFindings, ControllerModeDisabled_ControllerStateIsIgnored) {
  ClusterSnapshot snapshot = ElectedCluster();
  LoseSlave(snapshot);
  snapshot.brokers[0].config = {{"enableControllerMode", "false"}};
  EXPECT_EQ(ControllerFindingsText(snapshot), "");
}

}  // namespace
}  // namespace orbitmq::tools
