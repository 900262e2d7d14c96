// SPDX-License-Identifier: Apache-2.0
// Transactions that stay open for hours or days.
#include <string>

#include "common/message/names.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "test/broker/transaction/transactions_fixture.h"

namespace orbitmq::broker {
namespace {

class LongTransactionsTest : public TransactionsTest {
 protected:
  // Lets other transactions and ten minutes pass.
  void FallBehind() {
    for (int i = 0; i < 550; ++i) EndTransaction(SendHalf("other"), kRollback);
    Run(seconds(630));
  }
  // The half message that stands for the open transaction of `original` now.
  HalfMessage CopyOf(const HalfMessage& original) {
    const auto list = ListOpenTransactions();
    for (const auto& open : list.transactions) {
      if (open.msg_id == original.key) return {original.key, open.queue_offset, open.commit_log_offset};
    }
    return {};
  }
  // Runs while the only producer is a gRPC client that has never used a transaction.
  void RunWithoutChecker(Duration time) {
    Command heartbeat = ProducerHeartbeat();
    heartbeat.ext.Set(proto::kUsesTransactionsKey, "false");
    for (; time > Duration{}; time -= seconds(60)) {
      EXPECT_EQ(caller_->Call(heartbeat).code, ResponseCode::kSuccess);
      Run(seconds(60));
    }
  }
  void Restart() {
    Run(seconds(1));
    Crash();
    Start();
  }
};

TEST_F(LongTransactionsTest, Unresolved_IsNeverDiscardedAndChecksBackOff) {
  Start();
  const auto checks = RegisterProducer(*caller_);
  SendHalf("a");
  RunWithHeartbeats(*caller_, seconds(480));
  EXPECT_EQ(checks->size(), 16u);
  RunWithHeartbeats(*caller_, hours(1));
  Stop();
  Start();
  RunWithHeartbeats(*caller_, seconds(60));
  checks->clear();
  RunWithHeartbeats(*caller_, hours(1));
  ASSERT_EQ(checks->size(), 6u) << "one in ten minutes, also after a restart";
  EXPECT_EQ(caller_->Call(CheckResponse(checks->back(), kCommit)).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(LongTransactionsTest, OnlyProducersWithoutACheckerForADay_StaysOpenAndProbesBackOff) {
  Start();
  const auto probes = caller_->RecordRequests(RequestCode::kCheckTransactionState, std::nullopt);
  SendHalf("a");
  RunWithoutChecker(hours(23));
  probes->clear();
  RunWithoutChecker(hours(1));
  ASSERT_EQ(probes->size(), 6u);
  EXPECT_EQ(caller_->Call(CheckResponse(probes->back(), kCommit)).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(LongTransactionsTest, CheckMaxIsSet_ProbesCountOnlyAfterTwelveHours) {
  BrokerOptions options = Options();
  options.transaction_check_max = 20;
  Start(options);
  SendHalf("a");
  RunWithoutChecker(hours(11));
  EXPECT_EQ(ListOpenTransactions().transactions.size(), 1u);
  RunWithoutChecker(hours(2));
  EXPECT_EQ(Bodies(std::string(names::kTransCheckMaxTimeTopic), 0), Texts{"a"});
}

TEST_F(LongTransactionsTest, CheckMaxIsSet_ChecksKeepTheirPace) {
  BrokerOptions options = Options();
  options.transaction_check_max = 20;
  Start(options);
  const auto checks = RegisterProducer(*caller_);
  SendHalf("a");
  RunWithHeartbeats(*caller_, seconds(610));
  EXPECT_EQ(checks->size(), 20u);
  EXPECT_EQ(Bodies(std::string(names::kTransCheckMaxTimeTopic), 0), Texts{"a"});
}

TEST_F(LongTransactionsTest, SegmentExpires_ItsOpenTransactionsAreCarriedForward) {
  BrokerOptions options = Options();
  options.file_reserved_time = 1;
  options.written.emplace("fileReservedTime");
  options.max_message_size = 32 << 10;
  options.mapped_file_size_commit_log = 128 << 10;
  Start(options);
  const HalfMessage half = SendHalf("a");
  for (int i = 0; i < 9; ++i) Send({.topic = "Filler", .body = std::string(16'000, 'x')});
  Run(hours(2));
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kDeleteExpiredCommitlog).code, ResponseCode::kSuccess);
  Run(seconds(30));
  EXPECT_FALSE(broker_env_->files().Exists("/data/commitlog/00000000000000000000"));
  Crash();
  Start(options);
  const auto open = ListOpenTransactions();
  ASSERT_EQ(open.count, 1);
  EXPECT_GT(open.transactions[0].commit_log_offset, half.log_offset);
  EXPECT_GE(Millis(open.transactions[0].age_ms), hours(2));
  const auto checks = RegisterProducer(*caller_);
  Run(seconds(5));
  ASSERT_EQ(checks->size(), 1u);
  EXPECT_EQ(caller_->Call(CheckResponse(checks->back(), kCommit)).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(LongTransactionsTest, FallsBehind_IsCopiedOnceAndNoLongerHoldsTheScanStart) {
  Start();
  const HalfMessage half = SendHalf("a");
  FallBehind();
  Restart();
  Run(hours(1));
  EXPECT_EQ(CopyOf(half).queue_offset, 551);
  EXPECT_EQ(ListOpenTransactions().count, 1);
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(LongTransactionsTest, ManyAreOpen_AreNotCopiedForLittleGain) {
  Start();
  const HalfMessage half = SendHalf("a");
  for (int i = 0; i < 50; ++i) SendHalf(std::to_string(i));
  FallBehind();
  EXPECT_EQ(CopyOf(half).queue_offset, half.queue_offset);
}

TEST_F(LongTransactionsTest, FallsBehindAndItsTopicIsDeleted_IsDiscarded) {
  Start();
  const HalfMessage half = SendHalf("a");
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  FallBehind();
  EXPECT_EQ(ListOpenTransactions().count, 0);
  EXPECT_EQ(Bodies(std::string(names::kTransCheckMaxTimeTopic), 0), Texts{half.key});
}

TEST_F(LongTransactionsTest, CheckRollsBackACopy_TheProducerStillDecides) {
  Start();
  const HalfMessage soon = SendHalf("soon");
  const HalfMessage later = SendHalf("later");
  const HalfMessage rolled_back = SendHalf("rolled back");
  const HalfMessage by_operator = SendHalf("by operator");
  FallBehind();
  FallBehind();
  const HalfMessage operators_copy = CopyOf(by_operator);
  ASSERT_GT(operators_copy.queue_offset, 1000) << "the copy of a copy";
  for (const HalfMessage& half : {by_operator, rolled_back, later, soon})
    EXPECT_EQ(caller_->Call(RollbackByCheck(CopyOf(half))).code, ResponseCode::kSuccess);
  for (int i = 0; i < 3; ++i)
    caller_->Oneway(proto::MakeRequest(RequestCode::kEndTransaction, EndHeader(soon, kCommit)));
  EXPECT_EQ(EndTransaction(rolled_back, kRollback).code, ResponseCode::kSuccess);
  EXPECT_EQ(EndTransaction(operators_copy, kRollback).code, ResponseCode::kSuccess);
  for (int i = 0; i < 2; ++i) {
    Restart();
    for (const HalfMessage& half : {later, soon})
      EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
    for (const HalfMessage& half : {rolled_back, by_operator})
      EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kIllegalOperation);
  }
  EXPECT_EQ(Bodies("T"), (Texts{"soon", "later"}));
  EXPECT_EQ(ListOpenTransactions().count, 0);
}

}  // namespace
}  // namespace orbitmq::broker
