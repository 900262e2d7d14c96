// SPDX-License-Identifier: Apache-2.0
// However a user creates light queues, a share of maxLightQueues remains for the others.
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "test/broker/access/access_fixture.h"

namespace orbitmq::broker::access {
namespace {

class LightQueueShareTest : public AccessFixture {
 protected:
  static constexpr int kCapacity = 200;

  void StartWithLimit() {
    BrokerOptions options = Secured();
    options.enable_lmq = options.enable_multi_dispatch = true;
    options.limits[Limit::kLightQueues] = kCapacity;
    Start(options);
  }
  void SetUp() override {
    StartWithLimit();
    ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
    guest_ = NewUser("guest", {Allow("Topic:*", "Pub"), Allow("Group:G", "Sub")});
    used_before_ = Used();
  }
  void TearDown() override {
    EXPECT_EQ(Send({.properties = ToQueues("%LMQ%neighbour")}).code, 0);
    AccessFixture::TearDown();
  }
  static std::string ToQueues(const std::string& names) {
    return PropertiesFromMap({{"INNER_MULTI_DISPATCH", names}});
  }
  int64_t Used() {
    return BodyOf<proto::LimitList>(caller_->CallWithoutHeader(RequestCode::kGetLimits))
        .limits.at(static_cast<size_t>(Limit::kLightQueues))
        .used;
  }
  int32_t SendBatchTo(int queue_count, int messages_per_queue = 1) {
    std::string batch;
    for (int i = 0; i < queue_count * messages_per_queue; ++i)
      AppendBatchEntry({.flag = 0, .body = "x", .properties = ToQueues(StrCat("%LMQ%", i % queue_count))},
                       batch);
    return guest_->Call(SendRequest({.body = batch, .code = RequestCode::kSendBatchMessage, .batch = true}))
        .code;
  }

  std::unique_ptr<Caller> guest_;
  int64_t used_before_ = 0;
};

TEST_F(LightQueueShareTest, RejectedBatch_TakesNothing) {
  for (const int count : {kCapacity + 10, kCapacity - static_cast<int>(used_before_)})
    EXPECT_EQ(SendBatchTo(count), proto::ResponseCode::kLmqQuotaExceeded);
  EXPECT_EQ(Used(), used_before_);
  EXPECT_EQ(SendBatchTo(100, 3), 0) << "a queue counts once, however many messages it gets";
}

TEST_F(LightQueueShareTest, PipelinedSends_CannotExceedTheShare) {
  for (int i = 0; i < 2 * kCapacity; ++i)
    guest_->CallAsync(SendRequest({.properties = ToQueues(StrCat("%LMQ%", i))}), seconds(3));
  Run(seconds(3));
  EXPECT_GT(Used(), kCapacity / 2);
  EXPECT_LT(Used(), kCapacity);
}

TEST_F(LightQueueShareTest, DelayedMessages_KeepTheirQueuesAcrossRestarts) {
  constexpr int kQueues = 100;
  for (int i = 0; i < kQueues; ++i) {
    const std::string properties = ToQueues(StrCat("%LMQ%later", i)) + "DELAY\00118\002";
    ASSERT_EQ(guest_->Call(SendRequest({.properties = properties})).code, 0);
  }
  const int64_t used = Used();
  EXPECT_GT(used, used_before_ + kQueues);
  const auto restart = [&] {
    StartWithLimit();
    caller_ = NewSigningCaller("admin");
    Run(seconds(3));
    EXPECT_EQ(Used(), used);
  };
  Crash();  // Recovery finds them in the log.
  restart();
  Stop();  // Now they are in the checkpoint.
  restart();
  guest_ = NewUser("another", {Allow("Topic:*", "Pub")});
  EXPECT_EQ(SendBatchTo(kQueues), proto::ResponseCode::kLmqQuotaExceeded);

  Run(std::chrono::hours(2) + seconds(10));
  caller_ = NewSigningCaller("admin");  // The idle connection has been closed.
  EXPECT_EQ(PullAll("%LMQ%later7").size(), 1u);
  EXPECT_EQ(Used(), used);
}

TEST_F(LightQueueShareTest, ResentRetry_NeedsNoRightOnItsLightQueues_AndMayBeEmpty) {
  const auto consumer = NewUser("consumer", {Allow("Group:G", "Sub")});
  EXPECT_EQ(
      consumer->Call(SendRequest({.topic = "%RETRY%G", .body = "", .properties = ToQueues("%LMQ%a")})).code,
      0);
  EXPECT_EQ(Used(), used_before_ + 1) << "the retry topic";
}

TEST_F(LightQueueShareTest, DelayedRetries_CreateNoLightQueues) {
  std::string names;
  for (int i = 0; i < 50; ++i) StrAppend(names, "%LMQ%$SCHEDULE_TOPIC_XXXX$", i, ",%LMQ%", i, ",");
  ASSERT_EQ(guest_->Call(SendRequest({.topic = "%RETRY%G", .properties = ToQueues(names)})).code, 0);
  const proto::ConsumerSendMsgBackRequestHeader back{
      .offset = PullAll("%RETRY%G").at(0).log_offset, .group = "G", .delay_level = 18};
  ASSERT_EQ(guest_->Call(RequestCode::kConsumerSendMsgBack, back).code, 0);
  ASSERT_EQ(
      guest_->Call(SendRequest({.topic = "%RETRY%G", .properties = ToQueues(names) + "DELAY\00118\002"}))
          .code,
      0);
  EXPECT_EQ(Used(), used_before_ + 2) << "the retry topic and the schedule topic";
}

}  // namespace
}  // namespace orbitmq::broker::access
