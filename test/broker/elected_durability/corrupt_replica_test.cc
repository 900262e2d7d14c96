// SPDX-License-Identifier: Apache-2.0
// A message that is corrupt on one replica is delivered from another, and then replaced.
#include <string>
#include <string_view>
#include <tuple>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class CorruptReplicaTest : public ControllerModeTest {
 protected:
  // Sends the message to be corrupted, between two of another topic.
  void SendVictim(std::string_view kind = "Plain") {
    const std::string_view properties = kind == "Delayed" ? "DELAY\0013\2"
                                        : kind == "Timer" ? "TIMER_DELAY_SEC\0015\2"
                                                          : "";
    ASSERT_EQ(Send(Master(), 1, "other"), 1);
    sim::SentMessage message;
    message.body_bytes = 100;
    proto::Command send = sim::NumberedSend(1, "T", message);
    send.body = {Bytes::Static("VictimBody")};
    send.ext.Set("properties", StrCat("TAGS\1VictimTag\2", properties));
    ASSERT_EQ(Call(Master().address(), send).code, 0);
    ASSERT_EQ(Send(Master(), 1, "other"), 1);
    RunSeconds(1);
  }
  static constexpr char kFirstSegment[] = "/broker/commitlog/00000000000000000000";
  static std::string FirstSegmentOf(Node& node) {
    const auto view = node.host().disk.NewView([](int64_t) {});
    return ReadWholeFile(sim::SimDisk::FilesOf(*view), kFirstSegment, UINT32_MAX).value();
  }
  static void FlipBitOf(Node& node, std::string_view part) {
    const std::string log = FirstSegmentOf(node);
    const size_t at =
        part == "Magic" ? log.rfind("\xDA\xA3\x20\xA7", log.find("VictimBody")) : log.find(part);
    node.host().disk.FlipBit(kFirstSegment, at, 0);
  }
  // Pulls like a consumer, and returns the first records that it gets.
  std::string Consume() {
    int64_t offset = 0;
    for (int second = 0; second < 30; ++second, RunSeconds(1)) {
      const proto::Command reply = Pull(Master(), offset);
      if (reply.code == 0) return std::string(reply.JoinedBody().view());
      const auto header = proto::DecodeHeader<proto::PullMessageResponseHeader>(reply);
      if (header.ok()) offset = header->next_begin_offset;
    }
    return "";
  }
  std::string ReadFailureOf(sim::BrokerNode& replica) {
    const auto reply = Call(replica.address(), net::BareRequest(Code::kGetBrokerRuntimeInfo));
    return proto::DecodeBody<proto::KVTable>(reply.JoinedBody().view())->table["storeReadFailure"];
  }
};

// The parameters are the corrupt part, and the kind of message.
class CorruptMessageTest : public CorruptReplicaTest,
                           public testing::WithParamInterface<std::tuple<std::string, std::string>> {};
INSTANTIATE_TEST_SUITE_P(Kinds, CorruptMessageTest,
                         testing::Combine(testing::Values("Magic", "VictimBody", "VictimTag"),
                                          testing::Values("Plain", "Delayed", "Timer")));

TEST_P(CorruptMessageTest, Master_HandsOverAndReplacesTheRecord) {
  const auto& [part, kind] = GetParam();
  SendVictim(kind);
  sim::BrokerNode& corrupt = Master();
  FlipBitOf(corrupt, part);
  const std::string records = Consume();
  EXPECT_NE(records.find("VictimBody"), std::string::npos);
  EXPECT_NE(records.find("VictimTag"), std::string::npos);
  RunSeconds(3);
  for (auto& broker : brokers_) EXPECT_EQ(ReadFailureOf(*broker), "");
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 3u);
  const auto end = static_cast<size_t>(LogEnd(corrupt));
  EXPECT_TRUE(FirstSegmentOf(corrupt).substr(0, end) == FirstSegmentOf(Master()).substr(0, end));
}

TEST_F(CorruptReplicaTest, AllReplicasCorrupt_OneStaysMasterAndAlerts) {
  SendVictim();
  for (auto& broker : brokers_) FlipBitOf(*broker, "VictimBody");
  EXPECT_EQ(Consume(), "");
  const auto epoch = GroupState().master_epoch;
  for (int i = 0; i < 4; ++i) EXPECT_EQ(Consume(), "");
  EXPECT_EQ(GroupState().master_epoch, epoch);
  ASSERT_EQ(Send(Master(), 1), 1);
  RunSeconds(1);
  EXPECT_EQ(Pull(Master(), 1).code, 0);
  EXPECT_NE(ReadFailureOf(Master()), "");
}

TEST_F(CorruptReplicaTest, Restart_DoesNotForgetTheRecord) {
  SendVictim();
  RunSeconds(12);
  sim::BrokerNode& corrupt = Master();
  Kill(controller_);  // No handover, and so no repair.
  FlipBitOf(corrupt, "VictimBody");
  ASSERT_NE(Pull(corrupt, 0).code, 0);
  RunSeconds(3);
  Kill(corrupt);
  corrupt.Start();
  controller_.Start();
  RunSeconds(10);
  EXPECT_NE(FirstSegmentOf(corrupt).find("VictimBody"), std::string::npos);
}

TEST_F(CorruptReplicaTest, SlaveWithACorruptSizeField_IsNotTakenForDiverged) {
  SendVictim();
  RunSeconds(12);
  sim::BrokerNode& slave = At(Slave().broker_address);
  const std::string log = FirstSegmentOf(slave);
  Kill(slave);
  slave.host().disk.FlipBit(kFirstSegment, log.rfind("\xDA\xA3\x20\xA7", log.find("VictimBody")) - 1, 2);
  slave.Start();
  RunSeconds(10);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 3u);
}

TEST_P(CorruptMessageTest, NewReplica_MakesTheMasterReplaceTheRecord) {
  const auto& [part, kind] = GetParam();
  SendVictim(kind);
  RunSeconds(12);
  sim::BrokerNode& corrupt = Master();
  FlipBitOf(corrupt, part);
  sim::BrokerNode& fresh = AddBroker(4, "10.0.0.1:9878");
  fresh.Start();
  RunSeconds(15);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 4u);
  const auto end = static_cast<size_t>(LogEnd(corrupt));
  EXPECT_TRUE(FirstSegmentOf(corrupt).substr(0, end) == FirstSegmentOf(fresh).substr(0, end));
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(4)).code, 0);
  RunSeconds(1);
  EXPECT_NE(Pull(fresh, 0).JoinedBody().view().find("VictimBody"), std::string::npos);
}

}  // namespace
}  // namespace orbitmq::broker
