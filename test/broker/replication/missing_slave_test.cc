// SPDX-License-Identifier: Apache-2.0
// A master without a controller whose slave is down or stalled.
#include <string>
#include <utility>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/headers/pop.h"
#include "test/broker/broker_fixture.h"
#include "test/broker/standby/standby_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;

class MissingSlaveTest : public StandbyTest {
 protected:
  void SetUp() override {
    Start(DefaultMaster());
    StartSlave();
    ASSERT_TRUE(Eventually([&] { return Logged("the group has a second replica") && SlaveIsInSync(); }));
    ASSERT_EQ(Send().code, ResponseCode::kSuccess);
    const SendArguments delayed{.topic = "Later",
                                .properties =
                                    "DELAY\001"
                                    "3\002"};
    ASSERT_EQ(Send(delayed).code, ResponseCode::kSuccess);
    StopSlave();
    Run(seconds(1));
  }
  bool SlaveIsInSync() {
    return BodyOf<proto::HARuntimeInfo>(caller_->CallWithoutHeader(RequestCode::kGetBrokerHaStatus))
               .in_sync_slave_nums == 1;
  }
  proto::Command Update(std::string settings) {
    return caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, std::move(settings));
  }
};

TEST_F(MissingSlaveTest, Send_IsRejectedWithTheRemedy_AndStoresNothing) {
  for (const char* properties : {"", "WAIT\001false\002"}) {
    const proto::Command reply = Send({.properties = properties});
    EXPECT_EQ(reply.code, ResponseCode::kServiceNotAvailable);
    EXPECT_TRUE(reply.remark.ends_with("updateBrokerConfig -b 10.0.0.1:10911 -k totalReplicas -v 1"))
        << reply.remark;
  }
  EXPECT_EQ(PullAll("T").size(), 1U);
}

TEST_F(MissingSlaveTest, OneWaySend_IsStored) {
  caller_->Oneway(SendRequest({}));
  Run(seconds(1));
  EXPECT_EQ(PullAll("T").size(), 2U);
}

TEST_F(MissingSlaveTest, PowerLoss_DoesNotForgetTheSlave_WhoseReturnEndsTheRejections) {
  Crash(sim::SimEnv::Loss::kPower);
  Start(DefaultMaster());
  Run(seconds(5));
  EXPECT_TRUE(Send().remark.starts_with("in-sync replicas not enough"));
  StartSlave();
  EXPECT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
}

TEST_F(MissingSlaveTest, StoreFromBeforeTheMarker_AWrittenSyncMasterNeedsItsSlave_UntilItIsRemoved) {
  BrokerOptions master = DefaultMaster();
  master.written.insert("brokerRole");
  for (const char* file : {"/data/orbitmq/second_copy", "/data/orbitmq/second_copy.bak"})
    (void)broker_env_->files().Remove(file);
  for (const int32_t expected : {ResponseCode::kServiceNotAvailable, ResponseCode::kSuccess}) {
    Stop();
    Start(master);
    Run(seconds(5));
    EXPECT_EQ(Send().code, expected);
    ASSERT_EQ(Update("totalReplicas=1").code, ResponseCode::kSuccess);
  }
}

TEST_F(MissingSlaveTest, RemovedSlave_IsNotAwaited_UntilAnotherIsInSync) {
  ASSERT_EQ(Update("totalReplicas=1").code, ResponseCode::kSuccess);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  Crash(sim::SimEnv::Loss::kPower);
  Start(DefaultMaster());
  Run(seconds(5));
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 3; }));
  EXPECT_NE(Update("totalReplicas=1").remark.find("stop the slave"), std::string::npos);
  StopSlave();
  Run(seconds(1));
  EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
}

TEST_F(MissingSlaveTest, PromotedSlave_NeedsASecondCopyToo) {
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return SlaveIsInSync(); }));
  StopSlave();
  Stop();
  BrokerOptions promoted = DefaultMaster();
  promoted.broker_ip1 = kSlaveIp;
  StartSlave(promoted);
  Run(seconds(5));
  EXPECT_TRUE(CallSlave(SendRequest({})).remark.starts_with("in-sync replicas not enough"));
}

class SingleCopySettingTest : public MissingSlaveTest, public testing::WithParamInterface<const char*> {};
INSTANTIATE_TEST_SUITE_P(Settings, SingleCopySettingTest,
                         testing::Values("brokerRole=ASYNC_MASTER", "minInSyncReplicas=1", "inSyncReplicas=1",
                                         "enableAutoInSyncReplicas=true"));

TEST_P(SingleCopySettingTest, WrittenSetting_IsObeyed) {
  ASSERT_EQ(Update(GetParam()).code, ResponseCode::kSuccess);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
}

// Each slave has to copy a backlog slowly, and would time out the sends if they waited for it meanwhile.
TEST_F(StandbyTest, GroupGrowsFromOneReplicaToThree_NoSendFails) {
  BrokerOptions master = DefaultMaster();
  master.ha_flow_control_enable = true;
  master.max_ha_transfer_byte_in_second = 65'536;
  Start(master);
  Run(seconds(1));
  for (int i = 0; i < 10; ++i)
    ASSERT_EQ(Send({.body = std::string(60'000, 'x')}).code, ResponseCode::kSuccess);
  const auto send_for_20_seconds = [this] {
    for (int i = 0; i < 400; ++i) {
      ASSERT_EQ(Send().code, ResponseCode::kSuccess);
      Run(milliseconds(50));
    }
  };
  StartSlave();
  send_for_20_seconds();
  sim::SimHost host{"third", "10.0.0.4", 5, {}};
  sim::SimEnv env(scheduler_, network_, host, log_);
  BrokerOptions options = Slave();
  options.broker_ip1 = host.ip;
  options.broker_id = 2;
  auto third = Broker::Start(env, options).value();
  send_for_20_seconds();
  const auto status =
      BodyOf<proto::HARuntimeInfo>(caller_->CallWithoutHeader(RequestCode::kGetBrokerHaStatus));
  EXPECT_EQ(status.in_sync_slave_nums, 2);
  EXPECT_EQ(status.in_sync_replicas_wanted, 2);
  env.MarkKilled();
  third.reset();
  env.FinishKill(sim::SimEnv::Loss::kProcess);
}

TEST_F(MissingSlaveTest, SendBack_FailsAndStoresNothing) {
  EXPECT_EQ(SendBack(PullAll("T").at(0).log_offset, -1).code, ResponseCode::kSystemError);
  EXPECT_TRUE(PullAll("%DLQ%G").empty());
}

TEST_F(MissingSlaveTest, Pop_Succeeds_ButItsAckFailsEachTime) {
  const auto popped =
      caller_->Call(proto::RequestCode::kPopMessage,
                    proto::PopMessageRequestHeader{
                        .consumer_group = "G", .topic = "T", .max_msg_nums = 1, .invisible_time = 60'000});
  ASSERT_EQ(Decode(popped).size(), 1U);
  const auto header = *proto::DecodeHeader<proto::PopMessageResponseHeader>(popped);
  const proto::PopHandle handle{
      0, header.pop_time, header.invisible_time, header.revive_qid, proto::PopSource::kTopic, "b0", 0, 0};
  const proto::AckMessageRequestHeader ack{"G", "T", 0, EncodePopHandle(handle)};
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(caller_->Call(proto::RequestCode::kAckMessage, ack).code, ResponseCode::kSystemError);
  }
}

TEST_F(MissingSlaveTest, DelayedMessage_IsDeliveredOnce) {
  Run(std::chrono::seconds(20));
  EXPECT_EQ(PullAll("Later").size(), 1U);
}

// A master whose slave is connected but receives nothing.
class StalledSlaveTest : public StandbyTest {
 protected:
  void SetUp() override {
    BrokerOptions master = DefaultMaster();
    master.ha_housekeeping_interval = std::chrono::seconds(60);
    Start(master);
    StartSlave();
    Run(seconds(1));
    ASSERT_EQ(Send({.topic = "Other"}).code, ResponseCode::kSuccess);
    ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, "Other") == 1; }));
    ASSERT_EQ(Send().code, ResponseCode::kSuccess);
    network_.Block(kMaster.host, kSlave.host);
    ASSERT_EQ(caller_->Call(SendRequest({}), seconds(4)).code, ResponseCode::kSystemError);
    ASSERT_EQ(PullAll("T").size(), 1U) << "a forced switch would give the second offset to another message";
  }
};

TEST_F(StalledSlaveTest, SlaveCatchesUp_MessageIsDelivered) {
  network_.RemoveAllFaults();
  Run(std::chrono::seconds(3));
  EXPECT_EQ(PullAll("T").size(), 2U);
}

TEST_F(StalledSlaveTest, RecordThatWaitsForTheSlave_IsFoundByItsLogOffset) {
  const auto status =
      BodyOf<proto::HARuntimeInfo>(caller_->CallWithoutHeader(RequestCode::kGetBrokerHaStatus));
  ASSERT_EQ(caller_->Call(SendRequest({}), seconds(4)).code, ResponseCode::kSystemError);
  const proto::ViewMessageRequestHeader view{"T", status.master_commit_log_max_offset};
  EXPECT_EQ(caller_->Call(proto::RequestCode::kViewMessageById, view).code, ResponseCode::kSuccess);
}

TEST_F(StalledSlaveTest, ConsumerThatReadAheadAtTheSlave_IsNotMoved) {
  const proto::Command reply = Pull({.offset = 2, .wait = std::chrono::seconds(1)});
  EXPECT_EQ(reply.code, ResponseCode::kPullNotFound);
  EXPECT_EQ(*reply.ext.Find("nextBeginOffset"), "2");
}

TEST_F(StalledSlaveTest, NoProgress_MasterDeliversAloneAfterTheTimeout) {
  Run(std::chrono::seconds(10));
  EXPECT_EQ(PullAll("T").size(), 1U);
  Run(std::chrono::seconds(3));
  EXPECT_EQ(PullAll("T").size(), 2U);
}

}  // namespace
}  // namespace orbitmq::broker
