// SPDX-License-Identifier: Apache-2.0
// How long a shutdown waits for application code, and what it logs while waiting.
#include <chrono>
#include <memory>
#include <span>
#include <string_view>

#include <gtest/gtest.h>

#include "client/producer/producer_core.h"
#include "client/push/push_consumer_core.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/client_runtime.h"
#include "client/transaction/transaction_core.h"
#include "remoting/protocol/codes.h"
#include "test/client/real_client_fixture.h"

namespace orbitmq::client {
namespace {

class ShutdownWaitTest : public RealClientTest {};

TEST(BlockingWaitTest, Task_OwnsApplicationObjects_DestroysThemOutsideLock) {
  BlockingWait<Done> wait;
  Completion<Done> done = wait.done();
  std::shared_ptr<void> span(nullptr, [&done](void*) { done(Done{}); });
  wait.executor()([owned = std::move(span)] {});
  EXPECT_TRUE(wait.Wait().ok());
}

// An operator must be able to see in the log what a service that does not stop is waiting for.
TEST_F(ShutdownWaitTest, Destructor_ApplicationHangs_LogsRepeatedly) {
  constexpr int kLines = 3;
  constexpr Duration kLogInterval = std::chrono::milliseconds(1);
  const auto loop = env_->NewExecutor({"loop", ExecutorKind::kIo});
  const auto runtime = std::make_shared<ClientRuntime>(*env_, *loop);
  struct Hanging {
    EventCount entered;
    EventCount warnings;
    void Hang() {
      entered.Add();
      EXPECT_TRUE(warnings.WaitFor(kLines));
    }
    ClientLogCallback log() {
      return [this](ClientLogLevel, std::string_view line) {
        if (line.find("to return group=") != std::string_view::npos) warnings.Add();
      };
    }
  };
  const auto shut_down_and_join = [&](auto& core, Hanging& application) {
    ASSERT_TRUE(application.entered.WaitFor(1));
    BlockingWait<Done> shut_down;
    core->Shutdown(Duration(0), shut_down.done());
    (void)shut_down.Wait();
    core->JoinThreads(kLogInterval);
    EXPECT_GE(application.warnings.count(), kLines);
    core.reset();
  };
  Hanging callback;
  Hanging listener;
  ProducerOptions sending;
  sending.group = "p";
  sending.client = ConsumerOptions().client;
  sending.client.log = callback.log();
  auto producer = ProducerCore::Start(runtime, sending).value();
  producer->SendAsync(NewMessage("x"), {}, [&](const Result<SendResult>&) { callback.Hang(); });
  shut_down_and_join(producer, callback);

  PushConsumerOptions receiving = ConsumerOptions();
  receiving.client.log = listener.log();
  auto consumer =
      PushConsumerCore::Start(runtime, receiving, [&](std::span<const ReceivedMessage>, ConsumeContext&) {
        listener.Hang();
        return ConsumeResult::kSuccess;
      }).value();
  shut_down_and_join(consumer, listener);

  Hanging checker;
  sending.group = "t";
  sending.client.log = checker.log();
  const auto check = [&](const ReceivedMessage&) {
    checker.Hang();
    return TransactionState::kUnknown;
  };
  auto transactions = TransactionCore::Start(runtime, sending, check, {}).value();
  BlockingWait<SendResult> stored;
  transactions->Begin(NewMessage("x"), {}, stored.done());
  const SendResult half = stored.Wait().value();
  BlockingWait<Done> ended;
  transactions->End(half, TransactionState::kUnknown, {}, ended.done());
  EXPECT_TRUE(ended.Wait().ok());
  fake_->SendTransactionCheck(half.queue, half.queue_offset);
  shut_down_and_join(transactions, checker);
  loop->Stop();
}

// Millis::max() means no timeout.
TEST_F(ShutdownWaitTest, Shutdown_MaxTimeout_WaitsForSendsAndListeners) {
  EventCount entered;
  EventCount called;
  Producer producer = Start();
  SendOptions forever;
  forever.timeout = Millis::max();
  ASSERT_TRUE(producer.Send(NewMessage("x"), forever).ok());
  fake_->NeverRespondTo(proto::RequestCode::kSendMessageV2);
  SendOptions brief;
  brief.timeout = Millis(300);
  PushConsumer consumer = Consume([&](std::span<const ReceivedMessage>, ConsumeContext&) {
    entered.Add();
    EXPECT_FALSE(producer.Send(NewMessage("y"), brief).ok());
    return ConsumeResult::kSuccess;
  });
  ASSERT_TRUE(entered.WaitFor(1));
  EXPECT_TRUE(consumer.Shutdown(Millis::max()).ok());
  producer.SendAsync(NewMessage("y"), brief, [&](const Result<SendResult>& result) {
    EXPECT_EQ(result.status().code(), StatusCode::kUnknown) << result.status().ToString();
    called.Add();
  });
  EXPECT_TRUE(producer.Shutdown(Millis::max()).ok());
  EXPECT_EQ(called.count(), 1);
}

// In nanoseconds, this drain would overflow into centuries.
TEST_F(ShutdownWaitTest, Shutdown_HugeNegativeDrain_DoesNotWait) {
  fake_->NeverRespondTo(proto::RequestCode::kSendMessageV2);
  Producer producer = Start();
  producer.SendAsync(NewMessage("x"), {}, {});
  EXPECT_EQ(producer.Shutdown(Millis(-10'000'000'000'000)).code(), StatusCode::kTimeout);
}

}  // namespace
}  // namespace orbitmq::client
