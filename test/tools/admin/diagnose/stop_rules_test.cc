// SPDX-License-Identifier: Apache-2.0
#include <functional>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "tools/admin/diagnose/stop_rules.h"

namespace orbitmq::tools {
namespace {

// Three healthy servers of each kind. The first broker is the master, and the first controller the leader.
class StopRulesTest : public testing::Test {
 protected:
  using Faults = std::map<std::string, std::function<void()>>;

  StopRulesTest() {
    snapshot_.quorums.emplace_back();
    for (int i = 0; i < 3; ++i) {
      const std::string address = StrCat("b", i, ":1");
      snapshot_.brokers.push_back({.cluster = "c", .name = "g", .id = i, .address = address});
      broker(i).config = {{"enableControllerMode", "true"}, {"minInSyncReplicas", "2"}};
      broker(i).replication = proto::HARuntimeInfo{.ha_client_runtime_info = {.activated = i > 0},
                                                   .in_sync_slave_nums = 2,
                                                   .master = i == 0,
                                                   .epoch = 7};
      group().in_sync_replicas.push_back({true, address, i + 1, "g"});
      const std::string name = StrCat("n", i);
      controllers().push_back({.name = name,
                               .address = {name, 2},
                               .metadata = {.controller_leader_id = "n0",
                                            .is_leader = i == 0,
                                            .self_id = name,
                                            .term = 4,
                                            .voters = "n0;n1;n2"}});
      snapshot_.name_servers.push_back(
          {.address = name + ":1", .brokers = {{{"g", 0}, "b0:1"}, {{"g", 1}, "b1:1"}, {{"g", 2}, "b2:1"}}});
    }
    group().master_address = "b0:1";
    group().master_broker_id = 1;
    group().master_epoch = 7;
  }

  BrokerSnapshot& broker(int index) { return snapshot_.brokers[static_cast<size_t>(index)]; }
  proto::ReplicasInfo& group() { return snapshot_.quorums[0].groups["g"]; }
  std::vector<ControllerState>& controllers() { return snapshot_.quorums[0].controllers; }
  StopVerdict JudgeBroker(int index) { return JudgeBrokerStop(snapshot_, {"g", StrCat("b", index, ":1")}); }

  void ExpectEachToTurnYesIntoNo(const Faults& faults, const std::function<StopVerdict()>& judge) {
    ASSERT_TRUE(judge().can_stop) << judge().reason;
    const ClusterSnapshot healthy = snapshot_;
    for (const auto& [name, inject] : faults) {
      inject();
      EXPECT_FALSE(judge().can_stop) << name;
      snapshot_ = healthy;
    }
  }

  const Status timeout_{StatusCode::kTimeout, "timed out"};
  ClusterSnapshot snapshot_;
};

TEST_F(StopRulesTest, ElectedBroker_NeedsEveryViewToAgree) {
  const Faults faults = {
      {"silent slave", [&] { broker(2).probe_status = timeout_; }},
      {"unregistered slave", [&] { snapshot_.brokers.pop_back(); }},
      {"disconnected slave", [&] { broker(2).replication->ha_client_runtime_info.activated = false; }},
      {"slow slave", [&] { broker(0).replication->in_sync_slave_nums = 1; }},
      {"unfit slave", [&] { group().in_sync_replicas[2].reason = "the disk is full"; }},
      {"stricter slave", [&] { broker(2).config["minInSyncReplicas"] = "3"; }},
      {"unknown settings", [&] { broker(0).config.clear(); }},
      {"unknown state", [&] { broker(0).replication.reset(); }},
      {"deposed master", [&] { broker(0).replication->master = false; }},
      {"stale controllers", [&] { broker(0).replication->epoch = 8; }},
      {"no master", [&] { group().master_broker_id.reset(); }},
      {"no record", [&] { snapshot_.quorums[0].groups.clear(); }},
      {"lone leader", [&] { controllers()[1].probe_status = controllers()[2].probe_status = timeout_; }}};
  for (const int index : {0, 1}) ExpectEachToTurnYesIntoNo(faults, [&] { return JudgeBroker(index); });
}

TEST_F(StopRulesTest, OutOfSyncSlave_IsTheOnlyReplicaThatCanStop) {
  group().not_in_sync_replicas = {group().in_sync_replicas.back()};
  group().in_sync_replicas.pop_back();
  broker(0).replication->in_sync_slave_nums = 1;
  EXPECT_TRUE(JudgeBroker(2).can_stop);
  EXPECT_FALSE(JudgeBroker(0).can_stop);
  EXPECT_EQ(
      JudgeBroker(1).reason,
      "g would have 1 in-sync replica, and sends need 2: it would reject sends while this broker is down");
  EXPECT_EQ(JudgeBroker(1).problems.at(0), "b2:1: not in sync");
}

TEST_F(StopRulesTest, FixedRoles_OnlyASpareSlaveCanStop) {
  for (const int index : {1, 2}) broker(index).config = {{"brokerRole", "SLAVE"}};
  broker(0).config = {{"brokerRole", "SYNC_MASTER"}, {"inSyncReplicas", "0"}};
  broker(0).replication->ha_connection_info = {{.in_sync = true}, {.in_sync = true}};
  EXPECT_FALSE(JudgeBroker(0).can_stop);
  ExpectEachToTurnYesIntoNo(
      {{"silent master", [&] { broker(0).probe_status = timeout_; }},
       {"silent slave", [&] { broker(2).probe_status = timeout_; }},
       {"disconnected slave", [&] { broker(0).replication->ha_connection_info.pop_back(); }},
       {"lagging slave", [&] { broker(0).replication->ha_connection_info[0].lag_millis = 9000; }},
       {"just promoted", [&] { broker(1).replication->master = true; }}},
      [&] { return JudgeBroker(1); });
  snapshot_.brokers.pop_back();
  broker(0).replication->ha_connection_info.pop_back();
  EXPECT_FALSE(JudgeBroker(1).can_stop) << "it is the only slave";
  broker(0).config["brokerRole"] = "ASYNC_MASTER";
  EXPECT_TRUE(JudgeBroker(1).can_stop);
}

TEST_F(StopRulesTest, Controller_NeedsAMajorityOfOtherVoters) {
  ExpectEachToTurnYesIntoNo({{"silent", [&] { controllers()[2].probe_status = timeout_; }},
                             {"failed disk", [&] { controllers()[2].metadata.problem = "Raft has stopped"; }},
                             {"other term", [&] { controllers()[2].metadata.term = 5; }},
                             {"no vote", [&] { controllers()[0].metadata.voters = "n0;n1"; }},
                             {"unlisted voter", [&] { controllers()[0].metadata.voters += ";n3"; }},
                             {"no leader", [&] { controllers()[0].metadata.is_leader = false; }}},
                            [&] { return JudgeControllerStop(controllers(), "n1"); });
  EXPECT_FALSE(JudgeControllerStop(controllers(), "stranger").can_stop);
}

TEST_F(StopRulesTest, NameServer_NeedsAnotherWithCurrentRoutes_EvenUnderAnAlias) {
  auto& servers = snapshot_.name_servers;
  servers.pop_back();
  const Faults faults = {{"silent", [&] { servers[1].probe_status = timeout_; }},
                         {"just restarted",
                          [&] {
                            servers[1].brokers.erase({"g", 0});
                          }},
                         {"old master",
                          [&] {
                            servers[1].brokers[{"g", 0}].swap(servers[1].brokers[{"g", 1}]);
                          }},
                         {"listed twice", [&] { servers[1] = servers[0]; }}};
  for (const char* address : {"n0:1", "127.0.0.1:1"})
    ExpectEachToTurnYesIntoNo(faults, [&] { return JudgeNameServerStop(snapshot_, address); });
}

}  // namespace
}  // namespace orbitmq::tools
