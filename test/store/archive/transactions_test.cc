// SPDX-License-Identifier: Apache-2.0
// Open transactions in a segment that has been archived.
#include <string>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "store/log/segment_file.h"
#include "test/broker/transaction/transactions_fixture.h"
#include "test/sim/sim_object_store.h"

namespace orbitmq::broker {
namespace {

class ArchiveTransactionsTest : public TransactionsTest {
 protected:
  ~ArchiveTransactionsTest() override { Stop(); }

  HalfMessage ArchiveOpenTransaction() {
    options_.tiered_store_url = "s3://bucket/prefix";
    options_.open_bucket = bucket_.opener();
    options_.retention_bytes = 1;
    options_.max_message_size = 32 << 10;
    options_.mapped_file_size_commit_log = 128 << 10;
    Start(options_);
    EXPECT_EQ(caller_->Call(RequestCode::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}).code, 0);
    const HalfMessage half = SendHalf("a");
    EvictLog();
    EXPECT_EQ(ListOpenTransactions().count, 1);
    return half;
  }
  std::string RuntimeInfo(const std::string& key) {
    return BodyOf<proto::KVTable>(caller_->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo)).table[key];
  }
  int64_t LogEnd() { return std::stoll(RuntimeInfo("commitLogMaxOffset")); }
  void FillSegment() {
    for (int i = 0; i < 9; ++i) Send({.topic = "Filler", .body = std::string(16'000, 'x')});
  }
  void EvictLog() {
    const int64_t segment = LogEnd() - LogEnd() % options_.mapped_file_size_commit_log;
    FillSegment();
    Run(seconds(25));
    EXPECT_FALSE(broker_env_->files().Exists("/data/commitlog/" + store::OffsetFileName(segment)));
  }
  Texts Discarded() { return Bodies(std::string(names::kTransCheckMaxTimeTopic), 0); }

  BrokerOptions options_ = Options();
  sim::SimBucket bucket_{scheduler_};
};

TEST_F(ArchiveTransactionsTest, CommitThatNamesADeletedSegment_IsResolvedByACheck) {
  const HalfMessage old = ArchiveOpenTransaction();
  EvictLog();
  EXPECT_NE(EndTransaction(old, kCommit).code, ResponseCode::kSuccess);
  const auto checks = RegisterProducer(*caller_);
  Run(seconds(5));
  ASSERT_EQ(checks->size(), 1u);
  EXPECT_EQ(checks->front().JoinedBody().view().find("ORBITMQ_MOVED"), std::string::npos);
  const auto check = proto::DecodeHeader<proto::CheckTransactionStateRequestHeader>(checks->front());
  auto commit = EndHeader(old, kCommit);
  commit.tran_state_table_offset = check->tran_state_table_offset;
  commit.commit_log_offset = check->commit_log_offset;
  EXPECT_EQ(caller_->Call(RequestCode::kEndTransaction, commit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
  EXPECT_EQ(ListOpenTransactions().count, 0);
}

TEST_F(ArchiveTransactionsTest, Copies_KeepTheCountAndThePaceOfChecks) {
  options_.transaction_check_max = 5;
  options_.transaction_check_interval = seconds(60);
  ArchiveOpenTransaction();
  auto checks = RegisterProducer(*caller_);
  for (int i = 0; i < 6; ++i, SendHeartbeat(*caller_)) EvictLog();
  ASSERT_EQ(checks->size(), 3u);  // The third does not count yet.
  Stop();
  Start(options_);
  checks = RegisterProducer(*caller_);
  RunWithHeartbeats(*caller_, seconds(300));
  EXPECT_EQ(checks->size(), 3u);
  EXPECT_EQ(Discarded(), Texts{"a"});
}

TEST_F(ArchiveTransactionsTest, Copies_KeepTheAgeAcrossARestart) {
  ArchiveOpenTransaction();
  broker_host_.skew += hours(71);
  EvictLog();
  Stop();
  Start(options_);
  Run(seconds(1));
  broker_host_.skew += hours(2);
  EvictLog();
  const auto open = ListOpenTransactions();
  ASSERT_EQ(open.count, 1) << "also beyond fileReservedTime";
  EXPECT_GE(Millis(open.transactions[0].age_ms), hours(73));
}

TEST_F(ArchiveTransactionsTest, LateDuplicateOfACommittedHalf_IsNotCopiedBeyondItsCommit) {
  ArchiveOpenTransaction();
  const std::string immunity = "CHECK_IMMUNITY_TIME_IN_SECONDS\0013600\2";
  ASSERT_EQ(EndTransaction(SendHalf("b", immunity), kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  SendHalf("b", immunity);
  EvictLog();
  EXPECT_EQ(ListOpenTransactions().count, 1);
  EXPECT_EQ(Bodies("T"), Texts{"b"});
}

TEST_F(ArchiveTransactionsTest, NearlyFullDisk_DoesNotDiscardIt) {
  ArchiveOpenTransaction();
  broker_host_.disk.OccupyPercent(87);
  EvictLog();
  EXPECT_EQ(ListOpenTransactions().count, 1);
}

TEST_F(ArchiveTransactionsTest, TopicDeleted_IsNotCopiedIntoItsSuccessor) {
  ArchiveOpenTransaction();
  ASSERT_EQ(DeleteTopic("T").code, 0);
  EvictLog();
  EXPECT_EQ(ListOpenTransactions().count, 0);
}

TEST_F(ArchiveTransactionsTest, MoreThanTheLogMayHold_AreNotCopiedForever) {
  ArchiveOpenTransaction();
  for (int i = 0; i < 30; ++i) SendHalf(std::to_string(i), "pad\1" + std::string(16'000, 'x') + "\2");
  Run(seconds(120));
  const int64_t end = LogEnd();
  Run(seconds(120));
  EXPECT_EQ(LogEnd(), end);
  EXPECT_EQ(ListOpenTransactions().count, 31);
  EXPECT_EQ(RuntimeInfo("commitLogHeldBy"), "the pending messages of transactions");
}

}  // namespace
}  // namespace orbitmq::broker
