// SPDX-License-Identifier: Apache-2.0
// Segment deletion on a master and on a slave, tested against each service that keeps pending messages in the
// log.
#include <chrono>
#include <string>

#include "common/message/message_properties.h"
#include "test/broker/pop/pop_service_fixture.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {
namespace {

enum class Service { kDelayed, kTimer, kTransaction, kPopped };

class RetentionHoldTest : public PopServiceTest, public testing::WithParamInterface<Service> {
 protected:
  static BrokerOptions Small(BrokerOptions options) {
    options.max_message_size = 32 << 10;
    options.mapped_file_size_commit_log = 112 << 10;
    options.file_reserved_time = 1;
    options.written.emplace("fileReservedTime");
    options.clean_file_forcibly_enable = true;
    options.message_delay_level = "1s 5h";
    options.transaction_timeout = hours(5);
    return options;
  }
  void StartPair() {
    StartWith("", Small(Master()));
    StartSlave(Small(Slave()));
    ASSERT_TRUE(Eventually([&] { return SlaveHasTopic("T"); }));
  }
  // Stores one message of T in the first segment. The message stays pending for five hours.
  void AddPending() {
    switch (GetParam()) {
      case Service::kDelayed:
        ASSERT_EQ(Send(Delayed(2)).code, ResponseCode::kSuccess);
        break;
      case Service::kTimer:
        ASSERT_EQ(Send({.properties = "TIMER_DELAY_SEC\00118000\002"}).code, ResponseCode::kSuccess);
        break;
      case Service::kTransaction:
        ASSERT_EQ(Send(HalfArguments("half")).code, ResponseCode::kSuccess);
        break;
      case Service::kPopped:
        SendLetters("a");
        ASSERT_EQ(PopAsText({.invisible = hours(5)}), "a0");
        break;
    }
    FillFirstSegment();
  }
  void FillFirstSegment() {
    for (int i = 0; i < 8; ++i) SendAt(kMaster, {.topic = "Other", .body = std::string(16'000, 'x')});
    Run(seconds(1));
  }
  void ExpireFirstSegment(const Endpoint& at) {
    (at == kMaster ? broker_host_ : slave_host_).skew += hours(2);
    Command request;
    request.code = RequestCode::kDeleteExpiredCommitlog;
    ASSERT_EQ(caller_->CallAt(at, request).code, ResponseCode::kSuccess);
  }
  bool HasFirstSegment(const Endpoint& at) {
    sim::SimEnv& env = at == kMaster ? *broker_env_ : *slave_env_;
    return env.files().Exists(StrCat(CommitLogDirectory(Master()), "/", std::string(20, '0')));
  }
};

TEST_P(RetentionHoldTest, Slave_KeepsSegmentUntilMasterRelocatesPendingMessages) {
  StartPair();
  AddPending();
  ExpireFirstSegment(kSlave);
  Run(seconds(30));
  EXPECT_TRUE(HasFirstSegment(kSlave));
  ExpireFirstSegment(kMaster);
  EXPECT_TRUE(Eventually([&] { return !HasFirstSegment(kMaster) && !HasFirstSegment(kSlave); }));
}

TEST_P(RetentionHoldTest, Slave_DiskIsFull_KeepsTheSegmentUntilItsReserveIsExhausted) {
  StartPair();
  AddPending();
  ExpireFirstSegment(kSlave);
  slave_host_.disk.SetSpaceLimit(slave_host_.disk.UsedBytes() * 100 / 92);
  Run(seconds(15));
  EXPECT_TRUE(HasFirstSegment(kSlave));
  slave_host_.disk.SetSpaceLimit(slave_host_.disk.UsedBytes());
  EXPECT_TRUE(Eventually([&] { return !HasFirstSegment(kSlave); }));
}

TEST_P(RetentionHoldTest, Slave_NoForcedDeletion_KeepsTheSegmentOnAFullDisk) {
  BrokerOptions options = Small(Slave());
  options.clean_file_forcibly_enable = false;
  options.retention_bytes = 1;
  StartWith("", Small(Master()));
  StartSlave(options);
  ASSERT_TRUE(Eventually([&] { return SlaveHasTopic("T"); }));
  AddPending();
  Run(seconds(15));
  slave_host_.disk.OccupyPercent(100);
  Run(seconds(15));
  EXPECT_TRUE(HasFirstSegment(kSlave));
  ExpireFirstSegment(kSlave);
  Run(seconds(15));
  EXPECT_TRUE(HasFirstSegment(kSlave)) << "a pending message outlives fileReservedTime";
  slave_host_.disk.OccupyPercent(0);
  ExpireFirstSegment(kMaster);
  EXPECT_TRUE(Eventually([&] { return !HasFirstSegment(kSlave); }));
}

TEST_P(RetentionHoldTest, Slave_QuotaBlocksReplication_ReleasesTheSegment) {
  StartPair();
  AddPending();
  ExpireFirstSegment(kSlave);
  slave_host_.disk.SetQuota(slave_host_.disk.UsedBytes());
  for (int i = 0; i < 3; ++i) FillFirstSegment();  // More than its preallocated segments hold.
  Run(seconds(15));
  EXPECT_FALSE(HasFirstSegment(kSlave));
  slave_host_.disk.SetQuota(uint64_t{1} << 40);
}

TEST_P(RetentionHoldTest, Master_KeepsSegmentUntilRelocatedMessagesAreReplicated) {
  StartPair();
  AddPending();
  network_.Block(kMaster.host, kSlave.host);
  ExpireFirstSegment(kMaster);
  Run(seconds(8));
  EXPECT_TRUE(HasFirstSegment(kMaster));
  network_.RemoveAllFaults();
  EXPECT_TRUE(Eventually([&] { return !HasFirstSegment(kMaster); }));
}

INSTANTIATE_TEST_SUITE_P(Services, RetentionHoldTest,
                         testing::Values(Service::kDelayed, Service::kTimer, Service::kTransaction,
                                         Service::kPopped));

class DelayRetentionTest : public RetentionHoldTest {};

TEST_F(DelayRetentionTest, DelayedMessagesAndRetries_SurviveRetentionAndACrash_AndAreNotEarly) {
  StartWith("a", Small(Master()));
  ASSERT_EQ(SendBack(PullAll("T").at(0).log_offset, 2).code, ResponseCode::kSuccess);
  for (const char* body : {"b", "c"}) {
    ASSERT_EQ(Send({.body = body, .properties = Delayed(2).properties, .queue_id = 1}).code,
              ResponseCode::kSuccess);
  }
  FillFirstSegment();
  ExpireFirstSegment(kMaster);
  ASSERT_TRUE(Eventually([&] { return !HasFirstSegment(kMaster); }));
  Crash(sim::SimEnv::Loss::kPower);
  broker_host_.skew += hours(3) - minutes(1);
  Start(Small(Master()));
  Run(seconds(10));
  EXPECT_EQ(MaxOffsetAt(kMaster, 1), 0);
  EXPECT_EQ(MaxOffsetAt(kMaster, 0, "%RETRY%G"), 0);
  Run(minutes(1));
  EXPECT_EQ(FormatDeliveries(PullAll("T", 1)), "b0 c0");
  EXPECT_EQ(FormatDeliveries(PullAll("%RETRY%G")), "a1");
}

TEST_F(DelayRetentionTest, PropertiesTooLargeForATimer_IsDeliveredEarly) {
  StartWith("", Small(Master()));
  SendArguments delayed = Delayed(2);
  delayed.topic = "%RETRY%G";  // No other topic admits so many properties.
  AppendProperty(delayed.properties, "large", std::string(kPropertiesBytesMax - 200, 'x'));
  ASSERT_EQ(Send(delayed).code, ResponseCode::kSuccess);
  FillFirstSegment();
  ExpireFirstSegment(kMaster);
  ASSERT_TRUE(Eventually([&] { return !HasFirstSegment(kMaster); }));
  EXPECT_EQ(PullAll("%RETRY%G").size(), 1u);
}

}  // namespace
}  // namespace orbitmq::broker
