// SPDX-License-Identifier: Apache-2.0
// SimpleConsumer with real threads and a real broker.
#include <algorithm>
#include <atomic>
#include <latch>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "orbitmq/admin_client.h"
#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "orbitmq/testing.h"

namespace orbitmq {
namespace {

constexpr Millis kLong{600'000};

template <class Options>
Options OptionsFor(const std::string& namesrv_addr) {
  Options options;
  options.client.namesrv_addr = namesrv_addr;
  options.client.request_timeout = kLong;
  options.group = "g";
  options.subscriptions = {{"T"}};
  return options;
}

Producer ProducerAt(const TestBroker& broker) {
  ProducerOptions options;
  options.client.namesrv_addr = broker.namesrv_addr();
  options.group = "p";
  options.compression = BodyCompression::kZlib;
  options.send_timeout = kLong;
  return Producer::Start(options).value();
}

TEST(SimpleConsumerTest, Lite_MismatchedOptionsOrCalls_AreRejected) {
  auto options = OptionsFor<SimpleConsumerOptions>("127.0.0.1:1");
  SimpleConsumer plain = SimpleConsumer::Start(options).value();
  for (const Status& status :
       {plain.SubscribeLite({"a"}), plain.UnsubscribeLite({"a"}), plain.SuspendLite({}, kLong)})
    EXPECT_EQ(status.code(), StatusCode::kFailedPrecondition);
  options.lite = true;
  std::vector<SimpleConsumerOptions> invalid(3, options);
  invalid[0].prefetch = true;
  invalid[1].subscriptions = {{"T", "tag"}};
  invalid[2].subscriptions = {{"T"}, {"U"}};
  for (const auto& each : invalid)
    EXPECT_EQ(SimpleConsumer::Start(each).status().code(), StatusCode::kInvalidArgument);
}

TEST(SimpleConsumerTest, Threads_ShareAConsumer_GetEachMessageOnceUntilShutdown) {
  constexpr int kCount = 60;
  const TestBroker broker = TestBroker::Start({.topics = {{"T", 2}}, .start_timeout = kLong}).value();
  std::atomic<int> hooked{0};
  auto config = OptionsFor<SimpleConsumerOptions>(broker.namesrv_addr());
  config.client.consume_hooks.push_back(
      [&hooked](const ReceivedMessage&) { return [&hooked](ConsumeOutcome) { ++hooked; }; });
  SimpleConsumer consumer = SimpleConsumer::Start(config).value();
  std::mutex mutex;
  std::multiset<std::string> got, sent;
  std::latch all(kCount);
  const auto work = [&] {
    for (;;) {
      const auto messages = consumer.Receive({4, kLong, Millis::max()});
      if (!messages.ok()) {
        EXPECT_EQ(messages.status().code(), StatusCode::kFailedPrecondition);
        return;
      }
      for (const ReceivedMessage& message : *messages) {
        const ReceivedMessage renewed = consumer.ChangeInvisibleTime(message, kLong).value();
        EXPECT_TRUE(
            (message.queue_offset() % 2 == 0 ? consumer.Ack(renewed) : consumer.AckInBackground(renewed))
                .ok());
        const std::lock_guard<std::mutex> lock(mutex);
        got.emplace(renewed.body());
        all.count_down();
      }
    }
  };
  std::vector<std::thread> threads;
  for (int i = 0; i < 3; ++i) threads.emplace_back(work);
  Producer producer = ProducerAt(broker);
  for (size_t i = 1; i <= kCount; ++i) {
    Message message;
    message.topic = "T";
    message.body = *sent.emplace(i * 100, 'x');  // The long ones are compressed.
    (void)producer.Send(message).value();
  }
  all.wait();
  EXPECT_TRUE(consumer.Shutdown(kLong).ok());
  for (std::thread& thread : threads) thread.join();
  EXPECT_TRUE(got == sent);
  EXPECT_EQ(hooked.load(), kCount);
  SimpleConsumer moved = std::move(consumer);
  EXPECT_EQ(consumer.Receive().status().code(), StatusCode::kFailedPrecondition);
  EXPECT_TRUE(moved.Shutdown(kLong).ok());
}

TEST(SimpleConsumerTest, Priorities_FromABatchingProducer_AreReceivedAndRetriedInOrder) {
  const TestBroker broker =
      TestBroker::Start({.settings = {{"useSeparateRetryQueue", "true"}}, .start_timeout = kLong}).value();
  ClientOptions client;
  client.namesrv_addr = broker.namesrv_addr();
  client.request_timeout = kLong;
  AdminClient admin = AdminClient::Start({.client = client}).value();
  ASSERT_TRUE(admin.CreateTopic("T", {.queues = 4, .attributes = {{"message.type", "PRIORITY"}}}).ok());
  Producer producer =
      Producer::Start({.client = client, .group = "p", .send_timeout = kLong, .batch_linger = Millis(10'000)})
          .value();
  for (const int32_t priority : {1, 3, 0, 2})
    producer.SendAsync({.topic = "T", .body = "x", .priority = priority}, {}, [](const SendOutcome&) {});
  ASSERT_TRUE(producer.Flush(kLong).ok());
  EXPECT_EQ(producer.Send({.topic = "T", .body = "x", .priority = 1}, {.sharding_key = "k"}).status().code(),
            StatusCode::kInvalidArgument);

  SimpleConsumer consumer =
      SimpleConsumer::Start(OptionsFor<SimpleConsumerOptions>(broker.namesrv_addr())).value();
  for (int received = 0; received < 8;) {
    const auto messages = consumer.Receive({4, kLong, kLong}).value();
    for (const ReceivedMessage& message : messages) {
      ++received;
      EXPECT_EQ(message.priority(), message.queue().queue_id);
      EXPECT_FALSE(message.ToMessage().priority);
      EXPECT_TRUE(message.reconsume_times() == 0 ? consumer.ChangeInvisibleTime(message, Millis(0)).ok()
                                                 : consumer.Ack(message).ok());
    }
    EXPECT_TRUE(std::ranges::is_sorted(messages, {}, [](const ReceivedMessage& message) {
      return std::pair(message.reconsume_times(), -message.priority().value_or(0));
    }));
  }
}

TEST(SimpleConsumerTest, Threads_PrefetchFromABacklog_GetEachMessageOnce) {
  constexpr size_t kCount = 600;
  const TestBroker broker = TestBroker::Start({.topics = {{"T", 2}}, .start_timeout = kLong}).value();
  std::multiset<std::string> got, sent;
  std::vector<Message> batch(kCount);
  for (Message& message : batch) {
    message.topic = "T";
    message.body = *sent.insert(std::to_string(sent.size()));
  }
  ASSERT_TRUE(ProducerAt(broker).SendBatch(batch).ok());
  auto config = OptionsFor<SimpleConsumerOptions>(broker.namesrv_addr());
  config.prefetch = true;
  SimpleConsumer consumer = SimpleConsumer::Start(config).value();
  std::mutex mutex;
  std::latch all(kCount);
  const auto work = [&] {
    while (const auto messages = consumer.Receive({4, kLong, Millis::max()})) {
      EXPECT_LE(messages->size(), 4);
      (void)consumer.AckInBackground(*messages);
      const std::lock_guard<std::mutex> lock(mutex);
      for (const ReceivedMessage& message : *messages) got.emplace(message.body());
      all.count_down(std::ssize(*messages));
    }
  };
  std::vector<std::thread> threads;
  for (int i = 0; i < 3; ++i) threads.emplace_back(work);
  all.wait();
  EXPECT_TRUE(consumer.Shutdown(kLong).ok());
  for (std::thread& thread : threads) thread.join();
  EXPECT_TRUE(got == sent);
}

TEST(SimpleConsumerTest, Start_OptionsUnsupportedByPop_ErrorNamesOption) {
  const auto expect_error_names = [](const Status& status, const char* option) {
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    EXPECT_NE(status.text().find(option), std::string::npos) << status.text();
  };
  auto simple = OptionsFor<SimpleConsumerOptions>("127.0.0.1:1");
  simple.fifo = simple.prefetch = true;
  expect_error_names(SimpleConsumer::Start(simple).status(), "prefetch");
  simple.consume_from = ConsumeFrom::kTimestamp;
  expect_error_names(SimpleConsumer::Start(simple).status(), "consume_from");
  simple.subscriptions.clear();
  expect_error_names(SimpleConsumer::Start(simple).status(), "subscriptions");
  const auto push = [](void (*change)(PushConsumerOptions&)) {
    auto options = OptionsFor<PushConsumerOptions>("127.0.0.1:1");
    options.allow_pop = true;
    change(options);
    return PushConsumer::Start(options, [](auto, auto&) { return ConsumeResult::kSuccess; }).status();
  };
  expect_error_names(push([](auto& invalid) { invalid.ordered = true; }), "ordered");
  expect_error_names(push([](auto& invalid) { invalid.model = MessageModel::kBroadcasting; }),
                     "kBroadcasting");
  expect_error_names(push([](auto& invalid) { invalid.consume_from = ConsumeFrom::kTimestamp; }),
                     "kTimestamp");
  expect_error_names(push([](auto& invalid) { invalid.untrimmed_queues_from_first = false; }),
                     "untrimmed_queues_from_first");
  expect_error_names(push([](auto& invalid) { invalid.pop_invisible_time = Millis(1); }),
                     "pop_invisible_time");
}

}  // namespace
}  // namespace orbitmq
