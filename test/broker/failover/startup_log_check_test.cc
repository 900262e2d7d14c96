// SPDX-License-Identifier: Apache-2.0
// Before it leads, a master compares its log with its slave's. It may find the log tail that it lost, or an
// entirely different log.
#include <algorithm>

#include "store/log/tail_backup.h"
#include "test/broker/failover/role_change_fixture.h"

namespace orbitmq::broker {
namespace {

class StartupLogCheckTest : public RoleChangeTest {
 protected:
  // With ASYNC_FLUSH, a power loss drops the messages of the last half second.
  static BrokerOptions AsyncFlushMaster() {
    BrokerOptions options = Master();
    options.broker_role = BrokerRole::kSyncMaster;
    options.flush_disk_type = store::FlushMode::kAsync;
    return options;
  }
  void StartBoth() {
    Start(AsyncFlushMaster());
    ASSERT_TRUE(Eventually([&] { return CreateTopic("T", 1).code == ResponseCode::kSuccess; }));
    StartSlave();
    ASSERT_TRUE(Eventually([&] { return SendAt(kMaster) == ResponseCode::kSuccess; }));
    for (int i = 0; i < 9; ++i) ASSERT_EQ(SendAt(kMaster), ResponseCode::kSuccess);
    Run(seconds(2));
    sent_ = MaxOffsetAt(kMaster, 0);
    ASSERT_GE(sent_, 10);
  }
  void LosePowerAfterTwentyMore() {
    for (int i = 0; i < 20; ++i) ASSERT_EQ(SendAt(kMaster), ResponseCode::kSuccess);
    Crash();
    broker_host_.disk.Crash(sim::SimDisk::CrashMode::kNothing);
    sent_ += 20;
  }
  static BrokerOptions MasterWithAnEmptyDisk(const std::string& root = "/replaced") {
    BrokerOptions options = AsyncFlushMaster();
    options.store_path_root_dir = root;
    return options;
  }
  // The master loses its disk, and an operator chooses its empty log over the slave's. The new log then grows
  // to the same length as the discarded one.
  void DiscardSlaveLogAndRefill() {
    StopSlave();
    StartSlaveWithFile("brokerId=1\n");
    ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
    Stop();
    Start(MasterWithAnEmptyDisk());
    ASSERT_TRUE(Eventually([&] { return Logged("this master's log is empty but its slave's is not"); }));
    const auto slave_end = [this] { return HaStatusAt(kSlave).ha_client_runtime_info.max_offset; };
    discarded_end_ = slave_end();
    const std::string decision = StrCat("discardedLogEnd=", discarded_end_, "\n");
    ASSERT_EQ(UpdateConfig(kMaster, decision).code, ResponseCode::kSuccess);
    ASSERT_EQ(UpdateConfig(kSlave, decision).code, ResponseCode::kSuccess);
    ASSERT_TRUE(
        Eventually([&] { return SendAt(kMaster) == ResponseCode::kSuccess && IsReplicating(kSlave); }));
    while (MaxOffsetAt(kMaster, 0) < sent_) ASSERT_EQ(SendAt(kMaster), ResponseCode::kSuccess);
    ASSERT_TRUE(Eventually([&] { return slave_end() == discarded_end_; }))
        << slave_end() << " " << discarded_end_;
  }
  bool Serves(const Endpoint& at) {
    const proto::Command reply = caller_->CallAt(at, SendRequest({}));
    return reply.code == ResponseCode::kSuccess || reply.remark.starts_with("in-sync replicas not enough");
  }
  bool Registered() { return RouteOf("T").contains(kMasterId); }

  int64_t sent_ = 0;           // The number of messages sent to T.
  int64_t discarded_end_ = 0;  // The end offset of the discarded log.
};

TEST_F(StartupLogCheckTest, MasterLostItsTailInAPowerLoss_RecoversItFromTheSlave) {
  ASSERT_NO_FATAL_FAILURE(StartBoth());
  ASSERT_NO_FATAL_FAILURE(LosePowerAfterTwentyMore());
  Start(AsyncFlushMaster());
  ASSERT_TRUE(Eventually([&] { return Registered(); }));
  EXPECT_EQ(MaxOffsetAt(kMaster, 0), sent_);
  EXPECT_TRUE(Logged("recovered the log tail from the slave"));
  ASSERT_TRUE(Eventually([&] { return SendAt(kMaster) == ResponseCode::kSuccess; }));
  EXPECT_TRUE(
      Eventually([&] { return IsReplicating(kSlave) && MaxOffsetAt(kSlave, 0) == MaxOffsetAt(kMaster, 0); }));
  EXPECT_EQ(HaStatusAt(kSlave).ha_client_runtime_info.resync_count, 0);
  // New messages follow the records recovered from the slave.
  EXPECT_GT(MaxOffsetAt(kMaster, 0), sent_);
}

// The master does not wait indefinitely for an unreachable slave.
TEST_F(StartupLogCheckTest, SlaveIsUnreachable_MasterStartsServing) {
  ASSERT_NO_FATAL_FAILURE(StartBoth());
  ASSERT_NO_FATAL_FAILURE(LosePowerAfterTwentyMore());
  network_.Block(kSlaveIp, kBrokerIp);
  Start(AsyncFlushMaster());
  const MonoTime started = scheduler_.now();
  ASSERT_TRUE(Eventually([&] { return Registered(); }));
  EXPECT_LT(scheduler_.now() - started, seconds(10));
  EXPECT_LT(MaxOffsetAt(kMaster, 0), sent_);
  // The slave truncates the records that only it has, and keeps a backup of them.
  network_.RemoveAllFaults();
  ASSERT_TRUE(Eventually([&] { return SendAt(kMaster) == ResponseCode::kSuccess; }));
  ASSERT_TRUE(
      Eventually([&] { return IsReplicating(kSlave) && MaxOffsetAt(kSlave, 0) == MaxOffsetAt(kMaster, 0); }));
  EXPECT_EQ(store::ListTailBackups(slave_env_->files(), Slave().store_path_root_dir).size(), 1u);
}

TEST_F(StartupLogCheckTest, SlaveHangsDuringLogFetch_MasterServesAfterTheTimeout) {
  ASSERT_NO_FATAL_FAILURE(StartBoth());
  const std::string filler(60'000, 'x');
  for (int i = 0; i < 60; ++i) {
    ASSERT_EQ(SendAt(kMaster, {.topic = "Other", .body = filler}), ResponseCode::kSuccess);
  }
  Crash(sim::SimEnv::Loss::kPower);
  Start(AsyncFlushMaster());
  ASSERT_TRUE(Eventually([&] { return Logged("fetching them before leading"); }));
  network_.Block(kSlaveIp, kBrokerIp);
  const MonoTime partitioned = scheduler_.now();
  ASSERT_TRUE(Eventually([&] { return Registered(); }));
  EXPECT_LT(scheduler_.now() - partitioned, seconds(45));
  EXPECT_TRUE(Serves(kMaster));
}

TEST_F(StartupLogCheckTest, EmptyMaster_ServesOnlyAfterOperatorSetsDiscardedLogEnd) {
  ASSERT_NO_FATAL_FAILURE(StartBoth());
  Stop();
  Start(MasterWithAnEmptyDisk());
  Run(seconds(20));
  EXPECT_FALSE(Registered());
  EXPECT_EQ(SendAt(kMaster), ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), sent_);
  const int64_t end = HaStatusAt(kSlave).ha_client_runtime_info.max_offset;
  EXPECT_TRUE(Logged("this master's log is empty but its slave's is not"));
  EXPECT_TRUE(Logged("mqadmin switchMaster -b b0 --force"));
  const std::string decision = StrCat("discardedLogEnd -v ", end);
  EXPECT_TRUE(Logged(decision)) << decision;
  // The master keeps waiting when the slave stops.
  StopSlave();
  Run(seconds(10));
  EXPECT_FALSE(Registered());
  // It also keeps waiting after a restart, which an operator is likely to try.
  Crash();
  Start(MasterWithAnEmptyDisk());
  Run(seconds(10));
  EXPECT_FALSE(Registered());
  EXPECT_EQ(SendAt(kMaster), ResponseCode::kServiceNotAvailable);
  StartSlave();
  // A wrong offset changes nothing, and the master logs the correct one again.
  const auto times_logged = [&] {
    return std::ranges::count_if(log_.lines(),
                                 [&](const auto& line) { return line.find(decision) != line.npos; });
  };
  const auto before = times_logged();
  ASSERT_EQ(UpdateConfig(kMaster, StrCat("discardedLogEnd=", end - 1, "\n")).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return times_logged() == before + 1; }));
  EXPECT_FALSE(Registered());
  ASSERT_EQ(UpdateConfig(kMaster, StrCat("discardedLogEnd=", end, "\n")).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return Serves(kMaster); }));
  // The slave was not instructed to discard its log, so it keeps it.
  Run(seconds(20));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), sent_);
  EXPECT_EQ(HaStatusAt(kSlave).ha_client_runtime_info.state, "diverged");
}

TEST_F(StartupLogCheckTest, EmptyMaster_SlaveIsPromoted_ResyncsAsASlave) {
  ASSERT_NO_FATAL_FAILURE(StartBoth());
  Stop();
  Start(MasterWithAnEmptyDisk());
  ASSERT_TRUE(Eventually([&] { return Logged("this master's log is empty but its slave's is not"); }));
  ASSERT_TRUE(PromoteSlave());
  EXPECT_TRUE(Serves(kSlave));
  // Demote immediately, as an operator who runs the two logged commands would.
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kMaster) && MaxOffsetAt(kMaster, 0) == sent_ + 1; }));
  EXPECT_EQ(*ReadWholeFile(broker_env_->files(), "/replaced/orbitmq/undecided_log", 100), "none\n");
}

// With messages of equal size, the new log ends at the same offset as the discarded one.
TEST_F(StartupLogCheckTest, DiscardedLogEnd_IsResetAfterUse_AndDoesNotApplyToALaterLog) {
  ASSERT_NO_FATAL_FAILURE(StartBoth());
  ASSERT_NO_FATAL_FAILURE(DiscardSlaveLogAndRefill());
  Run(seconds(15));
  proto::Command request;
  request.code = RequestCode::kGetBrokerConfig;
  const std::string config(caller_->CallAt(kMaster, std::move(request)).JoinedBody().view());
  EXPECT_NE(config.find("discardedLogEnd=0\n"), std::string::npos);
  EXPECT_NE(SlaveConfigFile().find("discardedLogEnd=0\n"), std::string::npos);
  Stop();
  Start(MasterWithAnEmptyDisk("/replaced again"));
  Run(seconds(30));
  EXPECT_EQ(SendAt(kMaster), ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), sent_);
}

TEST_F(StartupLogCheckTest, DiscardedLogEnd_StillSetAtSecondDiskLoss_SlaveKeepsItsNewLog) {
  ASSERT_NO_FATAL_FAILURE(StartBoth());
  ASSERT_NO_FATAL_FAILURE(DiscardSlaveLogAndRefill());
  Stop();
  BrokerOptions options = MasterWithAnEmptyDisk("/replaced again");
  options.enable_auto_in_sync_replicas = true;
  options.discarded_log_end = discarded_end_;  // Still set in its configuration file.
  Start(options);
  ASSERT_TRUE(Eventually([&] { return Serves(kMaster); }));
  Run(seconds(30));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), sent_);
  EXPECT_EQ(HaStatusAt(kSlave).ha_client_runtime_info.state, "diverged");
}

// A new replica group, or a slave that was started before any data was written.
TEST_F(StartupLogCheckTest, BothLogsEmpty_MasterServesImmediately) {
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return caller_->CallAt(kSlave, PullRequest({})).code != 0; }));
  Run(seconds(3));
  Start(AsyncFlushMaster());
  ASSERT_TRUE(Eventually([&] { return SendAt(kMaster) == ResponseCode::kSuccess; }));
}

}  // namespace
}  // namespace orbitmq::broker
