// SPDX-License-Identifier: Apache-2.0
// A SYNC_MASTER without a controller whose slave is down. Sends keep Apache's warning status; requests whose
// reply has no such status fail.
#include <string>
#include <utility>

#include "common/message/message_id.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/headers/pop.h"
#include "test/broker/broker_fixture.h"
#include "test/broker/standby/standby_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;

class MissingSlaveTest : public BrokerFixture {
 protected:
  void SetUp() override {
    BrokerOptions options = Options();
    options.broker_role = BrokerRole::kSyncMaster;
    Start(std::move(options));
    ASSERT_EQ(Send().code, ResponseCode::kSlaveNotAvailable);
  }
};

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
  Send({.topic = "Later",
        .properties = "DELAY\001"
                      "1\002"});
  Run(std::chrono::seconds(20));
  EXPECT_EQ(PullAll("Later").size(), 1U);
}

// A SYNC_MASTER whose slave is connected but receives nothing.
class StalledSlaveTest : public StandbyTest {
 protected:
  void SetUp() override {
    BrokerOptions master = Master();
    master.broker_role = BrokerRole::kSyncMaster;
    master.ha_housekeeping_interval = std::chrono::seconds(60);
    Start(master);
    StartSlave();
    ASSERT_TRUE(Eventually([&] { return Send({.topic = "Other"}).code == ResponseCode::kSuccess; }));
    ASSERT_EQ(Send().code, ResponseCode::kSuccess);
    network_.Block(kMaster.host, kSlave.host);
    ASSERT_EQ(Send().code, ResponseCode::kFlushSlaveTimeout);
    ASSERT_EQ(PullAll("T").size(), 1U) << "a forced switch would give the second offset to another message";
  }
};

TEST_F(StalledSlaveTest, SlaveCatchesUp_MessageIsDelivered) {
  network_.RemoveAllFaults();
  Run(std::chrono::seconds(3));
  EXPECT_EQ(PullAll("T").size(), 2U);
}

TEST_F(StalledSlaveTest, RecordThatWaitsForTheSlave_IsFoundByItsLogOffset) {
  const auto sent = proto::DecodeHeader<proto::SendMessageResponseHeader>(Send()).value();
  const proto::ViewMessageRequestHeader view{"T", DecodeOffsetMessageId(sent.msg_id)->log_offset.value};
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
