// SPDX-License-Identifier: Apache-2.0
// Open transactions in a segment that has been archived.
#include <string>

#include "remoting/protocol/bodies/cluster/server_version.h"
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
    for (int i = 0; i < 10; ++i) Send({.topic = "Filler", .body = std::string(16'000, 'x')});
    Run(seconds(60));
    EXPECT_EQ(ListOpenTransactions().count, 1);
    return half;
  }
  void ExpectSegmentIsDeleted() {
    Run(seconds(15));
    EXPECT_FALSE(broker_env_->files().Exists("/data/commitlog/00000000000000000000"));
  }

  BrokerOptions options_ = Options();
  sim::SimBucket bucket_{scheduler_};
};

TEST_F(ArchiveTransactionsTest, FullDiskWithoutForcedDeletion_CanStillCommit) {
  options_.clean_file_forcibly_enable = false;
  const HalfMessage half = ArchiveOpenTransaction();
  broker_host_.disk.OccupyPercent(92);
  Run(seconds(60));
  broker_host_.disk.OccupyPercent(100);
  Run(seconds(60));
  broker_host_.disk.OccupyPercent(92);
  Run(seconds(2));
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  ExpectSegmentIsDeleted();
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(ArchiveTransactionsTest, ForcedDeletion_DiscardsIt) {
  ArchiveOpenTransaction();
  broker_host_.disk.OccupyPercent(87);
  ExpectSegmentIsDeleted();
  EXPECT_EQ(Bodies(std::string(names::kTransCheckMaxTimeTopic), 0), Texts{"a"});
}

TEST_F(ArchiveTransactionsTest, OlderThanFileReservedTime_DiscardsIt) {
  ArchiveOpenTransaction();
  broker_host_.skew += hours(73);
  ExpectSegmentIsDeleted();
  EXPECT_EQ(Bodies(std::string(names::kTransCheckMaxTimeTopic), 0), Texts{"a"});
}

}  // namespace
}  // namespace orbitmq::broker
