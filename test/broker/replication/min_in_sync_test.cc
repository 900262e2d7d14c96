// SPDX-License-Identifier: Apache-2.0
// minInSyncReplicas in controller mode: its default, replicas that stay eligible, and slow replicas.
#include <chrono>
#include <string>

#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class MinInSyncTest : public ControllerModeTest {
 protected:
  bool EffectiveMinIs(sim::BrokerNode& node, int value) {
    const proto::Command reply = Call(node.address(), net::BareRequest(Code::kGetBrokerConfig));
    return reply.JoinedBody().view().find(StrCat("minInSyncReplicas=", value, "\n")) != std::string::npos;
  }
  // Kills a slave, then the master. Five messages and a commit of offset 3 are acknowledged in between.
  void LeaveOneBroker() {
    first_ = &At(Slave().broker_address);
    second_ = &Master();
    Kill(*first_);
    RunSeconds(1);
    ASSERT_EQ(Send(*second_, 5), 5);
    Commit(3);
    RunSeconds(2);
    last_ = &At(Slave().broker_address);
    Kill(*second_);
    RunSeconds(3);
    ASSERT_EQ(&Master(), last_);
  }

  sim::BrokerNode* first_ = nullptr;
  sim::BrokerNode* second_ = nullptr;
  sim::BrokerNode* last_ = nullptr;
};

TEST_F(MinInSyncTest, Default_RaisedToTwo_SurvivesFailoverAndRestarts) {
  EXPECT_TRUE(world_.log.Has("by default, sends need two copies"));
  LeaveOneBroker();
  EXPECT_EQ(Send(*last_, 1), 0);
  KillAll();
  controller_.Start();
  last_->Start();
  RunSeconds(6);
  ASSERT_EQ(&Master(), last_);
  EXPECT_TRUE(EffectiveMinIs(*last_, 2));
  EXPECT_EQ(Send(*last_, 1), 0);
}

// A new group that has only its first replica.
class GrowingGroupTest : public MinInSyncTest {
 protected:
  GrowingGroupTest() {
    RestoreDisk(controller_, backup_);
    for (auto& broker : brokers_) RestoreDisk(*broker, backup_);
    controller_.Start();
    master_.Start();
    RunSeconds(4);
  }
  BrokerId AddAndLoseSecondReplica() {
    brokers_[1]->Start();
    RunSeconds(4);
    const BrokerId id = Slave().broker_id;
    Kill(*brokers_[1]);
    RunSeconds(4);
    return id;
  }

  sim::BrokerNode& master_ = *brokers_[0];
};

TEST_F(GrowingGroupTest, FromOneReplicaToThree_NoSendFails) {
  for (size_t count = 2; count <= 3; ++count) {
    brokers_[count - 1]->Start();
    for (const MonoTime end = world_.scheduler.now() + Millis(2000); world_.scheduler.now() < end;) {
      ASSERT_EQ(Send(master_, 1), 1);
    }
    EXPECT_EQ(GroupState().in_sync_replicas.size(), count);
  }
}

TEST_F(GrowingGroupTest, SecondReplicaIsDown_SendsAreRejectedAcrossRestarts_UntilItIsRemoved) {
  ASSERT_EQ(Send(master_, 1), 1);
  const BrokerId second = AddAndLoseSecondReplica();
  KillAll();
  controller_.Start();
  master_.Start();
  RunSeconds(6);
  const int64_t end = LogEnd(master_);
  ASSERT_EQ(UpdateConfig(master_, "totalReplicas=1"), 0);
  sim::SentMessage message;
  message.body_bytes = 100;
  const proto::Command reply = Call(master_.address(), sim::NumberedSend(1, "T", message));
  EXPECT_EQ(reply.code, proto::ResponseCode::kServiceNotAvailable);
  EXPECT_TRUE(reply.remark.ends_with("mqadmin cleanBrokerMetadata")) << reply.remark;
  EXPECT_EQ(LogEnd(master_), end);
  const proto::CleanControllerBrokerDataRequestHeader remove{"sim", "b0", StrCat(second)};
  ASSERT_EQ(CallForCode(at_controller_, Code::kCleanBrokerData, remove), 0);
  RunSeconds(3);
  EXPECT_EQ(Send(master_, 1), 1);
}

TEST_F(GrowingGroupTest, WrittenMinimum_IsNotRaised) {
  ASSERT_EQ(UpdateConfig(master_, "minInSyncReplicas=1"), 0);
  AddAndLoseSecondReplica();
  EXPECT_TRUE(EffectiveMinIs(master_, 1));
  EXPECT_EQ(Send(master_, 1), 1);
}

TEST_F(MinInSyncTest, LastMasterNeverReturns_MostRecentlyInSyncReplicaIsElected) {
  LeaveOneBroker();
  EXPECT_NE(TryCommit(5), 0);
  Kill(*last_);
  first_->Start();
  RunSeconds(5);
  EXPECT_TRUE(GroupState().reason) << "the first slave left while sends were still being acknowledged";
  second_->Start();
  RunSeconds(5);
  ASSERT_EQ(&Master(), second_);
  EXPECT_EQ(QueueEnd(*second_), 5);
  EXPECT_EQ(CommittedOffset(), 3);
  EXPECT_EQ(Send(*second_, 1), 1);
  // The last broker truncates the records that only it has. No unclean election is needed.
  last_->Start();
  RunSeconds(5);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 3U);
}

TEST_F(MinInSyncTest, LoneNewMaster_ServesOnlyConfirmedMessages_UntilTheMinimumIsLowered) {
  Kill(At(Slave().broker_address));
  RunSeconds(1);
  sim::BrokerNode& old = Master();
  sim::BrokerNode& last = At(Slave().broker_address);
  ASSERT_EQ(Send(old, 5), 5);
  RunSeconds(1);
  // The slave receives a sixth message, but its acknowledgement does not reach the master.
  world_.network.Block(last.host().ip, old.host().ip);
  sim::SentMessage sixth;
  sixth.body_bytes = 100;
  probe_.Call(old.address(), sim::NumberedSend(1, "T", sixth), [](const Result<proto::Command>&) {});
  world_.scheduler.RunUntil(world_.scheduler.now() + Millis(300));
  Kill(old);
  RunSeconds(4);
  ASSERT_EQ(&Master(), &last);
  const proto::Command confirmed = Pull(last, 0);
  ASSERT_EQ(confirmed.code, 0) << confirmed.remark;
  EXPECT_EQ(proto::DecodeHeader<proto::PullMessageResponseHeader>(confirmed)->next_begin_offset, 5);
  EXPECT_EQ(Pull(last, 5).code, proto::ResponseCode::kServiceNotAvailable);
  ASSERT_EQ(UpdateConfig(last, "minInSyncReplicas=1"), 0);
  RunSeconds(1);
  EXPECT_EQ(Pull(last, 5).code, 0);
  EXPECT_EQ(Send(last, 1), 1);
}

// The replica falls further and further behind, but keeps acknowledging, so it does not count as stalled.
TEST_F(MinInSyncTest, LaggingReplica_LeavesInSyncSetBeforeASendTimesOut) {
  sim::BrokerNode& master = Master();
  ASSERT_EQ(Send(master, 1), 1);
  At(Slave().broker_address).host().disk.SlowSyncs(Millis(300));
  int acknowledged = 0;
  constexpr int kSends = 200;
  for (int i = 0; i < kSends; ++i) {
    sim::SentMessage message;
    message.body_bytes = 20'000;
    probe_.Call(master.address(), sim::NumberedSend(1, "T", message),
                [&](const Result<proto::Command>& reply) { acknowledged += reply.ok() && reply->code == 0; });
    world_.scheduler.RunUntil(world_.scheduler.now() + Millis(30));
  }
  RunSeconds(4);
  EXPECT_EQ(acknowledged, kSends);
}

}  // namespace
}  // namespace orbitmq::broker
