// SPDX-License-Identifier: Apache-2.0
// Progress beyond the end of the log must be lowered, on disk too, before the log grows.
#include <string>

#include "test/broker/failover/role_change_fixture.h"

namespace orbitmq::broker {
namespace {

class ProgressClampTest : public RoleChangeTest {
 protected:
  std::string PathAtSlave(const std::string& name) { return Slave().store_path_root_dir + name; }
  void WriteAtSlave(const std::string& name, const std::string& text) {
    sim::SimEnv writer(scheduler_, network_, slave_host_, log_);
    ASSERT_TRUE(writer.files().CreateDirectories(DirectoryOf(PathAtSlave(name))).ok());
    ASSERT_TRUE(WriteFileAtomically(writer.files(), PathAtSlave(name), text).ok());
  }
  std::string ReadAtSlave(const std::string& name) {
    return ReadWholeFile(slave_env_->files(), PathAtSlave(name), 10'000).value();
  }
  // Starts a master with ten messages, and a slave whose file `name` has `text` and cannot be replaced.
  void StartSlaveUnableToSave(const std::string& name, const std::string& text) {
    Start(Master());
    ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
    for (int i = 0; i < 10; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
    WriteAtSlave(name, text);
    slave_host_.disk.DenyCreate(PathAtSlave(name));
    StartSlave();
    Run(seconds(15));
  }
  // `text` has progress beyond the end of the slave's empty log.
  void ExpectReplicationToWaitFor(const std::string& name, const std::string& text) {
    ASSERT_NO_FATAL_FAILURE(StartSlaveUnableToSave(name, text));
    EXPECT_EQ(MaxOffsetAt(kSlave, 0), 0);
    EXPECT_TRUE(Logged("cannot replicate until the offsets are saved"));
    slave_host_.disk.DenyCreate({});
    ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
    EXPECT_NE(ReadAtSlave(name), text);
  }
};

TEST_F(ProgressClampTest, SlaveStarts_OffsetsPastItsQueues_AreLowered) {
  WriteAtSlave("/config/delayOffset.json", R"({"offsetTable":{3:7}})");
  WriteAtSlave("/config/consumerOffset.json", R"({"offsetTable":{"T@G":{0:7}}})");
  Start(Master());
  network_.Block(kBrokerIp, kSlaveIp);
  StartSlave();
  EXPECT_EQ(DelayOffsetAt(kSlave, 3), 0);
  EXPECT_EQ(OffsetAtSlave(), 0);
}

TEST_F(ProgressClampTest, Slave_CannotSaveConsumerOffsets_WaitsWithReplication) {
  ExpectReplicationToWaitFor("/config/consumerOffset.json", R"({"offsetTable":{"T@G":{0:777}}})");
}

TEST_F(ProgressClampTest, Slave_CannotSaveDelayOffsets_WaitsWithReplication) {
  ExpectReplicationToWaitFor("/config/delayOffset.json", R"({"offsetTable":{3:777}})");
}

// A later half message at that log offset would never be checked.
TEST_F(ProgressClampTest, Slave_CannotSaveEndedTransactions_WaitsWithReplication) {
  ExpectReplicationToWaitFor("/orbitmq/ended_transactions.json", R"({"logOffsets":[777]})");
}

TEST_F(ProgressClampTest, Promote_CannotSaveOffsets_FailsAndStaysASlave) {
  ASSERT_NO_FATAL_FAILURE(
      StartSlaveUnableToSave("/config/consumerOffset.json", R"({"offsetTable":{"T@G":{0:7}}})"));
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] {
    return UpdateConfig(kSlave, kBecomeMaster).remark.find("save the consumer offsets") != std::string::npos;
  }));
  EXPECT_FALSE(HaStatusAt(kSlave).master);
  EXPECT_NE(SendAt(kSlave), ResponseCode::kSuccess);
  slave_host_.disk.DenyCreate({});
  ASSERT_TRUE(PromoteSlave());
  EXPECT_EQ(SendAt(kSlave), ResponseCode::kSuccess);
}

// With a million offsets, sends would wait for a second.
TEST_F(ProgressClampTest, Promote_OffsetsHaveOnlyAdvanced_DoesNotSaveThem) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  Run(seconds(11));
  slave_host_.disk.DenyCreate(PathAtSlave("/config/consumerOffset.json"));
  ASSERT_EQ(CommitOffset("T", 7).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return OffsetAtSlave() == 7; }));
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  EXPECT_TRUE(PromoteSlave());
  slave_host_.disk.DenyCreate({});
}

// After a crash, the higher offset in the file would skip the new master's messages.
TEST_F(ProgressClampTest, Promote_OffsetHasMovedBack_WaitsUntilItIsSaved) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  Run(seconds(11));
  slave_host_.disk.DenyCreate(PathAtSlave("/config/consumerOffset.json"));
  ASSERT_EQ(CommitOffset("T", 1).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return OffsetAtSlave() == 1; }));
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually(
      [&] { return UpdateConfig(kSlave, kBecomeMaster).remark.contains("save the consumer offsets"); }));
  slave_host_.disk.DenyCreate({});
}

TEST_F(ProgressClampTest, Slave_CommitPastItsQueueWhileTheMasterIsDown_IsLowered) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  Crash();
  Run(seconds(3));
  ASSERT_EQ(CallSlave(CommitRequest(15)).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return OffsetAtSlave() == 10; }));
}

TEST_F(ProgressClampTest, OldMaster_CopyOfADelayedMessageIsTruncated_DoesNotCountItAsDelivered) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_EQ(SendAt(kMaster, Delayed(3)), ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 2, "SCHEDULE_TOPIC_XXXX") == 1; }));
  network_.Block(kBrokerIp, kSlaveIp);
  ASSERT_TRUE(Eventually([&] { return DelayOffsetAt(kMaster, 3) == 1; }));
  Run(seconds(11));  // Until the offset is saved.
  Crash();
  network_.RemoveAllFaults();
  ASSERT_TRUE(PromoteSlave());
  network_.Reject(kSlave);  // Prevents table syncs, but not replication.
  BrokerOptions demoted = Slave();
  demoted.broker_ip1 = kBrokerIp;
  Start(demoted);
  ASSERT_TRUE(Eventually([&] { return Logged("truncating it to the last common record"); }));
  EXPECT_TRUE(Eventually([&] { return DelayOffsetAt(kMaster, 3) == 0; }));
}

TEST_F(ProgressClampTest, MasterStarts_NothingToLower_WritesNoOffsets) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  Stop();
  broker_host_.disk.DenyCreate(Master().store_path_root_dir + "/config/");
  Start(Master());
  EXPECT_TRUE(Eventually([&] { return CommittedOffset("T") == 3; }));
  broker_host_.disk.DenyCreate({});
}

}  // namespace
}  // namespace orbitmq::broker
