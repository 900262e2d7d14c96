// SPDX-License-Identifier: Apache-2.0
// TestBroker::AdvanceClock and TestBroker::FailNextSends with the real mqbroker.
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <future>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "orbitmq/admin_client.h"
#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "orbitmq/testing.h"
#include "test/common/temp_directory.h"

namespace orbitmq {
namespace {

using std::chrono::days;
using std::chrono::hours;
using std::chrono::minutes;

class TestControlsTest : public testing::Test {
 protected:
  using Bodies = std::vector<std::string>;
  static constexpr Millis kLongTimeout{20'000};

  ClientOptions Client() const {
    ClientOptions options;
    options.namesrv_addr = broker_.namesrv_addr();
    return options;
  }
  Producer NewProducer(ProducerOptions options = {}) const {
    options.client = Client();
    options.group = "p";
    return Producer::Start(options).value();
  }
  SimpleConsumer NewConsumer(bool fifo = false) const {
    return SimpleConsumer::Start({.client = Client(),
                                  .group = "g",
                                  .subscriptions = {{"T"}},
                                  .consume_from = ConsumeFrom::kFirstOffset,
                                  .fifo = fifo})
        .value();
  }
  // Waits for `count` messages, which then stay invisible for an hour.
  static std::vector<ReceivedMessage> Take(SimpleConsumer& consumer, size_t count) {
    std::vector<ReceivedMessage> all;
    for (int i = 0; i < 20 && all.size() < count; ++i) {
      const auto some = consumer.Receive({.invisible_time = hours(1), .wait = Millis(1000)});
      if (some.ok()) all.insert(all.end(), some->begin(), some->end());
    }
    return all;
  }
  // Waits for `count` messages, and acknowledges them.
  static Bodies Consume(SimpleConsumer& consumer, size_t count) {
    Bodies bodies;
    for (const ReceivedMessage& message : Take(consumer, count)) {
      bodies.emplace_back(message.body());
      EXPECT_TRUE(consumer.Ack(message).ok());
    }
    return bodies;
  }
  static bool NothingArrives(SimpleConsumer& consumer) {
    return consumer.Receive({.wait = Millis(300)}).value().empty();
  }
  void Advance(Millis span) {
    const Status advanced = broker_.AdvanceClock(span);
    ASSERT_TRUE(advanced.ok()) << advanced.ToString();
  }

  TestBroker broker_ = TestBroker::Start({.topics = {{"T", 1}}}).value();
};

TEST_F(TestControlsTest, AdvanceClock_DelayedMessages_EachArrivesWhenItsTimeHasCome) {
  Producer producer = NewProducer();
  SimpleConsumer consumer = NewConsumer();
  producer.Send({.topic = "T", .body = "after", .deliver_after = minutes(30)}).value();
  producer.Send({.topic = "T", .body = "level", .delay_level = 17}).value();  // 1 h.
  producer.Send({.topic = "T", .body = "at", .deliver_at = broker_.Now() + days(30)}).value();
  Advance(minutes(25));
  EXPECT_TRUE(NothingArrives(consumer));
  Advance(minutes(5));
  EXPECT_EQ(Consume(consumer, 1), Bodies{"after"});
  Advance(minutes(30));
  EXPECT_EQ(Consume(consumer, 1), Bodies{"level"});
  Advance(days(29));
  EXPECT_TRUE(NothingArrives(consumer));
  Advance(days(1));
  EXPECT_EQ(Consume(consumer, 1), Bodies{"at"});
}

TEST_F(TestControlsTest, AdvanceClock_MessagesSentLater_AreScheduledByTheAdvancedClock) {
  Producer producer = NewProducer();
  SimpleConsumer consumer = NewConsumer();
  const WallTime before = broker_.Now();
  Advance(days(100));
  producer.Send({.topic = "T", .body = "after", .deliver_after = minutes(10)}).value();
  producer.Send({.topic = "T", .body = "level", .delay_level = 15}).value();  // 20 min.
  producer.Send({.topic = "T", .body = "at", .deliver_at = broker_.Now() + minutes(30)}).value();
  producer.Send({.topic = "T", .body = "past", .deliver_at = before + days(1)}).value();
  const std::vector<ReceivedMessage> past = Take(consumer, 1);
  ASSERT_EQ(past.size(), 1);
  EXPECT_EQ(past[0].body(), "past");
  EXPECT_GE(past[0].store_time(), before + days(100));
  EXPECT_LE(past[0].store_time(), broker_.Now());
  EXPECT_TRUE(NothingArrives(consumer));
  for (const char* const body : {"after", "level", "at"}) {
    Advance(minutes(10));
    EXPECT_EQ(Consume(consumer, 1), Bodies{body});
  }
}

TEST_F(TestControlsTest, AdvanceClock_PoppedMessages_ReturnAfterTheirInvisibleTime) {
  NewProducer().SendBatch({{.topic = "T", .body = "a"}, {.topic = "T", .body = "b"}}).value();
  SimpleConsumer consumer = NewConsumer();
  ASSERT_EQ(Take(consumer, 2).size(), 2);
  for (const int32_t retries : {1, 2}) {
    Advance(minutes(55));
    EXPECT_TRUE(NothingArrives(consumer));
    Advance(minutes(5));
    const std::vector<ReceivedMessage> again = Take(consumer, 2);
    ASSERT_EQ(again.size(), 2);
    EXPECT_EQ(again[0].reconsume_times(), retries);
  }
}

TEST_F(TestControlsTest, AdvanceClock_BlockedFifoQueue_IsDeliveredAgain) {
  NewProducer().Send({.topic = "T", .body = "a"}).value();
  SimpleConsumer consumer = NewConsumer(/*fifo=*/true);
  ASSERT_EQ(Take(consumer, 1).size(), 1);
  Advance(hours(1));
  EXPECT_EQ(Consume(consumer, 1), Bodies{"a"});
}

TEST_F(TestControlsTest, AdvanceClock_FailedListener_GetsItsRetry) {
  std::promise<std::string> retried;
  const auto listener = [&retried](std::span<const ReceivedMessage> messages, ConsumeContext& context) {
    if (messages[0].reconsume_times() > 0) {
      retried.set_value(std::string(messages[0].body()));
      return ConsumeResult::kSuccess;
    }
    context.delay_level = 18;  // 2 h.
    return ConsumeResult::kReconsumeLater;
  };
  PushConsumerOptions options;
  options.client = Client();
  options.group = "g";
  options.subscriptions = {{"T"}};
  const PushConsumer consumer = PushConsumer::Start(options, listener).value();
  NewProducer().Send({.topic = "T", .body = "a"}).value();
  auto body = retried.get_future();
  for (int i = 0; body.wait_for(Millis(50)) != std::future_status::ready; ++i) {
    ASSERT_LT(i, 400) << broker_.output();
    Advance(hours(2));
  }
  EXPECT_EQ(body.get(), "a");
}

TEST_F(TestControlsTest, AdvanceClock_WaitingReceive_StaysParkedAndItsMessageInvisible) {
  Producer producer = NewProducer();
  SimpleConsumer consumer = NewConsumer();
  ASSERT_TRUE(NothingArrives(consumer));
  auto received = std::async(std::launch::async, [&consumer] {
    return consumer.Receive({.invisible_time = hours(1), .wait = kLongTimeout}).value();
  });
  producer.Send({.topic = "T", .body = "a", .deliver_after = days(2)}).value();
  Advance(days(1));
  EXPECT_EQ(received.wait_for(Millis(300)), std::future_status::timeout);
  Advance(days(1));
  EXPECT_EQ(received.get().size(), 1);
  EXPECT_TRUE(NothingArrives(consumer));
}

TEST_F(TestControlsTest, AdvanceClock_AcrossRestarts_KeepsItsLead) {
  SimpleConsumer consumer = NewConsumer();
  Advance(days(1));
  NewProducer().Send({.topic = "T", .body = "timer", .deliver_after = hours(3)}).value();
  NewProducer().Send({.topic = "T", .body = "popped"}).value();
  ASSERT_EQ(Take(consumer, 1).size(), 1);
  Advance(minutes(30));
  ASSERT_TRUE(broker_.Restart().ok());
  (void)consumer.Receive({.wait = Millis(0)});  // It may still use the closed connection.
  EXPECT_TRUE(NothingArrives(consumer));
  Advance(minutes(30));
  EXPECT_EQ(Consume(consumer, 1), Bodies{"popped"});
  ASSERT_TRUE(broker_.Kill().ok());
  Advance(hours(2));
  ASSERT_TRUE(broker_.Restart().ok());
  EXPECT_EQ(Consume(consumer, 1), Bodies{"timer"});
}

// A restart applies the topic's retention immediately.
TEST_F(TestControlsTest, AdvanceClock_BeyondRetention_ExpiresMessagesOnlyOnRequest) {
  const auto oldest_body = [this](TestBrokerOptions options) {
    broker_ = TestBroker::Start(std::move(options)).value();
    const TopicOptions topic{.queues = 1, .attributes = {{"reserve.time", "1"}}};
    EXPECT_TRUE(AdminClient::Start({.client = Client()}).value().CreateTopic("T", topic).ok());
    NewProducer().Send({.topic = "T", .body = "old"}).value();
    Advance(days(10));
    NewProducer().Send({.topic = "T", .body = "new"}).value();
    EXPECT_TRUE(broker_.Kill().ok() && broker_.Restart().ok());
    SimpleConsumer consumer = NewConsumer();
    return Consume(consumer, 1).at(0);
  };
  EXPECT_EQ(oldest_body({}), "old");
  EXPECT_EQ(oldest_body({.settings = {{"clockJumpDelay", "0"}}}), "new");
}

TEST_F(TestControlsTest, FailNextSends_EachCode_ReachesTheProducerAndStoresNothing) {
  Producer producer = NewProducer();
  int64_t stored = 0;
  for (const StatusCode code :
       {StatusCode::kBusy, StatusCode::kUnavailable, StatusCode::kInternal, StatusCode::kNotFound,
        StatusCode::kPermissionDenied, StatusCode::kInvalidArgument}) {
    ASSERT_TRUE(broker_.FailNextSends(INT32_MAX, code).ok());
    const Status failed = producer.Send({.topic = "T", .body = "x"}, {.timeout = Millis(1000)}).status();
    EXPECT_EQ(failed.code(), code) << failed.ToString();
    EXPECT_NE(failed.text().find("FailNextSends"), std::string::npos) << failed.ToString();
    EXPECT_EQ(failed.persisted(), code == StatusCode::kInternal ? Persisted::kMaybe : Persisted::kNo);
    ASSERT_TRUE(broker_.FailNextSends(0, code).ok());
    EXPECT_EQ(producer.Send({.topic = "T", .body = "x"}).value().queue_offset, stored++);
  }
}

TEST_F(TestControlsTest, FailNextSends_RetriedCode_CountsEachAttempt) {
  Producer producer = NewProducer({.send_timeout = kLongTimeout, .retries = 2});
  const Message message{.topic = "T", .body = "x"};
  for (const StatusCode code : {StatusCode::kInternal, StatusCode::kNotFound}) {
    ASSERT_TRUE(broker_.FailNextSends(2, code).ok());
    EXPECT_TRUE(producer.Send(message).ok());
    ASSERT_TRUE(broker_.FailNextSends(3, code).ok());
    EXPECT_EQ(producer.Send(message).status().code(), code);
  }
  for (const StatusCode code : {StatusCode::kBusy, StatusCode::kUnavailable}) {
    ASSERT_TRUE(broker_.FailNextSends(4, code).ok());
    EXPECT_TRUE(producer.Send(message).ok());
  }
}

TEST_F(TestControlsTest, FailNextSends_Batches_EachCountsOnce) {
  Producer producer = NewProducer({.send_timeout = kLongTimeout, .batch_linger = Millis(10'000)});
  const Message message{.topic = "T", .body = "x"};
  const auto send_three_together = [&] {
    std::vector<StatusCode> codes;
    for (int i = 0; i < 3; ++i)
      producer.SendAsync(message, {}, [&](SendOutcome&& sent) { codes.push_back(sent.status().code()); });
    (void)producer.Flush(kLongTimeout);
    return codes;
  };
  ASSERT_TRUE(broker_.FailNextSends(2, StatusCode::kPermissionDenied).ok());
  EXPECT_EQ(NewProducer().SendBatch({message, message}).status().code(), StatusCode::kPermissionDenied);
  EXPECT_EQ(send_three_together(), std::vector(3, StatusCode::kPermissionDenied));
  // The producer splits this batch, and the parts succeed.
  ASSERT_TRUE(broker_.FailNextSends(1, StatusCode::kInvalidArgument).ok());
  EXPECT_EQ(send_three_together(), std::vector(3, StatusCode::kOk));
  EXPECT_EQ(NewProducer().Send(message).value().queue_offset, 3);
}

TEST_F(TestControlsTest, FailNextSends_SendToARetryTopicOrAfterARestart_Succeeds) {
  ASSERT_TRUE(broker_.FailNextSends(2, StatusCode::kPermissionDenied).ok());
  const Status retry = NewProducer().Send({.topic = "%RETRY%g", .body = "x"}).status();
  EXPECT_TRUE(retry.ok()) << retry.ToString();
  EXPECT_FALSE(NewProducer().Send({.topic = "T", .body = "x"}).ok());
  ASSERT_TRUE(broker_.Restart().ok());
  EXPECT_TRUE(NewProducer().Send({.topic = "T", .body = "x"}).ok());
}

TEST_F(TestControlsTest, Controls_BadArgumentOrState_FailAndChangeNothing) {
  const auto expect = [](const Status& status, StatusCode code, const char* text) {
    EXPECT_EQ(status.code(), code) << status.ToString();
    EXPECT_NE(status.text().find(text), std::string::npos) << status.ToString();
  };
  expect(broker_.AdvanceClock(Millis(-1)), StatusCode::kInvalidArgument, "span is -1 ms");
  expect(broker_.AdvanceClock(Millis::max()), StatusCode::kInvalidArgument, "3650 days");
  expect(broker_.FailNextSends(-1, StatusCode::kBusy), StatusCode::kInvalidArgument, "count is -1");
  expect(broker_.FailNextSends(1, StatusCode::kOk), StatusCode::kInvalidArgument, "kOk; use kBusy");
  expect(broker_.FailNextSends(1, StatusCode::kTimeout), StatusCode::kInvalidArgument, "Freeze");
  ASSERT_TRUE(broker_.Freeze().ok());
  expect(broker_.AdvanceClock(hours(1)), StatusCode::kFailedPrecondition, "frozen");
  expect(broker_.FailNextSends(1, StatusCode::kBusy), StatusCode::kFailedPrecondition, "frozen");
  ASSERT_TRUE(broker_.Thaw().ok());
  Advance(days(3650));  // Possible only if none of the above has counted.
  expect(broker_.AdvanceClock(Millis(1)), StatusCode::kInvalidArgument, "it must be 0..0");
  ASSERT_TRUE(broker_.Stop().ok());
  expect(broker_.FailNextSends(1, StatusCode::kBusy), StatusCode::kFailedPrecondition, "not running");
}

TEST_F(TestControlsTest, Controls_BrokerWithoutTheSocketOrTheVariable_HasNone) {
  const TempDirectory directory;
  const std::filesystem::path program = std::filesystem::path(directory.path()) / "wrapper";
  const std::string mqbroker = std::filesystem::path(ORBITMQ_MQADMIN).replace_filename("mqbroker");
  for (const char* const change : {"exec </dev/null", "unset ORBITMQ_TEST_CONTROLS"}) {
    std::ofstream(program) << "#!/bin/sh\n" << change << "\nexec '" << mqbroker << "' \"$@\"\n";
    std::filesystem::permissions(program, std::filesystem::perms::owner_all);
    broker_ = TestBroker::Start({.topics = {{"T", 1}}, .program = program}).value();
    EXPECT_EQ(broker_.AdvanceClock(hours(1)).code(), StatusCode::kNotSupported) << change;
    EXPECT_EQ(broker_.FailNextSends(1, StatusCode::kPermissionDenied).code(), StatusCode::kNotSupported);
    EXPECT_TRUE(NewProducer().Send({.topic = "T", .body = "x"}).ok());
    ASSERT_TRUE(broker_.Kill().ok());
  }
}

}  // namespace
}  // namespace orbitmq
