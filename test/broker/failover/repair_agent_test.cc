// SPDX-License-Identifier: Apache-2.0
// The limits of automatic repairs. The simulator's --repairs scenario covers each repair itself.
#include <algorithm>
#include <string>

#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class RepairAgentTest : public ControllerModeTest {
 protected:
  explicit RepairAgentTest(store::FlushMode flush = store::FlushMode::kSync) : ControllerModeTest(flush) {
    for (auto& broker : brokers_) {
      Kill(*broker);
      broker->host().clock_counts_work = true;
      broker->options_for_next_start().clean_file_forcibly_enable = false;
      broker->RestartWhenItExits();
      broker->Start();
    }
    RunSeconds(6);
  }
  // Returns the number of acknowledged sends.
  int SendForSeconds(int seconds) {
    int acknowledged = 0;
    for (int i = 0; i < seconds; ++i, RunSeconds(1)) acknowledged += Send(Master(), 1);
    return acknowledged;
  }
  bool IsInSync(sim::BrokerNode& broker) {
    return std::ranges::count(GroupState().in_sync_replicas, broker.address().ToString(),
                              &proto::ReplicaIdentity::broker_address) > 0;
  }
  void FailLogSync(sim::BrokerNode& broker) {
    RunSeconds(6);  // No other file is synced after that.
    broker.host().disk.FailSyncs(1);
    Send(Master(), 1);
  }
};

TEST_F(RepairAgentTest, EquallySlowDisks_ChangeNothing) {
  const proto::ReplicasInfo before = GroupState();
  for (auto& broker : brokers_) broker->host().disk.SlowSyncs(Millis(100));
  EXPECT_EQ(SendForSeconds(60), 60);
  EXPECT_EQ(GroupState().sync_state_set_epoch, before.sync_state_set_epoch);
}

TEST_F(RepairAgentTest, SlowSlave_RejoinsWhileTheGroupNeedsIt) {
  sim::BrokerNode& slow = At(Slave().broker_address);
  slow.host().disk.SlowSyncs(Millis(100));
  EXPECT_EQ(SendForSeconds(40), 40);
  ASSERT_FALSE(IsInSync(slow));
  sim::BrokerNode& fast = At(Slave().broker_address);
  Kill(fast);
  RunSeconds(1);
  EXPECT_TRUE(IsInSync(slow));
  EXPECT_EQ(SendForSeconds(5), 5);
  fast.Start();
  EXPECT_EQ(SendForSeconds(40), 40);
  EXPECT_TRUE(IsInSync(fast));
  EXPECT_FALSE(IsInSync(slow));
}

TEST_F(RepairAgentTest, SlowSlaveOfAnIdleGroup_IsNotLeftOutForever) {
  sim::BrokerNode& slow = At(Slave().broker_address);
  slow.host().disk.SlowSyncs(Millis(100));
  SendForSeconds(40);
  ASSERT_FALSE(IsInSync(slow));
  RunSeconds(70);
  EXPECT_TRUE(IsInSync(slow));
}

TEST_F(RepairAgentTest, SecondFailedSync_DelaysTheRestart) {
  sim::BrokerNode& sick = At(Slave().broker_address);
  const int64_t first = sick.incarnation();
  ASSERT_EQ(Send(Master(), 1), 1);
  FailLogSync(sick);
  RunSeconds(10);
  ASSERT_EQ(sick.incarnation(), first + 1);
  ASSERT_TRUE(IsInSync(sick));
  FailLogSync(sick);
  RunSeconds(280);
  EXPECT_EQ(sick.incarnation(), first + 1);
  RunSeconds(35);
  EXPECT_EQ(sick.incarnation(), first + 2);
  EXPECT_TRUE(IsInSync(sick));
}

TEST_F(RepairAgentTest, FullSlave_KeepsWhatItsMasterStillHas) {
  sim::BrokerNode& master = Master();
  sim::BrokerNode& full = At(Slave().broker_address);
  sim::SentMessage message;
  message.body_bytes = 100;
  proto::Command timer = sim::NumberedSend(1, "T", message);
  timer.ext.Set("properties", "TIMER_DELAY_SEC\0011800\2");
  ASSERT_EQ(Call(master.address(), timer).code, 0);
  FillSegments();
  sim::SimDisk& disk = full.host().disk;
  disk.SetSpaceLimit(disk.UsedBytes() + 10'000);
  FillSegments();
  full.host().skew = std::chrono::hours(73);
  RunSeconds(30);
  EXPECT_FALSE(IsInSync(full));
  EXPECT_EQ(std::ranges::count(disk.Files(), "/broker/commitlog/00000000000000000000"), 1);
}

// The share of the disk above diskSpaceWarningLevelRatio is the reserve for this.
TEST_F(RepairAgentTest, FullGroup_RestartsAndDeletesItsExpiredSegments) {
  for (int i = 0; i < 5; ++i) FillSegments();
  for (auto& broker : brokers_)
    broker->host().disk.SetSpaceLimit(broker->host().disk.UsedBytes() * 107 / 100);
  RunSeconds(3);
  ASSERT_EQ(Send(Master(), 1), 0);
  for (auto& broker : brokers_) {
    broker->Kill(sim::SimEnv::Loss::kPower);
    broker->host().skew = std::chrono::hours(73);
    broker->Start();
  }
  RunSeconds(60);
  EXPECT_EQ(Send(Master(), 1), 1);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 3u);
}

class AsyncRepairAgentTest : public RepairAgentTest {
 protected:
  AsyncRepairAgentTest() : RepairAgentTest(store::FlushMode::kAsync) {}
};

TEST_F(AsyncRepairAgentTest, FailedSync_CountsAsAPowerLoss) {
  sim::BrokerNode& sick = At(Slave().broker_address);
  ASSERT_EQ(Send(Master(), 1), 1);
  FailLogSync(sick);
  // The others fail before they notice, so that all three stay in the in-sync set.
  for (auto& broker : brokers_) {
    if (broker.get() != &sick) Kill(*broker);
  }
  const int64_t first = sick.incarnation();
  Kill(controller_);
  RunSeconds(15);
  controller_.Start();
  RunSeconds(10);
  ASSERT_EQ(sick.incarnation(), first + 1);
  EXPECT_NE(GroupState().reason.value_or("").find("lost power"), std::string::npos);
}

}  // namespace
}  // namespace orbitmq::broker
