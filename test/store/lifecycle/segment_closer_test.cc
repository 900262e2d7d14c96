// SPDX-License-Identifier: Apache-2.0
// Retention on a store with so little traffic that its segment never fills up.
#include <chrono>

#include "store/log/segment_file.h"
#include "test/store/log_shipping.h"
#include "test/store/posix_harness.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

void CloseOldSegments(StoreOptions& options) {
  options.close_old_segments = true;
  options.delete_when = "0;1;2;3;4;5;6;7;8;9;10;11;12;13;14;15;16;17;18;19;20;21;22;23";
}

class SegmentCloserTest : public StoreTest {
 protected:
  SegmentCloserTest() { CloseOldSegments(options); }
  void SetHour(int hour) {
    SetClockSkew(hours(hour));
    RunFor(seconds(40));
  }
  int64_t ActiveSegment() { return store().watermarks().appended.value / options.segment_bytes; }
};

TEST_F(SegmentCloserTest, QuietStore_DeletesASegmentWhenItsLastMessageHasExpired) {
  Open();
  Append({.body = "first"});
  SetHour(71);
  Append({.body = "last"});
  EXPECT_EQ(ActiveSegment(), 0);
  SetHour(100);
  EXPECT_EQ(ActiveSegment(), 1);
  SetHour(142);
  ExpectQueue("T", 0, {"first", "last"});
  SetHour(144);
  ExpectQueue("T", 0, {});
  EXPECT_EQ(store().stats().append_count, 2);
  SetHour(1000);
  EXPECT_EQ(ActiveSegment(), 1) << "a segment without messages stays open";
  Crash(Loss::kPower);
  Open();
  EXPECT_EQ(Append({}).queue_offset.value, 2);
}

TEST_F(SegmentCloserTest, LongDowntime_DeletesWithoutASecondRetentionTime) {
  Open();
  Append({});
  Reopen();
  SetHour(720);
  ExpectQueue("T", 0, {});
}

TEST_F(SegmentCloserTest, SendsWhileClosing_AreStoredAndKeepTheSegment) {
  options.segment_bytes = 8 << 20;
  Open();
  Append({.body = "m0"});
  SetClockSkew(hours(73));
  ASSERT_TRUE(scheduler().RunUntil(scheduler().now() + seconds(20),
                                   [this] { return store().watermarks().appended.value > 1 << 20; }));
  int sent = 1;
  for (; ActiveSegment() == 0 && sent < 1000; RunFor(Millis(3))) Append({.body = StrCat("m", sent++)});
  ASSERT_EQ(ActiveSegment(), 1);
  RunFor(seconds(40));
  Crash(Loss::kPower);
  Open();
  ExpectQueue("T", 0, NumberedBodies(sent));
}

TEST_F(SegmentCloserTest, LaggingReplica_PausesThePadding) {
  options.segment_bytes = 4 << 20;
  Open();
  Append({});
  store().replication().SetReplicaProgress(
      {.in_sync = 2, .replicated = {}, .fully_replicated = store().watermarks().appended});
  SetHour(73);
  EXPECT_LT(store().watermarks().appended.value, 2 << 20);
  store().replication().SetReplicaProgress({});
  RunFor(seconds(2));
  EXPECT_EQ(ActiveSegment(), 1);
}

TEST_F(SegmentCloserTest, HeldLog_IsNotPadded) {
  options.keep_unread = true;
  Open();
  Append({});
  SetHour(100);
  EXPECT_EQ(ActiveSegment(), 0);
  store().topic_retention().Start({{"T", hours(200)}});
  store().SetUnreadHold({store().watermarks().appended});
  SetHour(199);
  EXPECT_EQ(ActiveSegment(), 0);
  SetHour(201);
  EXPECT_EQ(ActiveSegment(), 1);
}

TEST_F(SegmentCloserTest, Follower_WaitsForItsLeader) {
  StoreHarness leader(2);
  CloseOldSegments(leader.options);
  leader.options.delete_when = "";
  leader.Open();
  leader.Append({});
  options.follower = true;
  Open();
  ReplicateLog(leader, *this);
  SetHour(73);
  EXPECT_EQ(ActiveSegment(), 0);
  leader.SetClockSkew(hours(73));
  leader.RunFor(seconds(20));
  ReplicateLog(leader, *this);
  SetHour(73);
  ExpectQueue("T", 0, {});
}

TEST(SegmentCloserOnDiskTest, Padding_LeavesHoles) {
  PosixHarness harness(1);
  harness.options.close_old_segments = true;
  harness.options.delete_when = "";
  harness.options.disk_ratio_max = 1;
  harness.options.segment_bytes = 4 << 20;
  harness.Open();
  harness.Append({});
  harness.SetClockSkew(hours(73));
  harness.RunFor(seconds(11));
  ASSERT_GT(harness.store().watermarks().appended.value, 4 << 20);
  const auto file = harness.files().Open(StrCat(harness.options.root, "/commitlog/", OffsetFileName(0)),
                                         OpenMode::kReadOnly);
  EXPECT_GT((*file)->SeekData(256 << 10)->value(), uint64_t{768} << 10);
}

}  // namespace
}  // namespace orbitmq::store
