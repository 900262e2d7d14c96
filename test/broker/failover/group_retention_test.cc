// SPDX-License-Identifier: Apache-2.0
// Retention and full disks in a replica group under controllers: no single replica may decide for the group.
#include <string>

#include "common/env/file_system.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

using std::chrono::hours;

class GroupRetentionTest : public ControllerModeTest {
 protected:
  void SetReserveHours(int count) {
    proto::CreateTopicRequestHeader topic{"T", "TBW102", 1, 1, 6};
    topic.attributes = StrCat("+reserve.time=", count);
    ASSERT_EQ(CallForCode(Master().address(), Code::kUpdateAndCreateTopic, topic), 0);
  }
  void AdvanceAllClocks(hours by) {
    for (auto& broker : brokers_) broker->host().skew += by;
  }
  int64_t QueueStart(sim::BrokerNode& replica) {
    const auto reply =
        Call(replica.address(),
             proto::MakeRequest(Code::kGetMinOffset, proto::GetMinOffsetRequestHeader{.topic = "T"}));
    return proto::DecodeHeader<proto::GetMinOffsetResponseHeader>(reply).value().offset;
  }
  void ExpectQueueStartEverywhere(int64_t offset) {
    for (auto& broker : brokers_) EXPECT_EQ(QueueStart(*broker), offset) << broker->host().name;
  }
  static void FillDisk(sim::BrokerNode& replica, uint64_t percent) {
    replica.host().disk.SetSpaceLimit(replica.host().disk.UsedBytes() * 100 / percent);
  }
};

TEST_F(GroupRetentionTest, SlaveMissedARaisedReserveTime_HidesNothing) {
  SetReserveHours(1);
  ASSERT_EQ(Send(Master(), 5), 5);
  RunSeconds(6);
  sim::BrokerNode& absent = At(Slave().broker_address);
  Kill(absent);
  RunSeconds(3);
  SetReserveHours(720);
  AdvanceAllClocks(hours(2));
  absent.Start();
  RunSeconds(13);
  ExpectQueueStartEverywhere(0);
}

TEST_F(GroupRetentionTest, FormerMaster_ForgetsTheStatisticsOfADeletedTopic) {
  sim::BrokerNode& former = Master();
  const auto has = [&](const char* name, const char* key) {
    return CallForCode(former.address(), Code::kViewBrokerStatsData,
                       proto::ViewBrokerStatsDataRequestHeader{name, key}) == 0;
  };
  ASSERT_EQ(Send(former, 1) + Send(former, 1, "other"), 2);
  RunSeconds(1);
  ASSERT_EQ(Pull(former, 0).code, 0);
  CutOff(former);
  RunSeconds(5);
  world_.network.RemoveAllFaults();
  RunSeconds(5);
  ASSERT_NE(&Master(), &former);
  ASSERT_TRUE(has("TOPIC_PUT_NUMS", "T") && has("GROUP_GET_NUMS", "T@G"));

  ASSERT_EQ(CallForCode(Master().address(), Code::kDeleteTopicInBroker,
                        proto::DeleteTopicRequestHeader{.topic = "T"}),
            0);
  RunSeconds(600);
  EXPECT_FALSE(has("TOPIC_PUT_NUMS", "T"));
  EXPECT_FALSE(has("GROUP_GET_NUMS", "T@G"));
  EXPECT_TRUE(has("TOPIC_PUT_NUMS", "other"));
}

TEST_F(GroupRetentionTest, ReserveTime_OnlyTheMastersClockCounts) {
  SetReserveHours(1);
  ASSERT_EQ(Send(Master(), 5), 5);
  At(Slave().broker_address).host().skew += hours(2);
  RunSeconds(13);
  ExpectQueueStartEverywhere(0);

  Master().host().skew += hours(2);
  ASSERT_EQ(Send(Master(), 2), 2);
  RunSeconds(13);
  ExpectQueueStartEverywhere(5);
}

TEST_F(GroupRetentionTest, DeposedMaster_HidesNothingByItsOutdatedTable) {
  SetReserveHours(1);
  sim::BrokerNode& deposed = Master();
  ASSERT_EQ(Send(deposed, 5), 5);
  CutOff(deposed);
  RunSeconds(5);
  SetReserveHours(720);
  AdvanceAllClocks(hours(2));
  RunSeconds(13);
  world_.network.RemoveAllFaults();
  RunSeconds(8);
  ExpectQueueStartEverywhere(0);
}

TEST_F(GroupRetentionTest, SlaveDeletedHeldSegments_TheCompleteSlaveIsElected) {
  SetReserveHours(720);
  ASSERT_EQ(Send(Master(), 5), 5);
  FillSegments();
  ASSERT_EQ(GroupState().master_broker_id, 1);
  // The slave with the smaller id would otherwise win the election.
  sim::BrokerNode& incomplete = At(GroupState().in_sync_replicas[1].broker_address);
  ASSERT_EQ(UpdateConfig(incomplete, "cleanFileForciblyEnable=true"), 0);
  AdvanceAllClocks(hours(100));
  RunSeconds(12);
  FillDisk(incomplete, 86);
  RunSeconds(3);
  FillDisk(incomplete, 10);
  RunSeconds(3);
  ASSERT_EQ(QueueStart(incomplete), 5);
  EXPECT_NE(GroupState().in_sync_replicas[1].reason.value_or("").find("lacks"), std::string::npos);
  Kill(Master());
  RunSeconds(2);
  EXPECT_EQ(GroupState().master_broker_id, 3);
  EXPECT_EQ(QueueStart(Master()), 0);
}

TEST_F(GroupRetentionTest, UnreadMessages_StayOnEveryReplica_UntilTheMasterDropsThem) {
  ASSERT_EQ(Send(Master(), 5), 5);
  Commit(1);
  FillSegments();
  // The group's table must not make the other retention options count as set.
  ASSERT_EQ(UpdateConfig(Master(), "retentionBytes=900000000"), 0);
  AdvanceAllClocks(hours(100));
  for (auto& broker : brokers_) Call(broker->address(), net::BareRequest(Code::kDeleteExpiredCommitlog));
  RunSeconds(25);
  ExpectQueueStartEverywhere(0);
  const auto epoch = GroupState().master_epoch;
  At(Slave().broker_address).host().disk.OccupyPercent(78);
  RunSeconds(5);
  ExpectQueueStartEverywhere(0);
  Master().host().disk.OccupyPercent(78);
  RunSeconds(15);
  ExpectQueueStartEverywhere(5);
  EXPECT_EQ(GroupState().master_epoch, epoch);
  for (const auto& replica : GroupState().in_sync_replicas) EXPECT_EQ(replica.reason.value_or(""), "");
}

TEST_F(GroupRetentionTest, SlaveDroppedUnreadMessages_TheCompleteSlaveIsElected) {
  ASSERT_EQ(Send(Master(), 5), 5);
  Commit(1);
  FillSegments();
  sim::BrokerNode& incomplete = At(GroupState().in_sync_replicas[1].broker_address);
  AdvanceAllClocks(hours(100));
  RunSeconds(12);
  FillDisk(incomplete, 86);
  RunSeconds(3);
  FillDisk(incomplete, 10);
  RunSeconds(3);
  ASSERT_EQ(QueueStart(incomplete), 5);
  Kill(Master());
  RunSeconds(2);
  EXPECT_EQ(QueueStart(Master()), 0);
}

TEST_F(GroupRetentionTest, QuietGroup_EveryReplicaDeletesExpiredMessages) {
  ASSERT_EQ(Send(Master(), 5), 5);
  RunSeconds(2);
  AdvanceAllClocks(hours(100));
  for (auto& broker : brokers_) Call(broker->address(), net::BareRequest(Code::kDeleteExpiredCommitlog));
  RunSeconds(45);
  ExpectQueueStartEverywhere(5);
  EXPECT_EQ(Send(Master(), 1), 1);
}

TEST_F(GroupRetentionTest, DisksFillTogether_MasterKeepsItsRole) {
  const auto epoch = GroupState().master_epoch;
  Master().host().disk.OccupyPercent(95);
  ASSERT_TRUE(world_.scheduler.RunUntil(world_.scheduler.now() + Millis(2000),
                                        [&] { return world_.log.Has("writes are rejected"); }));
  world_.scheduler.RunUntil(world_.scheduler.now() + Millis(200));
  for (auto& broker : brokers_) broker->host().disk.OccupyPercent(95);
  RunSeconds(5);
  EXPECT_EQ(GroupState().master_epoch, epoch);
}

TEST_F(GroupRetentionTest, FullDisks_SlavesStoreWhatTheMasterAccepts_AndConsumersContinue) {
  sim::BrokerNode& master = Master();
  ASSERT_EQ(Send(master, 1), 1);
  for (auto& broker : brokers_) {
    // Without this file, the reserve of so small a disk would be a single page.
    sim::SimEnv writer(world_.scheduler, world_.network, broker->host(), world_.log);
    const std::string path = StrCat(sim::kBrokerRoot, "/ballast");
    ASSERT_TRUE(WriteFileAtomically(writer.files(), path, std::string(1 << 20, 'x')).ok());
    if (broker.get() != &master) FillDisk(*broker, 91);
  }
  RunSeconds(2);
  EXPECT_EQ(Send(master, 1), 1);
  FillDisk(master, 91);
  RunSeconds(2);
  EXPECT_EQ(Send(master, 1), 0);
  EXPECT_EQ(TryCommit(2), 0);
}

}  // namespace
}  // namespace orbitmq::broker
