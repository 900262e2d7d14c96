// SPDX-License-Identifier: Apache-2.0
// How the store reads its archive.
#include <string>
#include <vector>

#include "test/store/archive/archive_harness.h"

namespace orbitmq::store {
namespace {

class ArchiveReadsTest : public ArchiveTest {
 protected:
  // Archives messages of 16 KiB, which the queues of T receive in turn.
  void ArchiveLargeMessages(int count_per_queue, QueueId queues = 1) {
    options.segment_bytes = 4 << 20;
    Start();
    for (int i = 0; i < count_per_queue * queues; ++i) Add(1, {"T", i % queues}, 16 << 10);
    Seal();
    AwaitLocalDeletion();
    bucket_.history.clear();
  }
  void SetRoundTrip(Millis time) { bucket_.behavior.latency_min = bucket_.behavior.latency_max = time / 2; }
  Blocked TryRead(const QueueKey& queue, int64_t at = 0) {
    return store().Read(queue, {at}, {}, nullptr).blocked;
  }
  Result<QueueOffset> Seek(WallTime time, TimeBoundary boundary = TimeBoundary::kLower) {
    return Call<QueueOffset>([&](auto done) {
      archive().OffsetAtTime({"T", 0}, time, boundary, std::move(done));
    });
  }
  static bool AnyTopic(std::string_view) { return true; }
  StatusCode FindRecord(LogOffset at) {
    return Call<Bytes>([&](auto done) {
             archive().FindRecord({at, "user", AnyTopic}, std::move(done));
           })
        .status()
        .code();
  }
};

TEST_F(ArchiveReadsTest, Replay_FromAnyOffset_ContinuesIntoTheLocalLog) {
  ArchiveSegments(3, {"T", "U"});
  ArchiveSegments(4, {"U"});
  ArchiveSegments(2, {});
  ArchiveSegments(3);
  Add(5);
  ASSERT_EQ(archive().TiersOf({"T", 0}).local_min.value, 60);
  for (const int from : {0, 9, 10, 29, 30, 45, 59, 60}) {
    Start();
    EXPECT_EQ(store().Range({"T", 0})->min.value, 0);
    EXPECT_EQ(Replay({"T", 0}, {from}), StrCat(from, "-64"));
  }
  EXPECT_EQ(Replay({"U", 0}), "0-69");
}

TEST_F(ArchiveReadsTest, Replay_RecordsLargerThanTheCache_Completes) {
  options.segment_bytes = 4 << 20;
  cache_bytes_ = 1 << 20;
  Start();
  Add(3, {"T", 0}, 1 << 20);
  ArchiveSegments(1);
  EXPECT_EQ(Replay(), "0-12");
}

TEST_F(ArchiveReadsTest, Read_SegmentDeletedButQueueNotTrimmed_SkipsNothing) {
  Start();
  AddSegments(1);
  Add(5);
  ASSERT_TRUE(scheduler_.RunUntil(scheduler_.now() + minutes(1), [&] { return FirstLocalSegment() == 1; }));
  env_->Stall("store-disk", minutes(1));
  EXPECT_EQ(Replay(), "0-14");
  EXPECT_EQ(Seek(WallTime{}).value().value, 0);
  EXPECT_EQ(archive().TiersOf({"T", 0}).local_min.value, 0) << "the test has missed the race";
}

TEST_F(ArchiveReadsTest, Seek_BothBoundaries_GiveTheSameOffsetsAsBeforeTheUpload) {
  Start();
  SetFault(BucketFault::kFail);
  const WallTime begin = Now() - Millis(2);
  for (int i = 0; i < 60; ++i) {
    Add(1, {i / 10 == 2 ? "U" : "T", 0});
    if (i % 6 == 3) Seal();
    if (i % 3 == 1) RunFor(Millis(3));
  }
  WaitForDispatch();
  std::map<std::pair<WallTime, TimeBoundary>, QueueOffset> expected;
  for (WallTime time = begin; time < Now() + Millis(3); time += Millis(1)) {
    for (const TimeBoundary boundary : {TimeBoundary::kLower, TimeBoundary::kUpper})
      expected[{time, boundary}] = store().OffsetAtTime({"T", 0}, time, boundary);
  }
  SetFault(BucketFault::kNone);
  for (const int64_t local_min : {48, 50}) {
    AwaitLocalDeletion();
    ASSERT_EQ(archive().TiersOf({"T", 0}).local_min.value, local_min);
    for (const auto& [query, offset] : expected) {
      ASSERT_EQ(Seek(query.first, query.second).value().value, offset.value)
          << local_min << " " << (query.first - begin).count() << " " << static_cast<int>(query.second);
    }
    Seal();
  }
}

TEST_F(ArchiveReadsTest, Read_AmongManySegments_BisectsTheManifests) {
  ArchiveSegments(64);
  bucket_.history.clear();
  EXPECT_EQ(Read({"T", 0}, {431}, {.messages_max = 1}).offsets.at(0).value, 431);
  EXPECT_LE(Requests(BucketOperation::kGet), 10);
}

TEST_F(ArchiveReadsTest, Download_SlowerThanItsRequests_IsNotRestarted) {
  ArchiveSegments(1);
  SetRoundTrip(seconds(10));
  bucket_.history.clear();
  int timeouts = 0;
  while (TryRead({"T", 0}) == Blocked::kDownloading && timeouts < 20) {
    const MonoTime start = scheduler_.now();
    timeouts += !Call<Done>([&](auto done) { archive().WhenFetched({"T", 0}, {0}, std::move(done)); }).ok();
    EXPECT_LE(scheduler_.now() - start, seconds(3));
  }
  EXPECT_GT(timeouts, 5);
  EXPECT_EQ(Replay(), "0-9");
  EXPECT_EQ(Requests(BucketOperation::kGet), 2);
}

TEST_F(ArchiveReadsTest, Replay_DistantBucket_NeedsFewRoundTrips) {
  ArchiveLargeMessages(1024);  // More than 64 blocks.
  SetRoundTrip(seconds(1));
  const MonoTime start = scheduler_.now();
  EXPECT_EQ(Replay(), "0-1023");
  EXPECT_LT(scheduler_.now() - start, seconds(16));
}

TEST_F(ArchiveReadsTest, Reads_OfSeveralQueues_DownloadInParallelAndAhead) {
  ArchiveLargeMessages(20, 8);
  SetRoundTrip(seconds(1));
  for (QueueId id = 0; id < 8; ++id) EXPECT_EQ(TryRead({"T", id}), Blocked::kDownloading);
  for (const int64_t at : {0, 19}) {
    RunFor(Millis(2100));
    for (QueueId id = 0; id < 8; ++id) EXPECT_EQ(TryRead({"T", id}, at), Blocked::kNo) << at;
  }
}

TEST_F(ArchiveReadsTest, Read_OneMessage_DownloadsOneBlockIntoMemory) {
  ArchiveLargeMessages(200);
  RunFor(seconds(20));
  const uint64_t disk_bytes = disk().UsedBytes();
  const auto read_back = Report().downloaded_bytes;
  EXPECT_GT(read_back, 0);
  EXPECT_EQ(Read({"T", 0}, {100}, {.messages_max = 1}).record_count, 1);
  RunFor(seconds(5));
  EXPECT_LE(Report().downloaded_bytes - read_back, kArchiveBlockBytes);
  EXPECT_EQ(disk().UsedBytes(), disk_bytes);
}

TEST_F(ArchiveReadsTest, Replay_OneQueueAmongMany_DownloadsLessThanTwiceItsBytes) {
  ArchiveLargeMessages(6, 100);
  EXPECT_EQ(Replay({"T", 37}), "0-5");
  RunFor(seconds(5));
  constexpr int64_t kOwnBytes = 6 * (16 << 10);
  EXPECT_GT(Report().downloaded_bytes, kOwnBytes);
  EXPECT_LT(Report().downloaded_bytes, 2 * kOwnBytes);
}

TEST_F(ArchiveReadsTest, Cache_OfBlocksAndManifests_StaysWithinItsLimit) {
  cache_bytes_ = 16 << 10;
  ArchiveSegments(64, {"T", "U"});
  EXPECT_EQ(Replay(), "0-639");
  EXPECT_GT(Report().cache_bytes, cache_bytes_ / 2);
  EXPECT_LE(Report().cache_bytes, cache_bytes_);
}

TEST_F(ArchiveReadsTest, Reads_OfOneTopicHang_AreLimitedAndSpareOtherTopics) {
  options.segment_bytes = 1 << 20;
  Start();
  Add(3000);
  ArchiveSegments(1, {"U"});
  bucket_.behavior.fault_of = [key = KeyOf(0, "0")](const sim::BucketRequest& request) {
    return request.key == key ? BucketFault::kHang : BucketFault::kNone;
  };
  int rejected = 0;
  for (int at = 0; at < 3000; ++at) rejected += TryRead({"T", 0}, at) == Blocked::kArchiveFailed;
  EXPECT_GT(rejected, 900);
  const MonoTime start = scheduler_.now();
  EXPECT_EQ(Replay({"U", 0}), "0-9");
  EXPECT_LT(scheduler_.now() - start, seconds(1));
  bucket_.behavior.fault_of = {};
  RunFor(seconds(65));
  EXPECT_EQ(Replay(), "0-2999");
}

TEST_F(ArchiveReadsTest, Read_Cached_ObeysTheLimits) {
  ArchiveLargeMessages(100);
  ASSERT_EQ(Replay(), "0-99");
  EXPECT_EQ(Read({"T", 0}, {0}, {.messages_max = 3}).record_count, 3);
  EXPECT_EQ(Read({"T", 0}, {0}, {.messages_max = 1000, .bytes_max_hot = 40'000}).record_count, 2);
  EXPECT_EQ(Read({"T", 0}, {0}, {.bytes_max_hot = 1}).record_count, 1);
}

TEST_F(ArchiveReadsTest, FailedDownload_NeverMeansAbsent) {
  ArchiveSegments(2);
  const LogOffset record = Add(1);
  const WallTime time = Now();
  ArchiveSegments(2);
  for (const BucketFault fault : {BucketFault::kFail, BucketFault::kHang}) {
    SetFault(fault);
    EXPECT_EQ(Replay(), "stuck");
    EXPECT_EQ(Seek(time).status().code(), StatusCode::kUnavailable);
    EXPECT_EQ(FindRecord(record), StatusCode::kUnavailable);
    EXPECT_FALSE(Verify().ok());
    EXPECT_NE(Report().read.current, "");
    RunFor(seconds(2));
  }
  SetFault(BucketFault::kNone);
  EXPECT_EQ(Replay(), "0-40");
  EXPECT_EQ(FindRecord(record), StatusCode::kOk);
  EXPECT_EQ(FindRecord(record + 1), StatusCode::kNotFound);
}

TEST_F(ArchiveReadsTest, FindRecord_AnotherRequestersSearchesHang_IsServed) {
  Start();
  const LogOffset hanging = Add(1);
  const LogOffset record = Add(1, {"U", 0});
  ArchiveSegments(1, {});
  bucket_.behavior.fault_of = [key = KeyOf(0, "0")](const sim::BucketRequest& request) {
    return request.key == key ? BucketFault::kHang : BucketFault::kNone;
  };
  for (int i = 0; i < 100; ++i) archive().FindRecord({hanging, "other", AnyTopic}, [](const auto&) {});
  const MonoTime start = scheduler_.now();
  EXPECT_EQ(FindRecord(record), StatusCode::kOk);
  EXPECT_LT(scheduler_.now() - start, seconds(1));
}

TEST_F(ArchiveReadsTest, FindRecord_TopicPurged_IgnoresTheCache) {
  Start();
  const LogOffset record = Add(1);
  ArchiveSegments(1);
  ASSERT_EQ(FindRecord(record), StatusCode::kOk);
  ASSERT_TRUE(Purge("T").ok());
  EXPECT_EQ(FindRecord(record), StatusCode::kNotFound);
}

TEST_F(ArchiveReadsTest, CorruptManifestOrObject_AffectsOnlyItsOwnMessages) {
  ArchiveSegments(7, {"T", "U"});
  Add(1);
  const auto intact = bucket_.objects;
  for (int segment = 0; segment < 7; ++segment) {
    for (int kind = 0; kind < 6; ++kind) {
      const bool manifest = kind < 3;
      const std::string key = KeyOf(segment, manifest ? "manifest" : "0");
      SCOPED_TRACE(StrCat(key, " ", kind));
      if (kind % 3 == 0) bucket_.objects.erase(key);
      if (kind % 3 == 1) bucket_.objects[key][20] ^= 1;
      if (kind % 3 == 2) bucket_.objects[key].clear();
      Start();
      const int next = 10 * segment + 10;
      EXPECT_EQ(Replay({"T", 0}, {next}), StrCat(next, "-70"));
      EXPECT_EQ(Replay(), segment == 0 ? "stuck" : StrCat("0-", next - 11, " stuck"));
      EXPECT_PRED_FORMAT2(testing::IsSubstring, key, Report().read.current);
      EXPECT_EQ(Replay({"U", 0}) == "0-69", !manifest);
      bucket_.objects = intact;
      RunFor(seconds(2));
      ASSERT_EQ(Replay(), "0-70");
    }
  }
}

TEST_F(ArchiveReadsTest, MissingManifest_QueueWithoutMessagesInThatSegment_IsReadable) {
  for (const char* topic : {"T", "U", "U", "U", "T"}) ArchiveSegments(1, {topic});
  for (const int segment : {2, 1, 3}) {
    bucket_.objects.erase(KeyOf(segment, "manifest"));
    Start();
    EXPECT_EQ(Replay(), "0-19") << segment;
  }
}

TEST_F(ArchiveReadsTest, Stop_DownloadsPending_RunsAllCompletions) {
  ArchiveSegments(3);
  SetFault(BucketFault::kHang);
  AddSegments(1);
  RunFor(seconds(2));
  const auto failed = std::make_shared<int>(0);
  const auto count = [failed](const auto& result) { *failed += !result.ok(); };
  for (int at = 0; at < 30; ++at) {
    ASSERT_EQ(TryRead({"T", 0}, at), Blocked::kDownloading);
    archive().WhenFetched({"T", 0}, {at}, count);
    archive().FindRecord({{at}, "user", AnyTopic}, count);
  }
  archive().Verify({}, VerifyDepth::kContent, count);
  RunFor(Millis(100));
  ASSERT_EQ(*failed, 0);
  archive().Stop();
  EXPECT_EQ(*failed, 61);
  EXPECT_EQ(TryRead({"T", 0}), Blocked::kArchiveFailed);
  EXPECT_TRUE(Close().ok());
}

TEST_F(ArchiveReadsTest, Verify_NamesEachCorruptObject) {
  ArchiveSegments(4, {"T", "U"});
  EXPECT_EQ(Verify().value().objects, 12);
  EXPECT_EQ(Verify().value().problems.size() + Verify().value().orphans.size(), 0u);
  const std::string keys[] = {KeyOf(0, "manifest"), KeyOf(1, "0"), KeyOf(2, "1"), KeyOf(3, "1")};
  bucket_.objects.erase(keys[0]);
  bucket_.objects.erase(keys[1]);
  bucket_.objects[keys[2]].pop_back();
  bucket_.objects[keys[3]][20] ^= 1;
  for (const VerifyDepth depth : {VerifyDepth::kPresence, VerifyDepth::kContent}) {
    const auto problems = Verify(depth).value().problems;
    ASSERT_EQ(problems.size(), depth == VerifyDepth::kContent ? 4u : 3u);
    for (size_t i = 0; i < problems.size(); ++i)
      EXPECT_PRED_FORMAT2(testing::IsSubstring, keys[i], problems[i]);
  }
}

}  // namespace
}  // namespace orbitmq::store
