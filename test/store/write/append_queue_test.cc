// SPDX-License-Identifier: Apache-2.0
// Queued appends: back-pressure by bytes and age, the slow stage named in a rejection, and segment
// preallocation.
#include "store/api/append_stage.h"
#include "store/api/log_offsets.h"
#include "store/write/append_queue.h"
#include "test/store/faulty_harness.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

MonoTime At(Duration since_start) { return MonoTime(since_start); }

TEST(StageTrackerTest, Slowest_ReportsRunningStageAndDuration) {
  StageTracker tracker;
  tracker.Enter(AppendStage::kSync, At(seconds(10)));
  const auto slow = tracker.Slowest(At(seconds(9)), At(seconds(12)));
  EXPECT_EQ(slow.stage, AppendStage::kSync);
  EXPECT_EQ(slow.took, seconds(2));
}

TEST(StageTrackerTest, FinishedStage_AppliesOnlyToOverlappingWaits) {
  StageTracker tracker;
  tracker.Enter(AppendStage::kWrite, At(seconds(10)));
  tracker.Enter(AppendStage::kQueue, At(seconds(13)));
  EXPECT_EQ(tracker.Slowest(At(seconds(11)), At(seconds(14))).stage, AppendStage::kWrite);
  const auto later = tracker.Slowest(At(milliseconds(13500)), At(seconds(14)));
  EXPECT_EQ(later.stage, AppendStage::kQueue);
  EXPECT_EQ(later.took, milliseconds(500));
}

TEST(StageTrackerTest, ShortStage_DoesNotHideEarlierLongStage) {
  StageTracker tracker;
  tracker.Enter(AppendStage::kSync, At(milliseconds(1000)));
  tracker.Enter(AppendStage::kWrite, At(milliseconds(1400)));
  tracker.Enter(AppendStage::kQueue, At(milliseconds(1401)));
  EXPECT_EQ(tracker.Slowest(At(milliseconds(900)), At(milliseconds(1402))).stage, AppendStage::kSync);
}

TEST(StageTrackerTest, Times_IncludeEachStageButNotIdleTime) {
  StageTracker tracker;
  tracker.Enter(AppendStage::kWrite, At(seconds(10)));
  tracker.Enter(AppendStage::kSync, At(milliseconds(10002)));
  tracker.Enter(AppendStage::kQueue, At(milliseconds(10042)));
  tracker.Enter(AppendStage::kWrite, At(seconds(3000)));
  EXPECT_EQ(tracker.Times(AppendStage::kWrite).count(), 1u);
  EXPECT_EQ(tracker.Times(AppendStage::kWrite).max(), 2000);
  EXPECT_EQ(tracker.Times(AppendStage::kSync).max(), 40'000);
  EXPECT_EQ(tracker.Times(AppendStage::kQueue).count(), 0u);
}

TEST(StageTrackerTest, EveryStageHasAName) {
  for (const AppendStage stage : {AppendStage::kQueue, AppendStage::kWrite, AppendStage::kSync,
                                  AppendStage::kDisk, AppendStage::kDispatch}) {
    EXPECT_FALSE(NameOf(stage).empty());
  }
}

TEST(LogOffsetsTest, PushBack_KeepsOrderOfOffsets) {
  LogOffsets offsets;
  EXPECT_TRUE(offsets.empty());
  for (int64_t i = 0; i < 3; ++i) {
    offsets.push_back({i * 10});
    EXPECT_EQ(offsets.size(), static_cast<size_t>(i + 1));
    EXPECT_EQ(offsets.back().value, i * 10);
  }
  int64_t sum = 0;
  for (const LogOffset offset : offsets) sum += offset.value;
  EXPECT_EQ(sum, 30);
  EXPECT_EQ(offsets.front().value, 0);
  EXPECT_EQ(offsets[1].value, 10);
}

class AppendQueueTest : public StoreTest {
 protected:
  void OpenSync() {
    options.flush_mode = FlushMode::kSync;
    Open();
    Append({});  // Creates the files.
    WaitForDispatch();
  }
  static bool Completed(const Pending& pending) { return pending->has_value(); }
};

// After a sync, the simulated log executor stays busy for the duration of the sync.
TEST_F(AppendQueueTest, MaxQueueAgeExceeded_RejectsNewAppendsAndStoresQueuedAppends) {
  OpenSync();
  disk().SlowSyncs(milliseconds(2200));
  EXPECT_TRUE(Await(Send({.body = "a"})).ok());
  const Pending accepted = Send({.body = "b"});
  RunFor(milliseconds(2100));
  EXPECT_FALSE(Completed(accepted));
  const Pending rejected = Send({.body = "c"});
  ASSERT_TRUE(Completed(rejected));
  const Status status = (*rejected)->status();
  EXPECT_EQ(status.code(), StatusCode::kBusy);
  EXPECT_TRUE(status.retriable());
  for (const char* part : {"[TIMEOUT_CLEAN_QUEUE]broker busy, start flow control for a while, ",
                           "period in queue: 2100ms, size of queue: 1", "slow stage: ", "limits: 1999ms"}) {
    EXPECT_NE(status.text().find(part), std::string_view::npos) << status.ToString();
  }
  disk().SlowSyncs({});
  EXPECT_TRUE(Await(accepted).ok());
  EXPECT_EQ(store().stats().append_rejected, 1);
  ExpectQueue("T", 0, {"body", "a", "b"});
}

TEST_F(AppendQueueTest, ShortStall_RejectsOnlyWhenQueueIsNearlyFull) {
  options.append_queue_bytes_max = 120'000;
  options.segment_bytes = 1 << 20;  // Avoid waiting for a new segment.
  OpenSync();
  disk().SlowSyncs(seconds(1));
  EXPECT_TRUE(Await(Send({.body = "a"})).ok());
  std::vector<Pending> sent = {Send({.body = "b"})};
  RunFor(milliseconds(500));
  for (int i = 0; i < 11; ++i) {
    sent.push_back(Send({.body = std::string(10'000, 'x')}));
    if (i < 10) {
      EXPECT_FALSE(Completed(sent.back())) << i;
    }
  }
  ASSERT_TRUE(Completed(sent.back())) << "at 84% full, the age limit is 484 ms";
  EXPECT_TRUE((*sent.back())->status().text().starts_with("[TIMEOUT_CLEAN_QUEUE]"));
  disk().SlowSyncs({});
  for (size_t i = 0; i < 11; ++i) EXPECT_TRUE(Await(sent[i]).ok());
}

TEST_F(AppendQueueTest, LogStalled_ExpiredAppendsFail) {
  OpenSync();
  disk().SlowSyncs(seconds(30));
  EXPECT_TRUE(Await(Send({.body = "a"})).ok());
  const Pending waiting = Send({.body = "b"});
  RunFor(options.append_queue_age_max * (AppendQueue::kExpiryAgeFactor + 1));
  EXPECT_FALSE(Completed(waiting));
  EXPECT_TRUE(Completed(Send({.body = "c"})));
  RunFor(milliseconds(1));
  ASSERT_TRUE(Completed(waiting));
  EXPECT_EQ((*waiting)->status().code(), StatusCode::kBusy);
  disk().SlowSyncs({});
  RunFor(seconds(31));
  EXPECT_TRUE(Await(Send({.body = "d"})).ok());
  ExpectQueue("T", 0, {"body", "a", "d"});
}

TEST_F(AppendQueueTest, OverByteLimit_RejectsAndReportsSizes) {
  options.append_queue_bytes_max = 10'000;
  OpenSync();
  disk().SlowSyncs(milliseconds(100));
  EXPECT_TRUE(Await(Send({.body = "a"})).ok());
  std::vector<Pending> sent;
  for (int i = 0; i < 4; ++i) sent.push_back(Send({.body = std::string(3000, 'x')}));
  EXPECT_FALSE(Completed(sent[2]));
  ASSERT_TRUE(Completed(sent[3]));
  const Status status = (*sent[3])->status();
  EXPECT_EQ(status.code(), StatusCode::kBusy);
  for (const char* part : {"[OVERLOAD]system busy", "size of queue: 3", "10000 bytes"}) {
    EXPECT_NE(status.text().find(part), std::string_view::npos) << status.ToString();
  }
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(Await(sent[static_cast<size_t>(i)]).ok());
  EXPECT_EQ(store().stats().append_queue_bytes, 0);
  EXPECT_TRUE(Await(Send({.body = std::string(12'000, 'x')})).ok()) << "an empty queue accepts any size";
}

TEST_F(AppendQueueTest, DispatchLag_PausesAndResumesAppends) {
  options.dispatch_behind_bytes_max = 0;
  Open();
  std::vector<Pending> sent;
  for (int i = 0; i < 200; ++i) {
    sent.push_back(Send({.body = StrCat("m", i)}));
    if (i % 7 == 0) RunFor(std::chrono::microseconds(1));
  }
  for (const Pending& pending : sent) EXPECT_TRUE(Await(pending).ok());
  ExpectQueue("T", 0, NumberedBodies(200));
}

TEST_F(AppendQueueTest, NextSegment_IsPreallocated) {
  Open();
  for (int i = 0; i < 100; ++i) {
    Append({.body = std::string(1000, 'x')});
    RunFor(milliseconds(1));
  }
  const auto stats = store().stats();
  EXPECT_GT(stats.segment_count, 5);
  EXPECT_EQ(stats.segment_waits, 0);
}

TEST_F(AppendQueueTest, SyncFlush_Append_WaitsOnlyForTheSyncOfTheLog) {
  OpenSync();
  RunFor(milliseconds(100));
  const uint64_t before = disk().counters().syncs;
  EXPECT_TRUE(Await(Send({})).ok());
  EXPECT_EQ(disk().counters().syncs - before, 1u);
}

TEST_F(AppendQueueTest, SyncFlush_OneSyncCoversAllQueuedAppends) {
  OpenSync();
  disk().SlowSyncs(milliseconds(50));
  const int64_t before = store().stats().flush_count;
  const Pending first = Send({.body = "first"});
  RunFor(milliseconds(1));
  std::vector<Pending> sent;
  for (int i = 0; i < 40; ++i) sent.push_back(Send({.body = StrCat("m", i)}));
  EXPECT_TRUE(Await(first).ok());
  for (const Pending& pending : sent) EXPECT_TRUE(Await(pending).ok());
  EXPECT_EQ(store().stats().flush_count - before, 2);
}

TEST_F(StoreTest, DiskFull_TheWriteThatFindsOutReportsTheUsageToo) {
  const auto plan = std::make_shared<FaultyFiles::Plan>();
  FaultyHarness harness(plan);
  harness.Open();
  harness.RunFor(Millis(100));
  plan->fault = {.at = plan->calls + 1, .error = Fault::Error::kSpace};
  const Status rejected = harness.Await(harness.Send({})).status();
  ASSERT_TRUE(plan->first_failure.starts_with("write /store/commitlog/")) << plan->first_failure;
  EXPECT_EQ(rejected.persisted(), Persisted::kNo);
  for (const char* part : {"disk is full", "% full", "bytes are free"})
    EXPECT_NE(rejected.text().find(part), std::string_view::npos) << rejected.ToString();
}

}  // namespace
}  // namespace orbitmq::store
