// SPDX-License-Identifier: Apache-2.0
// Where a group without a committed offset starts.
#include <chrono>
#include <string>

#include "common/message/names.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

class NewGroupOffsetTest : public BrokerFixture {
 protected:
  void SetUp() override {
    BrokerOptions options = Options();
    options.enable_lmq = options.enable_multi_dispatch = true;
    Start(options);
  }
  void Store(const SendArguments& message) {
    ASSERT_EQ(Send(message).code, proto::ResponseCode::kSuccess);
    Run(std::chrono::milliseconds(200));
  }
  void AdvanceClock(int hours) { broker_host_.skew += std::chrono::hours(hours); }
  // The offset that the broker reports to the group G, or "none".
  std::string StartOf(const std::string& topic, int32_t queue_id = 0) {
    proto::QueryConsumerOffsetRequestHeader query;
    query.consumer_group = "G";
    query.topic = topic;
    query.queue_id = queue_id;
    const proto::Command reply = caller_->Call(proto::RequestCode::kQueryConsumerOffset, query);
    if (reply.code == proto::ResponseCode::kQueryNotFound) return "none";
    return reply.code == proto::ResponseCode::kSuccess ? *reply.ext.Find("offset") : reply.remark;
  }
};

TEST_F(NewGroupOffsetTest, FirstMessageIsADayOld_QueueIsNotReplayed) {
  Store({.queue_id = 0});
  AdvanceClock(23);
  EXPECT_EQ(StartOf("T", 0), "0");
  Store({.queue_id = 0});
  Store({.queue_id = 1});
  AdvanceClock(1);
  EXPECT_EQ(StartOf("T", 0), "none");
  EXPECT_EQ(StartOf("T", 1), "0");
  EXPECT_EQ(StartOf("T", 2), "0") << "it is empty";
}

TEST_F(NewGroupOffsetTest, FirstMessageIsADayOld_CommittedZeroStillApplies) {
  Store({});
  (void)Pull({});  // Creates the group.
  ASSERT_EQ(CommitOffset("T", 0).code, proto::ResponseCode::kSuccess);
  AdvanceClock(25);
  EXPECT_EQ(StartOf("T"), "0");
}

TEST_F(NewGroupOffsetTest, RetriesDeadLettersAndLightQueues_AreReplayedAtAnyAge) {
  Store({.topic = RetryTopic("G")});
  Store({.topic = DlqTopic("G")});
  Store({.properties = "INNER_MULTI_DISPATCH\x01%LMQ%a\x02"});
  AdvanceClock(25);
  EXPECT_EQ(StartOf("T"), "none");
  for (const std::string& topic : {RetryTopic("G"), DlqTopic("G"), std::string("%LMQ%a")})
    EXPECT_EQ(StartOf(topic), "0") << topic;
}

}  // namespace
}  // namespace orbitmq::broker
