// SPDX-License-Identifier: Apache-2.0
// TransactionProducer over real threads and sockets.
#include <algorithm>
#include <mutex>
#include <optional>
#include <stdexcept>

#include "common/message/message_properties.h"
#include "remoting/protocol/codes.h"
#include "test/client/real_client_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;

constexpr int32_t kCommitted = 8;
constexpr int32_t kRolledBack = 12;

TransactionState Undecided(const ReceivedMessage&) { return TransactionState::kUnknown; }

class TransactionThreadsTest : public RealClientTest {
 protected:
  // Returns options that capture the producer's log lines.
  ProducerOptions LoggingOptions() {
    ProducerOptions options;
    options.client.log = [this](ClientLogLevel, std::string_view line) {
      const std::lock_guard<std::mutex> lock(mutex_);
      lines_.emplace_back(line);
    };
    return options;
  }
  int64_t LinesWith(std::string_view fragment) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::ranges::count_if(
        lines_, [fragment](const std::string& line) { return line.find(fragment) != std::string::npos; });
  }

 private:
  std::mutex mutex_;
  std::vector<std::string> lines_;
};

TEST_F(TransactionThreadsTest, Send_LocalTransactionDecidesOutcome) {
  TransactionProducer producer = StartTransactions(Undecided);
  const std::pair<TransactionState, int32_t> cases[] = {{TransactionState::kCommit, kCommitted},
                                                        {TransactionState::kRollback, kRolledBack}};
  for (const auto& [state, expected_flag] : cases) {
    const auto work = [&, state = state](const SendResult& half) {
      EXPECT_EQ(fake_->StoredBodies("T").back(), "x");  // Stored before the local transaction.
      EXPECT_EQ(half.message_id.size(), 32u);
      return state;
    };
    const auto result = producer.Send(NewMessage("x"), work);
    ASSERT_TRUE(result.ok()) << result.status().ToString();
    EXPECT_EQ(result->state, state);
    EXPECT_TRUE(result->end_status.ok()) << result->end_status.ToString();
    EXPECT_EQ(fake_->end_requests().back().commit_or_rollback, expected_flag);
    EXPECT_EQ(fake_->end_requests().back().msg_id, result->half.message_id);
  }
}

TEST_F(TransactionThreadsTest, Send_LocalTransactionThrows_IsUnknownWithExceptionText) {
  TransactionProducer producer = StartTransactions(Undecided, LoggingOptions());
  const auto result = producer.Send(NewMessage("x"), [](const SendResult&) -> TransactionState {
    throw std::runtime_error("the database is locked");
  });
  ASSERT_TRUE(result.ok()) << result.status().ToString();
  EXPECT_EQ(result->state, TransactionState::kUnknown);
  EXPECT_EQ(result->exception, "the database is locked");
  EXPECT_EQ(LinesWith("the database is locked"), 1);
}

TEST_F(TransactionThreadsTest, Send_NotStored_SkipsLocalTransaction) {
  fake_->Override(RequestCode::kSendMessageV2, [](const proto::CommandView&) {
    net::Response response;
    response.code = proto::ResponseCode::kMessageIllegal;
    return response;
  });
  TransactionProducer producer = StartTransactions(Undecided);
  int calls = 0;
  const auto work = [&](const SendResult&) {
    ++calls;
    return TransactionState::kCommit;
  };
  EXPECT_EQ(producer.Send(NewMessage("x"), work).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(producer.Send(NewMessage("x"), {}).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(calls, 0);
  EXPECT_TRUE(fake_->end_requests().empty());
}

TEST_F(TransactionThreadsTest, Begin_TransactionEndsOnlyOnce) {
  TransactionProducer producer = StartTransactions(Undecided);
  Transaction transaction = producer.Begin(NewMessage("x")).value();
  Transaction moved = std::move(transaction);
  EXPECT_EQ(transaction.Rollback().code(), StatusCode::kFailedPrecondition);
  EXPECT_TRUE(transaction.half().message_id.empty());
  EXPECT_TRUE(moved.Commit().ok());
  EXPECT_EQ(moved.Rollback().code(), StatusCode::kFailedPrecondition);
  ASSERT_EQ(fake_->end_requests().size(), 1u);
  EXPECT_EQ(fake_->end_requests().front().commit_or_rollback, kCommitted);
}

TEST_F(TransactionThreadsTest, Start_SecondProducerInGroup_GetsItsOwnClientId) {
  TransactionProducer first = StartTransactions(Undecided);
  TransactionProducer second = StartTransactions(Undecided);
  EXPECT_NE(first.client_id(), second.client_id());
  ProducerOptions options;
  options.client.namesrv_addr = fake_->address().ToString();
  options.client.instance_name = "same";
  options.group = "t";
  const auto third = TransactionProducer::Start(options, Undecided);
  ASSERT_TRUE(third.ok()) << third.status().ToString();
  EXPECT_EQ(TransactionProducer::Start(options, Undecided).status().code(), StatusCode::kAlreadyExists);
}

TEST_F(TransactionThreadsTest, Destructor_CheckerRunning_WaitsForIt) {
  EventCount entered;
  EventCount released;
  std::atomic<bool> returned{false};
  ProducerOptions options;
  options.shutdown_drain = Millis(50);
  std::optional<TransactionProducer> producer = StartTransactions(
      [&](const ReceivedMessage&) {
        entered.Add();
        EXPECT_TRUE(released.WaitFor(1));
        returned = true;
        return TransactionState::kCommit;
      },
      options);
  SendCheckTo(*producer);
  ASSERT_TRUE(entered.WaitFor(1));
  // The producer unregisters after the drain times out. From then on only the checker blocks the destructor.
  fake_->Override(RequestCode::kUnregisterClient,
                  [&](const proto::CommandView&) -> std::optional<net::Response> {
                    released.Add();
                    return std::nullopt;
                  });
  producer.reset();
  EXPECT_TRUE(returned);
}

TEST_F(TransactionThreadsTest, Destructor_AfterAShutdownThatTimedOut_DoesNotWaitForTheChecker) {
  // Heap-allocated, because the checker outlives the producer.
  const auto entered = std::make_shared<EventCount>();
  const auto released = std::make_shared<EventCount>();
  const auto returned = std::make_shared<EventCount>();
  {
    TransactionProducer producer = StartTransactions([=](const ReceivedMessage&) {
      entered->Add();
      EXPECT_TRUE(released->WaitFor(1));
      returned->Add();
      return TransactionState::kCommit;
    });
    SendCheckTo(producer);
    ASSERT_TRUE(entered->WaitFor(1));
    EXPECT_EQ(producer.Shutdown(Millis(50)).code(), StatusCode::kTimeout);
  }
  EXPECT_EQ(returned->count(), 0);
  released->Add();
  EXPECT_TRUE(returned->WaitFor(1));
}

TEST_F(TransactionThreadsTest, Commit_AfterShutdownWhileTheCheckerRuns_IsRejected) {
  const auto entered = std::make_shared<EventCount>();
  const auto released = std::make_shared<EventCount>();
  TransactionProducer producer = StartTransactions([=](const ReceivedMessage&) {
    entered->Add();
    EXPECT_TRUE(released->WaitFor(1));
    return TransactionState::kUnknown;
  });
  Transaction open = producer.Begin(NewMessage("x")).value();
  SendCheckTo(producer);
  ASSERT_TRUE(entered->WaitFor(1));
  EXPECT_EQ(producer.Shutdown(Millis(0)).code(), StatusCode::kTimeout);
  EXPECT_EQ(open.Commit().code(), StatusCode::kFailedPrecondition);
  released->Add();
}

TEST_F(TransactionThreadsTest, Shutdown_InsideTheChecker_DoesNotWaitForItself) {
  EventCount done;
  std::optional<TransactionProducer> producer;
  producer = StartTransactions([&](const ReceivedMessage&) {
    EXPECT_TRUE(producer->Shutdown(Millis(1000)).ok());
    done.Add();
    return TransactionState::kUnknown;
  });
  SendCheckTo(*producer);
  ASSERT_TRUE(done.WaitFor(1));
  EXPECT_EQ(producer->Begin(NewMessage("x")).status().code(), StatusCode::kFailedPrecondition);
}

// Pending checks are bounded. Dropping one is safe, because the broker repeats it.
TEST_F(TransactionThreadsTest, Checks_TooManyPending_AreDroppedAndLoggedOnce) {
  constexpr int kPendingChecksLimit = 2000;
  constexpr int kExcess = 20;
  EventCount released;
  std::atomic<int> checks{0};
  TransactionOptions transaction_options;
  transaction_options.check_threads = 1;
  TransactionProducer producer = StartTransactions(
      [&](const ReceivedMessage&) {
        EXPECT_TRUE(released.WaitFor(1));
        ++checks;
        return TransactionState::kCommit;
      },
      LoggingOptions(), transaction_options);
  { const Transaction unresolved = producer.Begin(NewMessage("x")).value(); }
  const MessageQueue queue{"T", "a", 3};
  for (int i = 0; i < kPendingChecksLimit + kExcess; ++i) {
    fake_->Store(queue, "x", "PGROUP\x01t\x02UNIQ_KEY\x01" + std::to_string(i) + "\x02");
    fake_->SendTransactionCheck(queue, i);
  }
  // This response arrives after the client has read all the checks.
  EXPECT_TRUE(producer.Begin(NewMessage("y")).value().Rollback().ok());
  EXPECT_EQ(LinesWith("checks are already pending"), 1);
  released.Add();
  EXPECT_TRUE(producer.Shutdown(Millis(30'000)).ok());
  EXPECT_LE(checks, kPendingChecksLimit);
}

}  // namespace
}  // namespace orbitmq::client
