// SPDX-License-Identifier: Apache-2.0
#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

class MemberNotifierTest : public BrokerFixture {
 protected:
  struct Member {
    std::unique_ptr<Caller> caller;
    std::shared_ptr<int> notifications;
  };
  MemberNotifierTest() {
    Start();
    EXPECT_EQ(CreateTopic("T").code, proto::ResponseCode::kSuccess);
  }
  void Join(int count, proto::MessageModel model = proto::MessageModel::kClustering) {
    for (int i = 0; i < count; ++i) {
      const size_t n = members_.size();
      Member& member = members_.emplace_back();
      member.caller = NewCaller(StrCat("c", n), StrCat("10.1.", n / 200, ".", n % 200 + 1));
      member.notifications = member.caller->CountRequests(proto::RequestCode::kNotifyConsumerIdsChanged, {});
      proto::HeartbeatData data;
      data.client_id = StrCat("c", n);
      proto::ConsumerData& consumer = data.consumer_data_set.emplace_back();
      consumer.group_name = "G";
      consumer.message_model = model;
      consumer.subscription_data_set.emplace_back().topic = "T";
      proto::Command heartbeat =
          proto::MakeRequest(proto::RequestCode::kHeartBeat, proto::HeartbeatRequestHeader{});
      heartbeat.body.emplace_back(proto::EncodeBody(data));
      member.caller->CallAsync(std::move(heartbeat), std::chrono::seconds(3));
    }
  }
  // Returns the smallest and the largest number of notifications that a member received since the last call.
  std::pair<int, int> TakeNotifications() {
    Run(std::chrono::seconds(3));
    std::pair range{INT32_MAX, 0};
    for (const Member& member : members_) {
      const int count = std::exchange(*member.notifications, 0);
      range = {std::min(range.first, count), std::max(range.second, count)};
    }
    return range;
  }

  std::vector<Member> members_;
};

TEST_F(MemberNotifierTest, MassJoin_EveryMemberIsNotifiedAFewTimes) {
  Join(400);
  const auto [fewest, most] = TakeNotifications();
  EXPECT_GE(fewest, 1);
  EXPECT_LE(most, 5);
}

TEST_F(MemberNotifierTest, ChangeDuringTheCooldown_IsAnnouncedAtItsEnd) {
  Join(100);
  TakeNotifications();
  Join(1);
  Run(std::chrono::milliseconds(100));
  EXPECT_EQ(*members_.front().notifications, 1) << "the first change is not delayed";
  members_.pop_back();
  EXPECT_EQ(TakeNotifications(), std::pair(2, 2));
}

TEST_F(MemberNotifierTest, BroadcastingGroup_IsNotNotified) {
  Join(10, proto::MessageModel::kBroadcasting);
  members_.front().caller->Disconnect();
  EXPECT_EQ(TakeNotifications(), std::pair(0, 0));
}

}  // namespace
}  // namespace orbitmq::broker
