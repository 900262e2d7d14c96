// SPDX-License-Identifier: Apache-2.0
#include <sstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/reason.h"
#include "tools/admin/query/cluster/controller_search.h"
#include "tools/mqadmin/print/controller_view.h"

namespace orbitmq::tools {
namespace {

enum class Destination : uint8_t { kPipe, kTerminal, kJson };

// Terminal output has runs of spaces collapsed, so that column widths do not matter.
template <class Print>
std::string Render(Destination destination, Print print) {
  std::ostringstream stream;
  Output out(stream, destination == Destination::kJson ? OutputForm::kJson : OutputForm::kText);
  if (destination == Destination::kTerminal) out.set_terminal();
  print(out);
  out.Finish();
  if (destination != Destination::kTerminal) return stream.str();
  std::string text;
  for (const char c : stream.str()) {
    if ((c == ' ' || c == '\n') && text.ends_with(' ')) text.pop_back();
    text += c;
  }
  return text;
}

proto::ReplicasInfo Group() {
  return {.in_sync_replicas = {{true, "h:2", 2, "a", 900}},
          .master_address = "h:2",
          .master_broker_id = 2,
          .master_epoch = 3,
          .not_in_sync_replicas = {{false, "h:1", 1, "a", 400, "no heartbeat"}},
          .sync_state_set_epoch = 5};
}

std::string RenderGroup(Destination destination, const proto::ReplicasInfo& group) {
  proto::BrokerReplicasInfo groups;
  groups.replicas_info_table["a"] = group;
  return Render(destination, [&groups](Output& out) { PrintGroups(out, groups); });
}

std::vector<ControllerState> Controllers() {
  const std::string peers = "n0:h:1;n1:h:2;n2:h:3;";
  std::vector<ControllerState> controllers = ParsePeers(peers);
  controllers[0].probe_status = Status(StatusCode::kUnavailable, "refused");
  controllers[1].metadata = {"g", "n1", "h:2", true, peers, "n1", 7, "n0;n1"};
  controllers[2].metadata = {"g", "n1", "h:2", false, peers, "n2", 7, "n0;n1", "catching up"};
  return controllers;
}

TEST(ControllerState, Peers_WithAndWithoutNames_AreParsed) {
  const std::vector<ControllerState> peers = ParsePeers("n0:h:1;n1:[::1]:2;h:3;[::1]:4;nonsense;");
  ASSERT_EQ(peers.size(), 4u);
  std::string text;
  for (const ControllerState& peer : peers) text += peer.name + "=" + peer.address.ToString() + " ";
  EXPECT_EQ(text, "n0=h:1 n1=[::1]:2 =h:3 =[::1]:4 ");
}

TEST(ControllerState, TwoLeaders_HigherTermWins) {
  std::vector<ControllerState> controllers = Controllers();
  controllers[2].metadata.is_leader = true;
  controllers[2].metadata.term = 8;
  EXPECT_EQ(LeaderOf(controllers), &controllers[2]);
}

TEST(ControllerState, Replica_IsFoundByIdOrAddress) {
  proto::ReplicasInfo group = Group();
  EXPECT_EQ(FindReplica(group, "1")->address, "h:1");
  EXPECT_EQ(FindReplica(group, "h:2")->id, 2);
  EXPECT_EQ(FindReplica(group, "0").status().text(), "unknown broker '0'; known brokers: 1 h:1, 2 h:2");
  group.not_in_sync_replicas.push_back({true, "h:1", 3, "a"});
  EXPECT_EQ(FindReplica(group, "h:1")->id, 3);
}

TEST(ControllerState, AddressWithSeveralIds_OnlyDeadIdsAreRemoved) {
  proto::ReplicasInfo group = Group();
  group.not_in_sync_replicas.push_back({false, "h:1", 3, "a"});
  group.not_in_sync_replicas.push_back({true, "h:1", 4, "a"});
  EXPECT_EQ(*IdsToRemove(group, "h:1"), (std::vector<BrokerId>{1, 3}));
  EXPECT_EQ(*IdsToRemove(group, "h:2"), std::vector<BrokerId>{2});
  EXPECT_EQ(*IdsToRemove(group, "3"), std::vector<BrokerId>{3});
  EXPECT_FALSE(IdsToRemove(group, "h:9").ok());
}

TEST(ControllerState, BeforeTheFirstElection_NoReplicaLacksMessages) {
  proto::ReplicasInfo group = Group();
  EXPECT_TRUE(MayLackMessages(group, *FindReplica(group, "1")));
  EXPECT_FALSE(MayLackMessages(group, *FindReplica(group, "2")));
  group.master_epoch = 0;
  EXPECT_FALSE(MayLackMessages(group, *FindReplica(group, "1")));
}

TEST(ControllerState, UnresponsiveAndNonVotingControllers_AreReported) {
  std::vector<ControllerState> controllers = Controllers();
  EXPECT_EQ(ControllerProblems(controllers, controllers[1]),
            (std::vector<std::string>{"controller h:1 is not responding: refused",
                                      "controller h:3 does not vote: catching up"}));
  controllers[2].metadata.problem.clear();
  EXPECT_EQ(ControllerProblems(controllers, controllers[1]).back(), "controller h:3 does not vote");
}

TEST(ControllerState, Lag_IsNeverNegativeAndMayBeUnknown) {
  proto::ReplicasInfo group = Group();
  group.not_in_sync_replicas[0].max_offset = 1000;
  EXPECT_EQ(ReplicasOf(group)[0].lag_bytes.value_or(-1), 0);
  group.in_sync_replicas[0].max_offset.reset();
  EXPECT_FALSE(ReplicasOf(group)[0].lag_bytes.has_value());
}

TEST(ControllerView, Group_InAPipe_MatchesJava) {
  EXPECT_EQ(RenderGroup(Destination::kPipe, Group()),
            "\n#brokerName\ta\n#MasterBrokerId\t2\n#MasterAddr\th:2\n#MasterEpoch\t3\n#SyncStateSetEpoch\t5\n"
            "#SyncStateSetNums\t1\n"
            "\nInSyncReplica:\tReplicaIdentity{brokerName='a', brokerId=2, brokerAddress='h:2', alive=true}\n"
            "\nNotInSyncReplica:\tReplicaIdentity{brokerName='a', brokerId=1, brokerAddress='h:1', "
            "alive=false}\n");
}

TEST(ControllerView, Group_OnATerminal_HasLagsAndReasons) {
  proto::ReplicasInfo group = Group();
  EXPECT_EQ(RenderGroup(Destination::kTerminal, group),
            "a: master 2 at h:2, epoch 3\n"
            "#Id #Address #Role #In Sync #Alive #Lag(bytes) #Reason\n"
            "1 h:1 slave no no 500 no heartbeat\n"
            "2 h:2 master yes yes 0\n");
  group.master_broker_id.reset();
  group.reason = "all are dead";
  EXPECT_TRUE(RenderGroup(Destination::kTerminal, group)
                  .starts_with("a: no master, epoch 3\nno working master: all are dead\n"));
}

TEST(ControllerView, Group_InJson_HasItsReplicas) {
  EXPECT_EQ(RenderGroup(Destination::kJson, Group()),
            R"({"groups":[{"brokerName":"a","masterBrokerId":2,"masterAddress":"h:2","masterEpoch":3,)"
            R"("syncStateSetEpoch":5,"reason":null,"replicas":[{"id":1,"address":"h:1","role":"slave",)"
            R"("inSync":false,"alive":false,"lagBytes":500,"reason":"no heartbeat"},{"id":2,"address":"h:2",)"
            R"("role":"master","inSync":true,"alive":true,"lagBytes":0,"reason":null}]}]})"
            "\n");
}

TEST(ControllerView, Controllers_InAPipe_MatchJava) {
  EXPECT_EQ(Render(Destination::kPipe, [](Output& out) { PrintControllers(out, Controllers()); }),
            "\n#ControllerGroup\tg\n#ControllerLeaderId\tn1\n#ControllerLeaderAddress\th:2\n"
            "#Peer:\tn0:h:1\n#Peer:\tn1:h:2\n#Peer:\tn2:h:3\n");
}

TEST(ControllerView, Controllers_OnATerminal_HaveTheirStates) {
  EXPECT_EQ(Render(Destination::kTerminal, [](Output& out) { PrintControllers(out, Controllers()); }),
            "g: leader n1 at h:2, term 7\n"
            "#Name #Address #State #Term #Votes #Problem\n"
            "n0 h:1 down - yes refused\n"
            "n1 h:2 leader 7 yes\n"
            "n2 h:3 follower 7 no catching up\n");
}

TEST(ControllerView, Epochs_LastEndsAtLogEndLikeJava) {
  const proto::EpochEntryCache epochs{
      .broker_name = "a",
      .cluster_name = "c",
      .epoch_list = {{.end_offset = 40, .epoch = 1}, {.epoch = 2, .start_offset = 40}},
      .max_offset = 90};
  EXPECT_EQ(Render(Destination::kPipe, [&epochs](Output& out) { PrintEpochs(out, "h:1", epochs); }),
            "\n#clusterName\tc\n#brokerName\ta\n#brokerAddr\th:1\n#brokerId\t0\n"
            "#Epoch: EpochEntry{epoch=1, startOffset=0, endOffset=40}\n"
            "#Epoch: EpochEntry{epoch=2, startOffset=40, endOffset=90}\n");
}

TEST(ControllerSearch, NoControllerReachable_KeepsTlsMismatchReason) {
  const Status down(StatusCode::kUnavailable, "down");
  EXPECT_EQ(NoControllerReachable(down).reason(), Reason::kNoController);
  EXPECT_EQ(NoControllerReachable(down.WithReason(Reason::kClosedByPeer)).reason(), Reason::kClosedByPeer);
}

}  // namespace
}  // namespace orbitmq::tools
