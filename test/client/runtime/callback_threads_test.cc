// SPDX-License-Identifier: Apache-2.0
// What application code finds on the SDK's threads: the signal mask, and the effect of pthread_exit.
#include <pthread.h>
#include <signal.h>

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "remoting/protocol/codes.h"
#include "test/client/real_client_fixture.h"

namespace orbitmq::client {
namespace {

bool IsBlocked(int signal) {
  sigset_t blocked;
  pthread_sigmask(SIG_SETMASK, nullptr, &blocked);
  return sigismember(&blocked, signal) == 1;
}

class CallbackThreadsTest : public RealClientTest {};

TEST_F(CallbackThreadsTest, SignalMask_OfStartingThread_AppliesToAllApplicationCode) {
  EventCount checked;
  const auto check = [&checked] {
    EXPECT_TRUE(IsBlocked(SIGUSR1));
    for (const int signal : {SIGTERM, SIGSEGV, SIGPROF, SIGUSR2}) EXPECT_FALSE(IsBlocked(signal)) << signal;
    checked.Add();
  };
  std::optional<Producer> producer;
  std::optional<PushConsumer> consumer;
  std::optional<TransactionProducer> transactions;
  std::thread([&] {
    sigset_t only_usr1;
    sigemptyset(&only_usr1);
    sigaddset(&only_usr1, SIGUSR1);
    pthread_sigmask(SIG_SETMASK, &only_usr1, nullptr);
    producer = Start();
    consumer = Consume([&](std::span<const ReceivedMessage>, ConsumeContext&) {
      check();
      return ConsumeResult::kSuccess;
    });
    transactions = StartTransactions([&](const ReceivedMessage&) {
      check();
      return TransactionState::kCommit;
    });
  }).join();
  producer->SendAsync(NewMessage("x"), {}, [&](const Result<SendResult>&) { check(); });
  ASSERT_TRUE(checked.WaitFor(2));
  consumer.reset();
  SendCheckTo(*transactions);
  EXPECT_TRUE(checked.WaitFor(3));
}

TEST_F(CallbackThreadsTest, SignalMask_IoThread_BlocksStopSignalsButNotFaults) {
  EventCount checked;
  ProducerOptions options;
  options.client.metrics = [&checked](const ClientMetrics&) {
    EXPECT_TRUE(IsBlocked(SIGTERM));
    EXPECT_FALSE(IsBlocked(SIGSEGV));
    checked.Add();
  };
  Start(options);
  EXPECT_GE(checked.count(), 1);
}

TEST_F(CallbackThreadsTest, PthreadExit_InListener_FailsThatCallAndDeliveryContinues) {
  for (const char* body : {"exit", "exit", "next"}) fake_->Store({"T", "a", 0}, body);
  EventCount delivered;
  PushConsumerOptions options = ConsumerOptions();
  options.consume_threads = 1;
  PushConsumer consumer = PushConsumer::Start(options, [&](std::span<const ReceivedMessage> messages, auto&) {
                            if (messages.front().body() == "exit") pthread_exit(nullptr);
                            delivered.Add();
                            return ConsumeResult::kSuccess;
                          }).value();
  ASSERT_TRUE(delivered.WaitFor(1));
  EXPECT_TRUE(consumer.Shutdown(Millis(30'000)).ok());
  EXPECT_EQ(fake_->send_backs().size(), 2u);
}

TEST_F(CallbackThreadsTest, PthreadExit_OnListenerExecutor_DeliveryContinues) {
  for (const char* body : {"exit", "next"}) fake_->Store({"T", "a", 0}, body);
  EventCount delivered;
  std::mutex mutex;
  std::vector<std::jthread> threads;
  PushConsumerOptions options = ConsumerOptions();
  options.consume_threads = 1;
  options.listener_executor = [&](std::function<void()> call) {
    const std::lock_guard<std::mutex> lock(mutex);
    threads.emplace_back(std::move(call));
  };
  PushConsumer consumer = PushConsumer::Start(options, [&](std::span<const ReceivedMessage> messages, auto&) {
                            if (messages.front().body() == "exit") pthread_exit(nullptr);
                            delivered.Add();
                            return ConsumeResult::kSuccess;
                          }).value();
  ASSERT_TRUE(delivered.WaitFor(1));
  EXPECT_TRUE(consumer.Shutdown(Millis(30'000)).ok());
}

TEST_F(CallbackThreadsTest, PthreadExit_InSendCallbacks_EveryCallbackStillRunsOnce) {
  for (const CallbackExecutor& executor : {CallbackExecutor(), CallbackExecutor([](auto job) { job(); })}) {
    std::atomic<int> called{0};
    {
      Producer producer = Start({.client = {.callback_executor = executor}, .batch_linger = Millis(5)});
      for (int i = 0; i < 20; ++i) {
        producer.SendAsync(NewMessage("x"), {}, [&called, i](const Result<SendResult>&) {
          ++called;
          if (i % 3 != 0) pthread_exit(nullptr);
        });
      }
    }
    EXPECT_EQ(called, 20);
  }
}

TEST_F(CallbackThreadsTest, Shutdown_CheckerOutlastsIt_ResultIsStillReported) {
  EventCount entered;
  EventCount released;
  TransactionProducer producer = StartTransactions([&](const ReceivedMessage&) {
    entered.Add();
    EXPECT_TRUE(released.WaitFor(1));
    return TransactionState::kCommit;
  });
  SendCheckTo(producer);
  ASSERT_TRUE(entered.WaitFor(1));
  EventCount ended;
  fake_->Override(proto::RequestCode::kEndTransaction, [&ended](const proto::CommandView&) {
    ended.Add();
    return std::nullopt;
  });
  EXPECT_EQ(producer.Shutdown(Millis(0)).code(), StatusCode::kTimeout);
  released.Add();
  EXPECT_TRUE(ended.WaitFor(1));
  fake_->ClearOverrides();
}

}  // namespace
}  // namespace orbitmq::client
