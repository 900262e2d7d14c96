// SPDX-License-Identifier: Apache-2.0
// What a broker without retention options keeps, and what it does when its disk fills up.
#include <chrono>
#include <map>
#include <string>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::hours;
using std::chrono::seconds;

class UnreadHoldTest : public BrokerFixture {
 protected:
  static BrokerOptions Defaults() {
    BrokerOptions options = Options();
    options.mapped_file_size_commit_log = 128 * 1024;
    options.max_message_size = 32 * 1024;
    options.written.clear();
    return options;
  }
  // The group G has read the first of three messages in T.
  void StartWithBacklog(const BrokerOptions& options = Defaults()) {
    Start(options);
    for (int i = 0; i < 3; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
    ASSERT_EQ(Pull().code, ResponseCode::kSuccess);
    ASSERT_EQ(CommitOffset("T", 1).code, ResponseCode::kSuccess);
  }
  void FillSegments(int count) {
    for (int i = 0; i < count * 8; ++i)
      ASSERT_EQ(Send({.topic = "Bulk", .body = std::string(16'000, 'x')}).code, ResponseCode::kSuccess);
  }
  void Pass(hours time) {
    broker_host_.skew += time;
    ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kDeleteExpiredCommitlog).code, ResponseCode::kSuccess);
    Run(seconds(45));
  }
  void LeaveFreeMiB(uint64_t mib) {
    broker_host_.disk.SetSpaceLimit(mib * 100 << 20);
    broker_host_.disk.OccupyPercent(99);
    Run(seconds(25));
  }
  bool Has(const std::string& topic, int32_t queue_id = 0) {
    const proto::Command reply = caller_->Call(
        RequestCode::kGetMinOffset, proto::GetMinOffsetRequestHeader{.topic = topic, .queue_id = queue_id});
    return *reply.ext.Find("offset") == "0";
  }
  std::string Runtime(const std::string& key) {
    return BodyOf<proto::KVTable>(caller_->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo)).table[key];
  }
};

TEST_F(UnreadHoldTest, UnreadMessages_StayUntilTheyAreRead) {
  StartWithBacklog();
  FillSegments(2);
  Pass(hours(47));
  EXPECT_EQ(Runtime("unreadHolder_0"), "");
  Pass(hours(2));
  EXPECT_TRUE(Runtime("unreadHolder_0").starts_with("G T 49 ")) << Runtime("unreadHolder_0");
  Pass(hours(100));
  Crash();
  Start(Defaults());
  Pass(hours(0));
  EXPECT_TRUE(Has("T"));
  ASSERT_EQ(CommitOffset("T", 3).code, ResponseCode::kSuccess);
  Pass(hours(0));
  EXPECT_FALSE(Has("T"));
  EXPECT_EQ(Runtime("unreadHolder_0"), "");
}

TEST_F(UnreadHoldTest, QueueThatTheGroupNeverReached_IsUnread) {
  StartWithBacklog();
  ASSERT_EQ(CommitOffset("T", 3).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send({.queue_id = 2}).code, ResponseCode::kSuccess);
  FillSegments(2);
  Pass(hours(100));
  EXPECT_TRUE(Has("T", 2));
}

TEST_F(UnreadHoldTest, NoGroup_MessagesExpireOnAQuietBroker) {
  Start(Defaults());
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Pass(hours(71));
  EXPECT_TRUE(Has("T"));
  Pass(hours(2));
  EXPECT_FALSE(Has("T"));
}

TEST_F(UnreadHoldTest, RetentionTimeIsSet_UnreadMessagesExpire) {
  StartWithBacklog();
  Pass(hours(100));
  ASSERT_TRUE(Has("T"));
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "fileReservedTime=72").code, 0);
  Pass(hours(0));
  EXPECT_FALSE(Has("T"));
}

TEST_F(UnreadHoldTest, ReserveTime_AppliesToUnreadMessages) {
  StartWithBacklog();
  ASSERT_EQ(CreateTopic("T", 4, 6, "+reserve.time=80").code, ResponseCode::kSuccess);
  FillSegments(2);
  Pass(hours(81));
  EXPECT_FALSE(Has("Bulk"));
}

TEST_F(UnreadHoldTest, DiskIsShort_DropsTheOldestAndReportsThem_AndSendsContinue) {
  StartWithBacklog();
  ASSERT_EQ(SendBack(PullAll("T").at(0).log_offset, -1).code, ResponseCode::kSuccess);
  FillSegments(2);
  Pass(hours(100));
  ASSERT_EQ(Send({.topic = "Fresh"}).code, ResponseCode::kSuccess);
  LeaveFreeMiB(6000);
  ASSERT_TRUE(Has("T") && Has("%DLQ%G"));
  LeaveFreeMiB(4000);
  EXPECT_FALSE(Has("T") || Has("%DLQ%G"));
  EXPECT_TRUE(Has("Fresh"));
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_TRUE(Logged("to free space before a group had read them group=G topic=T messages=2"));
  EXPECT_TRUE(Logged("to free space before a group had read them group=G topic=%DLQ%G messages=1"));
}

TEST_F(UnreadHoldTest, DeadLetters_AreReportedAtASizeLimitButNotAfterAPurge) {
  BrokerOptions options = Defaults();
  options.retention_bytes = 256 * 1024;
  StartWithBacklog(options);
  const int64_t failed = PullAll("T").at(0).log_offset;
  for (int i = 0; i < 2; ++i) ASSERT_EQ(SendBack(failed, -1).code, ResponseCode::kSuccess);
  Run(seconds(25));
  proto::DeleteTopicRequestHeader purge;
  purge.topic = "%DLQ%G";
  ASSERT_EQ(caller_->Call(RequestCode::kPurgeTopic, purge).code, ResponseCode::kSuccess);
  Run(seconds(25));
  EXPECT_FALSE(Logged("topic=%DLQ%G messages="));
  ASSERT_EQ(SendBack(failed, -1).code, ResponseCode::kSuccess);
  FillSegments(5);
  Run(seconds(45));
  EXPECT_TRUE(Logged("before a group had read them group=G topic=%DLQ%G messages=1"));
}

TEST_F(UnreadHoldTest, DiskIsSlightlyShort_DropsNoMoreThanItMust) {
  BrokerOptions options = Defaults();
  options.written.emplace("diskRatioBaseBytes");
  StartWithBacklog(options);
  FillSegments(8);
  ASSERT_EQ(Send({.queue_id = 1}).code, ResponseCode::kSuccess);
  FillSegments(1);
  Pass(hours(100));
  broker_host_.disk.SetSpaceLimit((broker_host_.disk.UsedBytes() - 200'000) * 100 / 75);
  Run(seconds(25));
  EXPECT_FALSE(Has("T"));
  EXPECT_TRUE(Has("T", 1));
}

TEST_F(UnreadHoldTest, DeadLetters_StayUntilTheirTopicIsDeleted) {
  StartWithBacklog();
  ASSERT_EQ(SendBack(PullAll("T").at(0).log_offset, -1).code, ResponseCode::kSuccess);
  ASSERT_EQ(CommitOffset("T", 3).code, ResponseCode::kSuccess);
  FillSegments(2);
  Pass(hours(1000));
  EXPECT_EQ(PullAll("%DLQ%G").size(), 1u);
  EXPECT_TRUE(Runtime("unreadHolder_0").starts_with("G %DLQ%G 1000 ")) << Runtime("unreadHolder_0");
  ASSERT_EQ(DeleteTopic("%DLQ%G").code, ResponseCode::kSuccess);
  Pass(hours(0));
  EXPECT_FALSE(Has("T"));
  EXPECT_FALSE(Logged("before a group had read them"));
}

TEST_F(UnreadHoldTest, AnotherProgramFillsTheDisk_RejectsSendsAndDeletesNothing) {
  StartWithBacklog();
  FillSegments(2);
  LeaveFreeMiB(2500);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  LeaveFreeMiB(1500);
  EXPECT_NE(Send().code, ResponseCode::kSuccess);
  EXPECT_TRUE(Has("T"));
  LeaveFreeMiB(2500);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
}

// A tenth of this disk is less than a segment.
TEST_F(UnreadHoldTest, SmallDiskWithASegmentOfPendingMessages_ExpiryFreesItAndSendsResume) {
  BrokerOptions options = Defaults();
  options.mapped_file_size_commit_log = 1 << 20;
  options.mapped_file_size_consume_queue = 2000;
  options.mapped_file_size_timer_log = 4096;
  options.timer_roll_window_slot = 30 * 86'400;
  Start(options);
  broker_host_.disk.SetSpaceLimit(8 << 20);
  SendArguments timer{.body = std::string(16'000, 'x')};
  AppendProperty(timer.properties, property::kTimerDelaySec, StrCat(200 * 3600));
  for (int i = 0; i < 60; ++i) ASSERT_EQ(Send(timer).code, ResponseCode::kSuccess);
  const auto send = [this] { return Send({.topic = "Bulk", .body = std::string(30'000, 'x')}).code == 0; };
  for (int i = 0; i < 1000 && send(); ++i) Run(Millis(200));
  ASSERT_FALSE(send());
  EXPECT_NE(Runtime("storeWriteRejection").find("room to copy"), std::string::npos)
      << Runtime("storeWriteRejection");
  broker_host_.skew += hours(73);
  Run(seconds(60));
  EXPECT_TRUE(send());
  Pass(hours(128));
  EXPECT_EQ(Pull({.offset = 59}).code, ResponseCode::kSuccess) << "all timers have been delivered";
}

TEST_F(UnreadHoldTest, ClockJumps_DeletesNothingUntilTheDelayIsLifted) {
  BrokerOptions options = Defaults();
  options.clock_jump_delay = BrokerOptions().clock_jump_delay;
  Start(options);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Pass(hours(100));
  EXPECT_TRUE(Has("T"));
  EXPECT_EQ(Runtime("clockJumpWaitMinutes"), "60");
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "clockJumpDelay=0").code, 0);
  Pass(hours(0));
  EXPECT_FALSE(Has("T"));
}

TEST(DiskOptionsTest, WrittenKeys_DecideForcedDeletionAndTheBase) {
  const struct {
    const char* file;
    bool forces;
    int64_t base_gib;
  } rows[] = {{"", false, 20},
              {"diskSpaceCleanForciblyRatio=85", true, 0},
              {"diskSpaceCleanForciblyRatio=85\ncleanFileForciblyEnable=false", false, 0},
              {"cleanFileForciblyEnable=true", true, 20},
              {"diskMaxUsedSpaceRatio=75", false, 0},
              {"diskSpaceWarningLevelRatio=90", false, 0},
              {"diskRatioBaseBytes=0", false, 0}};
  for (const auto& [file, forces, base_gib] : rows) {
    BrokerOptions options;
    ASSERT_TRUE(ApplyConfig(BindBrokerOptions(options), *ParseProperties(file, "test"), ApplyMode::kStart)
                    .status()
                    .ok());
    ASSERT_TRUE(ResolveDefaults({.host_name = "h", .ip = "127.0.0.1"}, options).ok());
    EXPECT_EQ(ToStoreOptions(options).delete_unexpired, forces) << file;
    EXPECT_EQ(ToStoreOptions(options).disk_ratio_base_bytes, base_gib << 30) << file;
  }
}

}  // namespace
}  // namespace orbitmq::broker
