// SPDX-License-Identifier: Apache-2.0
// A new master replays the offset journal over its copy of the table, while all sends wait.
#include <cstdint>
#include <string>

#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class OffsetReplayTest : public ControllerModeTest {
 protected:
  void RunMillis(int millis) { world_.scheduler.RunUntil(world_.scheduler.now() + Millis(millis)); }
  int64_t OffsetAt(sim::BrokerNode& replica) {
    proto::QueryConsumerOffsetRequestHeader header;
    header.consumer_group = "G";
    header.topic = "T";
    const auto reply = Call(replica.address(), proto::MakeRequest(Code::kQueryConsumerOffset, header));
    const auto response = proto::DecodeHeader<proto::QueryConsumerOffsetResponseHeader>(reply);
    return response.ok() ? response->offset : -1;
  }
};

// With a million offsets, a save would delay the sends by a second.
TEST_F(OffsetReplayTest, JournalBeginsBelowTheCopy_PromotionDoesNotSaveTheOffsets) {
  ASSERT_EQ(Send(Master(), 100), 100);
  const proto::ReplicaIdentity successor = Slave();
  sim::BrokerNode& slave = At(successor.broker_address);
  int64_t offset = 0;
  // The copy is taken while the group commits, so it is ahead of the first records that are replayed.
  for (; offset < 60; RunMillis(200)) Commit(++offset);
  ASSERT_GT(OffsetAt(slave), 0);
  slave.host().disk.DenyCreate(StrCat(sim::kBrokerRoot, "/config/consumerOffset.json"));
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(successor.broker_id)).code, 0);
  RunSeconds(2);
  ASSERT_EQ(&Master(), &slave);
  EXPECT_EQ(OffsetAt(slave), offset);
  EXPECT_FALSE(world_.log.Has("failed to update consumer offsets during promotion"));
}

}  // namespace
}  // namespace orbitmq::broker
