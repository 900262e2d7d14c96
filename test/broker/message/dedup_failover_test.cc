// SPDX-License-Identifier: Apache-2.0
// The topic attribute dedup.window in a replica group with a controller.
#include <string>
#include <utility>

#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class DedupFailoverTest : public ControllerModeTest {
 protected:
  void SetUp() override { UpdateTopic("+dedup.window=600"); }

  void UpdateTopic(const std::string& attributes, int32_t sys_flag = 0) {
    proto::CreateTopicRequestHeader header;
    header.topic = "T";
    header.read_queue_nums = header.write_queue_nums = 1;
    header.perm = 6;
    header.topic_filter_type = "SINGLE_TAG";
    header.topic_sys_flag = sys_flag;
    header.attributes = attributes;
    ASSERT_EQ(CallForCode(Master().address(), Code::kUpdateAndCreateTopic, header), 0);
    RunSeconds(1);
  }
  // Returns the offset message id, or an empty string if the send failed.
  std::string SendId(sim::BrokerNode& to, const std::string& id) {
    proto::SendMessageRequestHeader header;
    header.producer_group = "P";
    header.topic = "T";
    AppendProperty(header.properties, property::kUniqueKey, id);
    proto::Command request = proto::MakeRequest(Code::kSendMessage, header);
    request.body.emplace_back(std::string("body"));
    const proto::Command reply = Call(to.address(), std::move(request));
    return reply.code == 0 ? proto::DecodeHeader<proto::SendMessageResponseHeader>(reply)->msg_id : "";
  }
  int32_t RouteFlags() {
    proto::GetRouteInfoRequestHeader header;
    header.topic = "T";
    const auto reply = Call({"10.0.0.1", 9876}, proto::MakeRequest(Code::kGetRouteinfoByTopic, header));
    return proto::DecodeBody<proto::TopicRouteData>(reply.JoinedBody().view())
        ->queue_datas.at(0)
        .topic_sys_flag;
  }
  void Isolate(sim::BrokerNode& broker) {
    for (const char* other : {"10.0.0.1", "10.0.1.1", "10.0.1.2", "10.0.1.3"}) {
      if (other == broker.host().ip) continue;
      world_.network.Block(broker.host().ip, other);
      world_.network.Block(other, broker.host().ip);
    }
  }
};

TEST_F(DedupFailoverTest, NewMaster_ReturnsTheOldMastersResult) {
  sim::BrokerNode& old_master = Master();
  const std::string first = SendId(old_master, "a");
  ASSERT_NE(first, "");
  Kill(old_master);
  RunSeconds(10);
  EXPECT_EQ(SendId(Master(), "a"), first);
  EXPECT_EQ(QueueEnd(Master()), 1);
}

TEST_F(DedupFailoverTest, TruncatedOriginal_IsNeverAcknowledgedAndSuppressesNothing) {
  sim::BrokerNode& old_master = Master();
  const BrokerId old_id = *GroupState().master_broker_id;
  Isolate(old_master);
  for (int attempt = 0; attempt < 2; ++attempt) EXPECT_EQ(SendId(old_master, "lost"), "");
  RunSeconds(5);
  ASSERT_NE(&Master(), &old_master);
  world_.network.RemoveAllFaults();
  RunSeconds(40);
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(old_id)).code, 0);
  RunSeconds(5);
  ASSERT_EQ(&Master(), &old_master);
  ASSERT_EQ(QueueEnd(old_master), 0);
  EXPECT_NE(SendId(old_master, "lost"), "");
  RunSeconds(1);
  EXPECT_EQ(QueueEnd(old_master), 1);
}

TEST_F(DedupFailoverTest, Route_AdvertisesTheWindowOnlyWhileItIsSet) {
  EXPECT_NE(RouteFlags() & proto::kRouteFlagDeduplicates, 0);
  EXPECT_EQ(proto::DedupWindowOfRoute(RouteFlags()), std::chrono::seconds(600));
  UpdateTopic("-dedup.window", RouteFlags());
  EXPECT_EQ(RouteFlags(), 0);
}

}  // namespace
}  // namespace orbitmq::broker
