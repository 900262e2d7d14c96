// SPDX-License-Identifier: Apache-2.0
// Retention times of individual topics. The tests move the wall clock instead of simulating the hours.
#include <chrono>
#include <string>
#include <vector>

#include "store/queue/queue_unit.h"
#include "test/store/log_shipping.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

class TopicExpiryTest : public StoreTest {
 protected:
  TopicExpiryTest() {
    options.await_topic_retention = true;
    options.delete_when = "0;1;2;3;4;5;6;7;8;9;10;11;12;13;14;15;16;17;18;19;20;21;22;23";
  }
  TopicRetention& retention() { return store().topic_retention(); }
  void OpenWith(TopicRetentionTimes times) {
    Open();
    retention().Start(std::move(times));
    retention().ConfirmTimes();
  }
  void Pass(hours time) {
    SetClockSkew(skew_ += time);
    RunFor(seconds(30));
  }
  void FillSegments(int count) {
    for (int i = 0; i < count * 16; ++i) Append({.topic = "Bulk", .body = std::string(1000, 'x')});
    WaitForDispatch();
  }
  // Stores one message of T in the third segment, and lets fileReservedTime pass.
  void HoldThirdSegment() {
    OpenWith({{"T", hours(100)}});
    FillSegments(2);
    Append({.body = "kept"});
    FillSegments(8);
    Pass(hours(73));
    ASSERT_EQ(FirstSegment(), 2);
  }
  int64_t FirstSegment() { return store().watermarks().min.value / options.segment_bytes; }

  hours skew_{0};
};

// Every replica would apply the floor.
TEST_F(TopicExpiryTest, CorruptUnit_ExpiresNoNewerMessage) {
  OpenWith({});
  AppendMany(5, {}, "old");
  Pass(hours(2));
  const LogOffset first_new = Append({}).log_offsets.front();
  AppendMany(5, {}, "new");
  RunFor(seconds(30));
  const std::string path = "/store/consumequeue/T/0/00000000000000000000";
  disk().FlipBit(path, 5 * kUnitBytes, 0);
  EXPECT_LE(retention().FloorAt("T", env().clock().Wall() - hours(1)).value_or(first_new), first_new);
  disk().FlipBit(path, 4 * kUnitBytes + sizeof(int64_t), 0);
  retention().SetTimes({{"T", hours(1)}});
  RunFor(seconds(30));
  EXPECT_EQ(store().Range({"T", 0})->min.value, 5);
}

TEST_F(TopicExpiryTest, ShorterTime_HidesExactlyTheOlderMessages) {
  OpenWith({{"T", hours(2)}});
  // The counts cover each branch of the search, and the boundaries of queue files.
  const std::vector<int> counts = {0, 1, 2, 3, 7, 30, 100};
  for (QueueId id = 0; id < std::ssize(counts); ++id)
    AppendMany(counts[static_cast<size_t>(id)], {.queue_id = id}, "old");
  AppendMany(3, {.topic = "Other"});
  Pass(hours(1));
  EXPECT_EQ(retention().expiry_count(), 0u);
  for (QueueId id = 0; id < std::ssize(counts); ++id) AppendMany(5, {.queue_id = id}, "new");
  Pass(hours(1));
  for (QueueId id = 0; id < std::ssize(counts); ++id) {
    EXPECT_EQ(store().Range({"T", id})->min.value, counts[static_cast<size_t>(id)]);
    EXPECT_EQ(Bodies("T", id).size(), 5u);
  }
  EXPECT_EQ(Bodies("Other", 0).size(), 3u);
  retention().SetTimes({{"T", hours(1'000'000)}});
  Pass(hours(100));
  EXPECT_EQ(Bodies("T", 6).size(), 5u) << "hidden messages must stay hidden, and the others visible";
}

TEST_F(TopicExpiryTest, MessagesDatedByASlowClock_DoNotExpireEarlierOnes) {
  OpenWith({{"T", hours(2)}});
  Append({.body = "old"});
  Pass(hours(1));
  Append({.body = "new"});
  SetClockSkew(skew_ - hours(100));
  AppendMany(20, {}, "misdated");
  Pass(hours(1));
  EXPECT_EQ(Bodies("T", 0).at(0), "new");
  Pass(hours(1));
  EXPECT_TRUE(Bodies("T", 0).empty());
}

// Found by --groups seed 1401782. The search probes offsets 14 and 27, whose times are in order.
TEST_F(TopicExpiryTest, ClockWasSlowForAWhile_TheSearchDoesNotJumpOverNewerMessages) {
  OpenWith({});
  AppendMany(15, {}, "old");
  Pass(hours(3));
  AppendMany(9, {}, "new");
  SetClockSkew(skew_ - hours(3));
  AppendMany(13, {}, "misdated");
  SetClockSkew(skew_);
  AppendMany(3, {}, "newest");
  ASSERT_TRUE(Close().ok());
  StartProcess();
  OpenWith({{"T", hours(2)}});
  EXPECT_EQ(store().Range({"T", 0})->min.value, 15);
  Pass(hours(3));
  EXPECT_TRUE(Bodies("T", 0).empty());
}

TEST_F(TopicExpiryTest, Start_QueuesRebuiltFromTheLog_HidesBeforeItReturns) {
  OpenWith({{"T", hours(1)}});
  AppendMany(4, {});
  Pass(hours(2));
  ASSERT_TRUE(Close().ok());
  StartProcess();
  RemoveTree("/store/orbitmq");
  Open();
  ASSERT_EQ(store().Range({"T", 0})->min.value, 0);
  retention().Start({{"T", hours(1)}});
  EXPECT_EQ(store().Range({"T", 0})->min.value, 4);
}

TEST_F(TopicExpiryTest, LongerTime_KeepsSegmentsUntilItHasPassed) {
  ASSERT_NO_FATAL_FAILURE(HoldThirdSegment());
  EXPECT_EQ(Bodies("T", 0), std::vector<std::string>{"kept"});
  EXPECT_GE(Bodies("Bulk", 0).size(), 8u * 16);
  const TopicRetentionReport report = retention().Report();
  ASSERT_EQ(report.topics.size(), 1u);
  EXPECT_EQ(report.topics[0].held_bytes, (store().stats().segment_count - 1) * options.segment_bytes);
  Pass(hours(28));
  EXPECT_EQ(store().stats().segment_count, 1);
  EXPECT_EQ(retention().override_count(), 0);
}

TEST_F(TopicExpiryTest, LongerTime_AttributeRemoved_ReleasesSegments) {
  ASSERT_NO_FATAL_FAILURE(HoldThirdSegment());
  retention().SetTimes({});
  Pass(hours(0));
  EXPECT_EQ(store().stats().segment_count, 1);
}

TEST_F(TopicExpiryTest, LongerTime_TopicDeleted_ReleasesSegments) {
  ASSERT_NO_FATAL_FAILURE(HoldThirdSegment());
  ASSERT_TRUE(DeleteTopic("T").ok());
  Pass(hours(0));
  EXPECT_EQ(store().stats().segment_count, 1);
}

TEST_F(TopicExpiryTest, LongerTime_TopicPurged_ReleasesSegments) {
  ASSERT_NO_FATAL_FAILURE(HoldThirdSegment());
  store().PurgeTopic("T", [](const Result<Done>& purged) { EXPECT_TRUE(purged.ok()); });
  Pass(hours(0));
  EXPECT_EQ(store().stats().segment_count, 1);
}

TEST_F(TopicExpiryTest, LongerTime_DiskFullWithoutForcedDeletion_IsKept) {
  options.delete_unexpired = false;
  ASSERT_NO_FATAL_FAILURE(HoldThirdSegment());
  disk().SetSpaceLimit(disk().UsedBytes() * 100 / 95);
  Pass(hours(0));
  EXPECT_EQ(FirstSegment(), 2);
  EXPECT_FALSE(store().writable().ok());
  EXPECT_EQ(retention().Report().log.limit_option, "cleanFileForciblyEnable");
}

TEST_F(TopicExpiryTest, LongerTime_DiskNearlyFull_IsOverriddenWithWarning) {
  ASSERT_NO_FATAL_FAILURE(HoldThirdSegment());
  disk().SetSpaceLimit(disk().UsedBytes() * 100 / 80);
  Pass(hours(0));
  EXPECT_EQ(FirstSegment(), 2);
  const LogUsage usage = retention().Report().log;
  EXPECT_GT(usage.bytes_max, usage.bytes);
  EXPECT_LT(usage.bytes_max, usage.bytes + static_cast<int64_t>(disk().UsedBytes() / 10));
  disk().SetSpaceLimit(disk().UsedBytes() * 100 / 87);
  Pass(hours(0));
  EXPECT_GT(FirstSegment(), 2);
  EXPECT_GT(retention().override_count(), 0);
  EXPECT_TRUE(Logged("WARN deleted a log file before a topic's reserve.time had passed", "topic=T"));
}

TEST_F(TopicExpiryTest, LongerTime_LogAboveRetentionBytes_IsOverriddenWithWarning) {
  options.retention_bytes = 2 * options.segment_bytes;
  OpenWith({{"T", hours(100)}});
  Append({});
  Pass(hours(0));
  FillSegments(5);
  Pass(hours(0));
  EXPECT_TRUE(Bodies("T", 0).empty());
  EXPECT_TRUE(Logged("reserve.time had passed", "retentionBytes"));
}

TEST_F(TopicExpiryTest, Startup_TimesUnknownOrUnconfirmed_DeletesNothing) {
  Open();
  FillSegments(3);
  Pass(hours(73));
  EXPECT_EQ(FirstSegment(), 0);
  retention().Start({});
  Pass(hours(0));
  EXPECT_EQ(FirstSegment(), 0);
  retention().ConfirmTimes();
  Pass(hours(0));
  EXPECT_GT(FirstSegment(), 0);
}

TEST_F(TopicExpiryTest, Follower_HidesNothingUntilItsTimesAreConfirmed) {
  Open();
  AppendMany(4, {});
  ASSERT_TRUE(ChangeRole(*this, LogRole::kFollower).ok());
  Pass(hours(2));
  retention().Start({{"T", hours(1)}});
  Pass(hours(0));
  EXPECT_EQ(store().Range({"T", 0})->min.value, 0);
  retention().ConfirmTimes();
  Pass(hours(0));
  EXPECT_EQ(store().Range({"T", 0})->min.value, 4);
}

TEST_F(TopicExpiryTest, PendingMessagesDeletedOnAFullDisk_LossIsRemembered) {
  OpenWith({});
  store().AddDeletionListener("test", [](ExpiringSegment) {});
  FillSegments(3);
  Pass(hours(73));
  ASSERT_EQ(store().coverage().lost_below.value, 0);
  disk().SetSpaceLimit(disk().UsedBytes());
  Pass(hours(0));
  disk().SetSpaceLimit(disk().UsedBytes() * 10);
  Reopen();
  EXPECT_GE(store().coverage().lost_below.value, options.segment_bytes);
}

TEST_F(TopicExpiryTest, PendingMessagesDeletedOnAFullDisk_LossIsSavedFirst) {
  OpenWith({});
  store().AddDeletionListener("test", [](ExpiringSegment) {});
  FillSegments(3);
  Pass(hours(73));
  std::vector<std::string> paths;
  disk().SetObserver([&paths](const sim::SimDisk::Operation& operation) {
    if (operation.path.find("lost_below") != std::string::npos ||
        operation.kind == sim::SimDisk::Operation::Kind::kRemove)
      paths.emplace_back(operation.path);
  });
  disk().SetSpaceLimit(disk().UsedBytes() * 200);
  disk().OccupyPercent(99);
  Pass(hours(0));
  disk().SetObserver({});
  ASSERT_FALSE(paths.empty());
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "lost_below", paths.front());
}

// A former master that was down for long hides its unreplicated messages before it truncates them.
TEST_F(TopicExpiryTest, HiddenMessagesAreTruncated_QueueAcceptsTheLeadersMessages) {
  StoreHarness leader(2);
  leader.Open();
  options.follower = true;
  OpenWith({{"T", hours(1)}});
  leader.AppendMany(2, {});
  const LogOffset last_common = leader.Append({}).log_offsets[0];
  ReplicateLog(leader, *this);
  const LogOffset common_end = store().watermarks().appended;
  ASSERT_TRUE(ChangeRole(*this, LogRole::kLeader).ok());
  AppendMany(40, {}, "diverged");
  ASSERT_TRUE(ChangeRole(*this, LogRole::kFollower).ok());
  Pass(hours(2));
  ASSERT_EQ(store().Range({"T", 0})->min.value, 43);
  ASSERT_TRUE(AwaitStatus(*this, [&](ReplicatedLog& log, Completion<Done> done) {
                log.Truncate(common_end, last_common, std::move(done));
              }).ok());
  leader.SetClockSkew(hours(2));
  leader.Append({.body = "new"});
  ReplicateLog(leader, *this);
  EXPECT_EQ(Bodies("T", 0), std::vector<std::string>{"new"});
}

}  // namespace
}  // namespace orbitmq::store
