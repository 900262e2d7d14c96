// SPDX-License-Identifier: Apache-2.0
// A producer ends a transaction that a check has already rolled back.
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "test/broker/transaction/transactions_fixture.h"

namespace orbitmq::broker {
namespace {

class LateCommitTest : public TransactionsTest {
 protected:
  HalfMessage RolledBackByCheck(const std::string& key) {
    const HalfMessage half = SendHalf(key);
    EXPECT_EQ(caller_->Call(RollbackByCheck(half)).code, ResponseCode::kSuccess);
    return half;
  }
  void CommitOneway(const HalfMessage& half) {
    caller_->Oneway(proto::MakeRequest(RequestCode::kEndTransaction, EndHeader(half, kCommit)));
  }
  void Restart() {
    Run(seconds(1));
    Crash();
    Start();
  }
};

TEST_F(LateCommitTest, Commit_HoursAndARestartLater_IsDeliveredOnce) {
  Start();
  const HalfMessage half = RolledBackByCheck("a");
  Run(hours(2));
  Restart();
  EXPECT_EQ(ListOpenTransactions().count, 0);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Logged("WARN a commit overrides the rollback of a transaction check"));
  Restart();
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  EXPECT_EQ(EndTransaction(half, kRollback).code, ResponseCode::kIllegalOperation);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
  EXPECT_EQ(ListOpenTransactions().count, 0);
}

TEST_F(LateCommitTest, Commits_RaceWithTheRollbackAndEachOther_AreDeliveredOnce) {
  Start();
  Texts expected;
  for (int i = 0; i < 30; ++i) {
    const HalfMessage half = SendHalf(expected.emplace_back(StrCat(i)));
    if (i % 4 == 3) broker_env_->Stall("store-dispatch", milliseconds(i));
    caller_->Oneway(RollbackByCheck(half));
    for (int repeat = 0; repeat < 4; ++repeat) {
      Run(std::chrono::microseconds(50 * i * repeat));
      CommitOneway(half);
    }
    Run(seconds(1));
  }
  EXPECT_EQ(Bodies("T"), expected);
  EXPECT_FALSE(Logged("rejected a conflicting"));
}

TEST_F(LateCommitTest, OnewayCommit_KeyIndexIsBehind_WaitsForIt) {
  Start();
  broker_env_->Stall("store-dispatch", seconds(10));
  CommitOneway(RolledBackByCheck("a"));
  Run(seconds(15));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(LateCommitTest, Commit_Acknowledged_SurvivesAPowerLoss) {
  Start();
  Texts expected;
  for (int i = 0; i < 4; ++i) {
    const HalfMessage half = RolledBackByCheck(expected.emplace_back(StrCat(i)));
    Run(seconds(1));
    ASSERT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
    Crash(sim::SimEnv::Loss::kPower);
    Start();
  }
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), expected);
}

TEST_F(LateCommitTest, Commit_InterruptedByACrashAndRepeated_IsDeliveredOnce) {
  Start();
  Texts expected;
  for (int i = 0; i < 6; ++i) {
    const HalfMessage half = RolledBackByCheck(expected.emplace_back(StrCat(i)));
    Run(seconds(1));
    CommitOneway(half);
    Run(std::chrono::microseconds(200 * i * i));
    if (i % 2 == 0) {
      Crash();
    } else {
      Crash(sim::SimEnv::Loss::kPower);
    }
    Start();
    EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  }
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), expected);
}

TEST_F(LateCommitTest, OwnRollback_AfterThatOfACheck_IsFinal) {
  Start();
  const HalfMessage half = RolledBackByCheck("a");
  EXPECT_EQ(EndTransaction(half, kRollback).code, ResponseCode::kSuccess);
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kIllegalOperation);
  Restart();
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kIllegalOperation);
  EXPECT_EQ(Bodies("T"), Texts{});
}

TEST_F(LateCommitTest, OwnRollback_BeforeThatOfACheck_IsFinal) {
  Start();
  const HalfMessage half = SendHalf("a");
  EXPECT_EQ(EndTransaction(half, kRollback).code, ResponseCode::kSuccess);
  EXPECT_EQ(caller_->Call(RollbackByCheck(half)).code, ResponseCode::kSuccess);
  Restart();
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kIllegalOperation);
}

TEST_F(LateCommitTest, SentTwice_BothAreCommittedLate_IsDeliveredOnce) {
  Start();
  const HalfMessage halves[] = {RolledBackByCheck("a"), RolledBackByCheck("a")};
  for (const HalfMessage& half : halves) CommitOneway(half);
  Restart();
  for (const HalfMessage& half : halves)
    EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(LateCommitTest, Commit_DoesNotReopenTheTransactionsThatEndedSince) {
  Start();
  const HalfMessage half = RolledBackByCheck("a");
  for (int i = 0; i < 3; ++i) EndTransaction(SendHalf(StrCat(i)), kRollback);
  const HalfMessage last = SendHalf("last");
  Run(seconds(1));
  // The op message of this rollback is written while "a" is open again.
  CommitOneway(half);
  EndTransaction(last, kRollback);
  Run(seconds(1));
  std::string reach;
  for (const DecodedMessage& op : PullAll("RMQ_SYS_TRANS_OP_HALF_TOPIC")) {
    const std::string next(FindProperty(op.properties, "ORBITMQ_REACH").value());
    EXPECT_GE(next, reach);
    reach = next;
  }
  Restart();
  EXPECT_EQ(ListOpenTransactions().count, 0);
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

}  // namespace
}  // namespace orbitmq::broker
