// SPDX-License-Identifier: Apache-2.0
// WhenFull::kWait over real threads: which calls block, and for how long.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "orbitmq/producer.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/replies.h"
#include "remoting/transport/real_env.h"
#include "test/client/fake_broker.h"

namespace orbitmq::client {
namespace {

class BackPressureTest : public testing::Test {
 protected:
  BackPressureTest() : env_(net::NewRealEnv(NullLogger())) {
    fake_ = std::make_unique<FakeBroker>(*env_, Endpoint{"127.0.0.1", 0}, "a");
    fake_->SetRoute("T", {fake_.get()}, 1);
  }
  Producer Start(size_t count_max) {
    ProducerOptions options;
    options.client.namesrv_addr = fake_->address().ToString();
    options.group = "p";
    options.async_count_max = count_max;
    options.compression = BodyCompression::kZlib;
    options.when_full = WhenFull::kWait;
    options.shutdown_drain = Millis(0);
    return Producer::Start(options).value();
  }
  static Message NewMessage(const std::string& body) {
    Message message;
    message.topic = "T";
    message.body = body;
    return message;
  }
  static std::future<Status> SendAsync(Producer& producer, const std::string& body,
                                       Millis timeout = Millis(0)) {
    auto outcome = std::make_shared<std::promise<Status>>();
    SendOptions options;
    options.timeout = timeout;
    producer.SendAsync(NewMessage(body), options,
                       [outcome](const Result<SendResult>& result) { outcome->set_value(result.status()); });
    return outcome->get_future();
  }
  size_t SendCount() const { return fake_->RequestCount(proto::RequestCode::kSendMessageV2); }
  std::unique_ptr<Env> env_;
  std::unique_ptr<FakeBroker> fake_;
};

TEST_F(BackPressureTest, SendAsync_TightLoopsOverLimit_LoseNothingAndKeepOrder) {
  Producer producer = Start(64);
  constexpr int kThreads = 4;
  constexpr int kMessages = 100;
  std::atomic<int> failed{0};
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < kMessages; ++i) {
        producer.SendAsync(NewMessage(std::to_string(t) + ":" + std::to_string(i)), {},
                           [&](const Result<SendResult>& result) { failed += result.ok() ? 0 : 1; });
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  ASSERT_TRUE(producer.Shutdown(Millis(30'000)).ok());
  EXPECT_EQ(failed.load(), 0);
  const std::vector<std::string> stored = fake_->StoredBodies("T");
  ASSERT_EQ(stored.size(), static_cast<size_t>(kThreads * kMessages));
  std::vector<int> next(kThreads);
  for (const std::string& body : stored) {
    EXPECT_EQ(body.substr(2), std::to_string(next[static_cast<size_t>(body[0] - '0')]++));
  }
}

TEST_F(BackPressureTest, SendAsync_NoCapacityBeforeTimeout_ReturnsBusy) {
  Producer producer = Start(1);
  fake_->NeverRespondTo(proto::RequestCode::kSendMessageV2);
  const std::future<Status> first = SendAsync(producer, "first", Millis(60'000));
  const auto began = std::chrono::steady_clock::now();
  std::future<Status> second = SendAsync(producer, "second", Millis(200));
  EXPECT_GE(std::chrono::steady_clock::now() - began, Millis(200));
  const Status busy = second.get();
  EXPECT_EQ(busy.code(), StatusCode::kBusy) << busy.ToString();
  EXPECT_EQ(busy.persisted(), Persisted::kNo);
}

TEST_F(BackPressureTest, SendAsync_CapacityFreedInTime_Succeeds) {
  Producer producer = Start(1);
  fake_->NeverRespondTo(proto::RequestCode::kSendMessageV2);
  const auto began = std::chrono::steady_clock::now();
  const std::future<Status> first = SendAsync(producer, "first", Millis(200));
  while (fake_->RequestCount(proto::RequestCode::kSendMessageV2) == 0) std::this_thread::yield();
  fake_->RestoreDefaultHandler(proto::RequestCode::kSendMessageV2);
  std::future<Status> second = SendAsync(producer, "second", Millis(60'000));
  EXPECT_GE(std::chrono::steady_clock::now() - began, Millis(190));
  const Status sent = second.get();
  EXPECT_TRUE(sent.ok()) << sent.ToString();
}

TEST_F(BackPressureTest, SendAsync_QuotaOutlastsTheTimeouts_KeepsWaiting) {
  Producer producer = Start(1);
  // The backoffs after seven rejections exceed both timeouts.
  fake_->Override(proto::RequestCode::kSendMessageV2, [this](const proto::CommandView&) {
    net::Response busy =
        net::ErrorResponse(proto::ResponseCode::kSystemBusy, "quota", Reason::kQuotaExceeded);
    return SendCount() <= 7 ? std::optional(std::move(busy)) : std::nullopt;
  });
  std::future<Status> first = SendAsync(producer, "first", Millis(2000));
  EXPECT_TRUE(SendAsync(producer, "second", Millis(2000)).get().ok());
  EXPECT_TRUE(first.get().ok());
}

TEST_F(BackPressureTest, Ordered_ThreadsResumeTheirKeys_AndKeepTheirOrder) {
  Producer producer = Producer::Start({.client = {.namesrv_addr = fake_->address().ToString()},
                                       .group = "p",
                                       .ordered = true,
                                       .batching = false})
                          .value();
  fake_->Override(proto::RequestCode::kSendMessageV2, [this](const proto::CommandView&) {
    return SendCount() % 7 == 0
               ? std::optional(net::ErrorResponse(proto::ResponseCode::kMessageIllegal, "no"))
               : std::nullopt;
  });
  const auto send_all = [&](const std::string& letters) {
    std::vector<Message> unsent;
    for (const char letter : letters) unsent.push_back(NewMessage({letter}));
    while (!unsent.empty()) {
      for (const Message& message : std::exchange(unsent, {})) {
        producer.SendAsync(message, {.sharding_key = letters}, [&unsent](const SendOutcome& outcome) {
          if (!outcome.ok()) unsent.push_back(outcome.messages.at(0));
        });
      }
      ASSERT_TRUE(producer.Flush(Millis(60'000)).ok());
      ASSERT_TRUE(producer.ResumeKey("T", letters).ok());
    }
  };
  std::thread other(send_all, "ABCDEFGHIJKLMNOP");
  send_all("abcdefghijklmnop");
  other.join();
  std::vector<std::string> stored = fake_->StoredBodies("T");
  std::stable_partition(stored.begin(), stored.end(), [](const std::string& body) { return body < "a"; });
  EXPECT_EQ(Join(stored, ""), "ABCDEFGHIJKLMNOPabcdefghijklmnop");
}

TEST_F(BackPressureTest, Ordered_LastCallbackIsRunning_OnlyItCanResumeTheKey) {
  Producer producer =
      Producer::Start(
          {.client = {.namesrv_addr = fake_->address().ToString()}, .group = "p", .ordered = true})
          .value();
  std::vector<StatusCode> codes;
  const auto resume = [&] { codes.push_back(producer.ResumeKey("T", "k").code()); };
  producer.SendAsync(NewMessage(""), {.sharding_key = "k"}, [&](const SendOutcome&) {
    std::thread(resume).join();
    resume();
  });
  ASSERT_TRUE(producer.Flush(Millis(60'000)).ok());
  EXPECT_EQ(codes, (std::vector{StatusCode::kBusy, StatusCode::kOk}));
  EXPECT_TRUE(producer.Send(NewMessage("x"), {.sharding_key = "k"}).ok());
}

TEST_F(BackPressureTest, SendAsync_AnotherThreadWaitsForAStuckTopic_DoesNotWait) {
  Producer producer =
      Producer::Start({.client = {.namesrv_addr = fake_->address().ToString(), .memory_bytes_max = 64 << 10},
                       .group = "p",
                       .shutdown_drain = Millis(0),
                       .when_full = WhenFull::kWait,
                       .async_timeout = Millis(600'000)})
          .value();
  std::thread stuck([&] {
    for (int i = 0; i < 100; ++i) producer.SendAsync({"Missing", std::string(1000, 'x')}, {}, {});
  });
  while (producer.Statistics().memory_bytes < 55 << 10) std::this_thread::yield();
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(SendAsync(producer, "x").get().ok());
  EXPECT_EQ(producer.Shutdown(Millis(0)).code(), StatusCode::kTimeout);
  stuck.join();
}

TEST_F(BackPressureTest, SendAsync_LingerEndsBeforeTheLoopHasStartedTheProducer_Succeeds) {
  const ClientOptions client{.namesrv_addr = fake_->address().ToString()};
  std::promise<void> loop_is_busy;
  std::promise<void> resume;
  ProducerOptions slow{.client = client, .group = "slow"};
  slow.client.metrics = [&, gate = resume.get_future().share()](const ClientMetrics&) {
    loop_is_busy.set_value();
    gate.wait();
  };
  // The final metrics are reported on the loop.
  std::thread other([&] { (void)Producer::Start(slow); });
  loop_is_busy.get_future().wait();
  Producer producer = Producer::Start({.client = client, .group = "p", .batch_linger = Millis(1)}).value();
  std::future<Status> sent = SendAsync(producer, "x");
  EXPECT_EQ(sent.wait_for(Millis(5)), std::future_status::timeout);
  resume.set_value();
  other.join();
  EXPECT_TRUE(sent.get().ok());
}

TEST_F(BackPressureTest, SendAsync_RejectedFasterThanCallbacksRun_SlowsCallerAndKeepsCallbacksSerial) {
  constexpr size_t kBudget = size_t{64} << 10;
  constexpr int kSends = 2000;
  const std::thread::id caller = std::this_thread::get_id();
  std::atomic<int> called{0};
  int waiting_max = 0;
  {
    Producer producer =
        Producer::Start({.client = {.namesrv_addr = fake_->address().ToString(), .memory_bytes_max = kBudget},
                         .group = "p"})
            .value();
    // Each callback takes a round trip, which is much longer than a rejection.
    const SendCallback slow = [&](const Result<SendResult>&) {
      EXPECT_NE(std::this_thread::get_id(), caller);
      EXPECT_TRUE(producer.Send(NewMessage("x")).ok());
      ++called;
    };
    for (int i = 1; i <= kSends; ++i) {
      producer.SendAsync(NewMessage(std::string(2000, 'x')), {}, slow);
      waiting_max = std::max(waiting_max, i - called);
    }
    EXPECT_TRUE(producer.Flush(Millis(60'000)).ok());
  }
  EXPECT_LT(waiting_max, 200);
  EXPECT_EQ(called, kSends);
}

TEST_F(BackPressureTest, SendAsync_CompressedBody_IsChargedWithItsOriginal) {
  Producer producer = Start(1);
  fake_->NeverRespondTo(proto::RequestCode::kSendMessageV2);
  const std::future<Status> sent = SendAsync(producer, std::string(100'000, 'x'), Millis(60'000));
  EXPECT_GE(producer.Statistics().memory_bytes, 200'000u);
}

TEST_F(BackPressureTest, Destructor_BrokerTakesSeconds_WaitsForTheSend) {
  std::promise<void> never;
  fake_->Override(proto::RequestCode::kSendMessageV2, [gate = never.get_future().share()](const auto&) {
    gate.wait_for(Millis(3500));  // Longer than the other clients drain.
    return std::nullopt;
  });
  std::future<Status> sent;
  {
    Producer producer =
        Producer::Start({.client = {.namesrv_addr = fake_->address().ToString()}, .group = "p"}).value();
    sent = SendAsync(producer, "x");
  }
  const Status status = sent.get();
  EXPECT_TRUE(status.ok()) << status.ToString();
}

TEST_F(BackPressureTest, SendOneway_BrokerStopsReading_CountsUntilSent) {
  std::promise<void> resume;
  fake_->Override(proto::RequestCode::kSendMessageV2, [gate = resume.get_future().share()](const auto&) {
    gate.wait();
    return std::nullopt;
  });
  Producer producer =
      Producer::Start({.client = {.namesrv_addr = fake_->address().ToString()}, .group = "p"}).value();
  // More than the socket buffers hold.
  for (int i = 0; i < 12; ++i) ASSERT_TRUE(producer.SendOneway(NewMessage(std::string(3 << 20, 'x'))).ok());
  EXPECT_EQ(producer.Flush(Millis(200)).code(), StatusCode::kTimeout);
  EXPECT_GT(producer.Statistics().sends_in_flight, 0u);
  resume.set_value();
  EXPECT_TRUE(producer.Flush(Millis(30'000)).ok());
  EXPECT_EQ(producer.Statistics().memory_bytes, 0u);
}

// The callback thread is the one that frees capacity, so blocking it would deadlock.
TEST_F(BackPressureTest, SendAsync_InsideACallback_DoesNotWait) {
  Producer producer = Start(1);
  std::atomic<int> busy{0};
  std::promise<void> two_are_busy;
  producer.SendAsync(NewMessage("outer"), {}, [&](const Result<SendResult>&) {
    fake_->NeverRespondTo(proto::RequestCode::kSendMessageV2);
    SendOptions long_timeout;
    long_timeout.timeout = Millis(600'000);
    for (int i = 0; i < 3; ++i) {
      producer.SendAsync(NewMessage("inner"), long_timeout, [&](const Result<SendResult>& result) {
        if (result.status().code() == StatusCode::kBusy && ++busy == 2) two_are_busy.set_value();
      });
    }
  });
  two_are_busy.get_future().get();
}

TEST_F(BackPressureTest, SendOneway_OverLimit_Blocks) {
  Producer producer = Start(1);
  for (int i = 0; i < 200; ++i) EXPECT_TRUE(producer.SendOneway(NewMessage(std::to_string(i))).ok());
  ASSERT_TRUE(producer.Shutdown(Millis(30'000)).ok());
}

}  // namespace
}  // namespace orbitmq::client
