// SPDX-License-Identifier: Apache-2.0
// What producers see of a graceful shutdown.
#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "common/message/message_properties.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

class SendDrainTest : public BrokerFixture {
 protected:
  SendDrainTest() {
    Start();
    EXPECT_EQ(CreateTopic("T", 1, 6, "+dedup.window=60").code, proto::ResponseCode::kSuccess);
  }
  ~SendDrainTest() override {
    scheduler_.RunUntil(scheduler_.now() + Millis(20'000), [this] { return stopped_after_.has_value(); });
    Crash();
  }
  void BeginShutdown() {
    broker_->Shutdown(Millis(10'000), [this, began = scheduler_.now()](const Result<Done>& stopped) {
      EXPECT_TRUE(stopped.ok());
      stopped_after_ = scheduler_.now() - began;
    });
  }
  // Sends every 20 ms for `span`, and returns the response codes; -1 stands for no response. Uses several
  // connections, because the simulated network occasionally stalls one.
  std::set<int32_t> SendFor(Millis span) {
    std::vector<std::shared_ptr<std::optional<proto::Command>>> replies;
    for (const MonoTime end = scheduler_.now() + span; scheduler_.now() < end; Run(Millis(20))) {
      for (const auto& producer : producers_)
        replies.push_back(producer->CallAsync(SendRequest({}), Millis(3000)));
    }
    const auto answered = [](const auto& reply) { return reply->has_value(); };
    scheduler_.RunUntil(kNever, [&] { return std::ranges::all_of(replies, answered); });
    std::set<int32_t> codes;
    for (const auto& reply : replies) codes.insert(reply->value().code);
    return codes;
  }

  const std::array<std::unique_ptr<Caller>, 3> producers_{
      NewCaller("a", "10.0.0.21"), NewCaller("b", "10.0.0.22"), NewCaller("c", "10.0.0.23")};
  std::optional<Duration> stopped_after_;
};

TEST_F(SendDrainTest, AcceptedSend_IsStoredAndAcknowledged) {
  SendArguments send;
  AppendProperty(send.properties, property::kUniqueKey, "id");
  broker_env_->Stall("bk-dedup", Millis(600));
  const auto reply = caller_->CallAsync(SendRequest(send), Millis(3000));
  Run(Millis(200));
  ASSERT_FALSE(reply->has_value());
  BeginShutdown();
  Run(Millis(3000));
  EXPECT_EQ(reply->value().code, proto::ResponseCode::kSuccess) << reply->value().remark;
}

TEST_F(SendDrainTest, LaterSends_AreRejectedUntilTheProducerPauses) {
  ASSERT_EQ(Send().code, proto::ResponseCode::kSuccess);
  BeginShutdown();
  EXPECT_EQ(SendFor(Millis(500)), std::set<int32_t>{proto::ResponseCode::kServiceNotAvailable});
  Run(Millis(200));
  EXPECT_TRUE(stopped_after_.has_value());
}

TEST_F(SendDrainTest, ProducerThatNeverPauses_DelaysTheShutdownByOneSecond) {
  ASSERT_EQ(Send().code, proto::ResponseCode::kSuccess);
  BeginShutdown();
  EXPECT_FALSE(SendFor(Millis(2000)).contains(proto::ResponseCode::kSuccess));
  ASSERT_TRUE(stopped_after_.has_value());
  EXPECT_GE(*stopped_after_, Millis(1000));
  EXPECT_LT(*stopped_after_, Millis(1200));
}

// After an empty response it would pull again, and wait 30 seconds for the pull that the shutdown cuts off.
TEST_F(SendDrainTest, Java4Consumer_GetsErrorsThatMakeItPause) {
  proto::Command pull = PullRequest({.wait = Millis(15'000), .language = proto::Language::kJava});
  pull.version = 401;
  const auto parked = caller_->CallAsync(pull, Millis(30'000));
  Run(Millis(200));
  BeginShutdown();
  const auto later = producers_[0]->CallAsync(pull, Millis(30'000));
  Run(Millis(3000));
  EXPECT_EQ(parked->value().code, proto::ResponseCode::kServiceNotAvailable);
  EXPECT_NE(later->value().code, proto::ResponseCode::kPullNotFound);
}

TEST_F(SendDrainTest, IdleBroker_DoesNotWait) {
  ASSERT_EQ(Send().code, proto::ResponseCode::kSuccess);
  Run(Millis(100));
  BeginShutdown();
  Run(Millis(50));
  EXPECT_TRUE(stopped_after_.has_value());
}

}  // namespace
}  // namespace orbitmq::broker
