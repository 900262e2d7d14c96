// SPDX-License-Identifier: Apache-2.0
// Reads of old data: page cache hints, and records that are copied instead of referenced.
#include <algorithm>
#include <fstream>

#include "store/queue/queue_unit.h"
#include "store/read/cold_reads.h"
#include "test/store/posix_harness.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kMiB = int64_t{1} << 20;
constexpr int64_t kStep = int64_t{64} << 10;

class ColdReadsTest : public testing::Test {
 protected:
  ColdReads::Hints Read(size_t reader, int64_t begin, int64_t count = kStep) {
    return reads_.Next(reader, {{begin}, {begin + count}}, now_);
  }
  ColdReads reads_;
  MonoTime now_{std::chrono::seconds(1)};
};

TEST_F(ColdReadsTest, FirstRead_NoReadAhead) { EXPECT_TRUE(Read(1, 0).will_need.empty()); }

TEST_F(ColdReadsTest, SequentialReader_PrefetchesEachRangeOnce) {
  (void)Read(1, 0);
  LogOffset prefetched_to{2 * kStep};
  for (int64_t i = 1; i < 200; ++i) {
    const auto hint = Read(1, i * kStep).will_need;
    if (hint.empty()) continue;
    EXPECT_EQ(hint.begin, prefetched_to);
    EXPECT_EQ(hint.end.value, (i + 1) * kStep + ColdReads::kReadAheadBytes);
    prefetched_to = hint.end;
  }
  EXPECT_GT(prefetched_to.value, 199 * kStep);
}

TEST_F(ColdReadsTest, NonSequentialReads_NoReadAhead) {
  (void)Read(1, 0);
  EXPECT_TRUE(Read(1, 500 * kMiB).will_need.empty());
  EXPECT_TRUE(Read(1, 100 * kMiB).will_need.empty());
  EXPECT_FALSE(Read(1, 100 * kMiB + kStep).will_need.empty());
}

TEST_F(ColdReadsTest, AdjacentReaders_ShareReadAhead) {
  (void)Read(1, 0);
  (void)Read(2, 0);
  EXPECT_FALSE(Read(1, kStep).will_need.empty());
  EXPECT_TRUE(Read(2, kStep).will_need.empty());
}

TEST_F(ColdReadsTest, RangeBehindAllReaders_IsEvicted) {
  std::vector<ColdReads::Range> dropped;
  for (int64_t at = 10 * kMiB; at < 60 * kMiB; at += kStep) {
    const auto hint = Read(1, at).dont_need;
    if (!hint.empty()) dropped.push_back(hint);
    if (!hint.empty()) {
      EXPECT_LE(hint.end + ColdReads::kKeptBehindBytes, LogOffset{at + kStep});
    }
  }
  ASSERT_GE(dropped.size(), 5u);
  EXPECT_EQ(dropped.front().begin.value, 10 * kMiB);
  for (size_t i = 1; i < dropped.size(); ++i) EXPECT_EQ(dropped[i].begin, dropped[i - 1].end);
}

TEST_F(ColdReadsTest, SlowReader_PreventsEvictionUntilIdle) {
  (void)Read(1, 0);
  (void)Read(2, 0);
  for (int64_t at = kStep; at < 100 * kMiB; at += kStep) EXPECT_TRUE(Read(2, at).dont_need.empty());
  now_ += ColdReads::kReaderIdleTimeout + std::chrono::seconds(1);
  const auto hint = Read(2, 100 * kMiB).dont_need;
  EXPECT_EQ(hint.begin.value, 0);
  EXPECT_GT(hint.end.value, 80 * kMiB);
}

class CopiedReadTest : public StoreTest {
 protected:
  void SetUp() override {
    options.reference_bytes = 0;  // Copy every record.
    Open();
  }
};

TEST_F(CopiedReadTest, InterleavedQueues_ReturnCorrectRecords) {
  std::vector<std::vector<std::string>> bodies(3);
  for (int i = 0; i < 150; ++i) {
    const auto queue = static_cast<QueueId>(i * i % 3);
    const std::string body = std::string(static_cast<size_t>(1 + i * 37 % 900), 'x') + std::to_string(i);
    Append({.queue_id = queue, .body = body});
    bodies[static_cast<size_t>(queue)].push_back(body);
  }
  for (QueueId queue = 0; queue < 3; ++queue) ExpectQueue("T", queue, bodies[static_cast<size_t>(queue)]);
}

TEST_F(CopiedReadTest, InterleavedRecords_AreCopiedOnlyIfEvicted) {
  for (int i = 0; i < 64; ++i) Append({.queue_id = i % 4});
  WaitForDispatch();
  const auto read = [this] { return store().Read({"T", 1}, {0}, {}, nullptr).records.at(9); };
  EXPECT_FALSE(store().ReadInMemory({"T", 1}, {0}, {}, nullptr).has_value());
  const Bytes reference = read();
  EXPECT_EQ(read().data(), reference.data());
  disk().EvictPages();
  const Bytes copy = read();
  EXPECT_NE(copy.data(), reference.data());
  EXPECT_EQ(copy.view(), reference.view());
}

TEST_F(CopiedReadTest, AdjacentRecords_ShareOneCopy) {
  AppendMany(10, {});
  WaitForDispatch();
  const QueueSlice slice = store().Read({"T", 0}, {0}, {}, nullptr);
  ASSERT_EQ(slice.record_count, 10);
  for (const Bytes& record : slice.records) EXPECT_EQ(record.owner(), slice.records[0].owner());
}

TEST_F(CopiedReadTest, CorruptRecord_StopsTheReaderAtItsMessage) {
  AppendMany(4, {});
  const int64_t begin = Append({.body = "bad", .tags = "tag"}).log_offsets[0].value;
  const int64_t end = Append({}).log_offsets[0].value;
  WaitForDispatch();
  const std::string path = "/store/commitlog/00000000000000000000";
  const auto next_after = [this](int64_t from) {
    return store().Read({"T", 0}, {from}, {}, nullptr).next_begin.value;
  };
  const int64_t crc_begin = end - static_cast<int64_t>(kRecordCrcBytes);
  for (int64_t bit = 8 * begin; bit < 8 * crc_begin; ++bit) {
    disk().FlipBit(path, bit / 8, static_cast<int>(bit % 8));
    ASSERT_EQ(next_after(0), 4) << bit / 8 - begin;
    ASSERT_EQ(next_after(4), 4);
    ASSERT_EQ(next_after(5), 6);
    disk().FlipBit(path, bit / 8, static_cast<int>(bit % 8));
  }
  EXPECT_EQ(next_after(0), 6);
  // A bad sector takes the end of the properties, the record CRC and the head of the next record.
  for (const char garbage : {'\0', '\xFF'}) {
    Overwrite(path, crc_begin - 3, std::string(100, garbage));
    EXPECT_EQ(next_after(0), 4);
  }
}

TEST_F(CopiedReadTest, StaleRecordCrcs_BesideValidOnes_DoNotStopTheReader) {
  const TestMessage copy{.extra_properties = "__CRC32#\0010123456789\2"};
  Append({});
  options.record_crc = RecordCrc::kNone;
  Reopen();
  for (const TestMessage& message : {copy, copy, TestMessage(), copy}) Append(message);
  options.record_crc = RecordCrc::kWhole;
  Reopen();
  Append({});
  WaitForDispatch();
  EXPECT_EQ(store().Read({"T", 0}, {0}, {}, nullptr).record_count, 6);
}

TEST_F(CopiedReadTest, StaleRecordCrc_FirstInItsSegment_IsJudgedByThePreviousSegment) {
  const std::string body(static_cast<size_t>(options.segment_bytes * 2 / 3), 'x');
  options.record_crc = RecordCrc::kNone;
  Reopen();
  Append({.body = body});
  Append({.body = body, .extra_properties = "__CRC32#\0010123456789\2"});
  options.record_crc = RecordCrc::kWhole;
  Reopen();
  Append({});
  WaitForDispatch();
  ASSERT_EQ(store().ReadUnits({"T", 0}, {1}, 1).front().log_offset.value, options.segment_bytes);
  EXPECT_EQ(store().Read({"T", 0}, {1}, {}, nullptr).record_count, 2);
}

// The record is intact, so a repair or another replica can still deliver it.
TEST_F(CopiedReadTest, CorruptUnit_StopsTheReaderAtItsMessage) {
  for (int i = 0; i < 20; ++i) Append({.topic = "deleted", .body = std::string(1000, 'x')});
  AppendMany(10, {});
  options.retention_bytes = 1;
  Reopen();
  RunFor(std::chrono::minutes(1));
  ASSERT_GT(store().watermarks().min.value, 0);
  const std::string path = "/store/consumequeue/T/0/00000000000000000000";
  const auto stops = [&] {
    return store().Read({"T", 0}, {0}, {}, nullptr).next_begin.value == 4 &&
           store().Read({"T", 0}, {4}, {}, nullptr).next_begin.value == 4;
  };
  constexpr int kPositionAndSizeBits = 96;
  for (int bit = 0; bit < kPositionAndSizeBits; ++bit) {
    disk().FlipBit(path, 4 * kUnitBytes + bit / 8, bit % 8);
    EXPECT_TRUE(stops()) << bit;
    disk().FlipBit(path, 4 * kUnitBytes + bit / 8, bit % 8);
  }
  Overwrite(path, 4 * kUnitBytes, std::string(kUnitBytes, '\0'));
  EXPECT_TRUE(stops());
  EXPECT_EQ(store().ReadUnits({"T", 0}, {0}, 10).size(), 4u);
  EXPECT_TRUE(Logged("consumers will retry", "mqstore repair"));
  ASSERT_TRUE(files().Open(path, OpenMode::kReadWrite).value()->Truncate(4 * kUnitBytes).ok());
  EXPECT_TRUE(stops());
}

// The hints from ColdReads reach the files: read-ahead in front of the reader, and eviction far behind it.
TEST_F(CopiedReadTest, BacklogRead_IssuesPageCacheHints) {
  ASSERT_TRUE(Close().ok());
  options.root = "/backlog";
  options.segment_bytes = kMiB;
  Open();
  for (int i = 0; i < 480; ++i) Append({.body = std::string(60'000, 'x')});
  WaitForDispatch();
  for (QueueOffset at{0}; at.value < 480;) {
    const QueueSlice slice = store().Read({"T", 0}, at, {}, nullptr);
    ASSERT_GT(slice.record_count, 0);
    at = slice.next_begin;
  }
  int64_t fetched_to = 0;
  int64_t dropped = 0;
  for (const auto& hint : disk().hints()) {
    const int64_t begin =
        std::stoll(hint.path.substr(hint.path.rfind('/') + 1)) + static_cast<int64_t>(hint.offset);
    const auto count = static_cast<int64_t>(hint.count);
    if (hint.access == Access::kWillNeed) fetched_to = std::max(fetched_to, begin + count);
    if (hint.access == Access::kDontNeed) {
      dropped += count;
      EXPECT_LE(begin + count + ColdReads::kKeptBehindBytes, fetched_to);
    }
  }
  EXPECT_GT(fetched_to, 27 * kMiB);
  EXPECT_GE(dropped, 8 * kMiB);
}

TEST_F(CopiedReadTest, AfterARestart_OldRecordsAreCopied) {
  options.reference_bytes = int64_t{256} << 20;
  AppendMany(5, {});
  Reopen();
  AppendMany(5, {}, "n");
  WaitForDispatch();
  const auto place = [this](int64_t from) {
    const QueueSlice slice = store().Read({"T", 0}, {from}, {}, nullptr);
    EXPECT_EQ(slice.record_count, 10 - from);
    return slice.records.empty() ? Bytes() : slice.records[0];
  };
  const Bytes copy = place(0);
  EXPECT_NE(copy.data(), place(0).data());
  const Bytes reference = place(5);
  EXPECT_EQ(reference.data(), place(5).data());
}

class InMemoryTest : public StoreTest {
 protected:
  std::optional<QueueSlice> ReadFromMemory(int64_t from) {
    return store().ReadInMemory({"T", 0}, {from}, {}, nullptr);
  }
};

TEST_F(InMemoryTest, ReadInMemory_ReturnsOnlyRecentRecords) {
  options.reference_bytes = 20'000;
  Open();
  for (int i = 0; i < 40; ++i) Append({.body = std::string(1000, 'x')});
  WaitForDispatch();
  EXPECT_FALSE(ReadFromMemory(0).has_value());
  EXPECT_FALSE(ReadFromMemory(20).has_value());
  const auto near = ReadFromMemory(30);
  ASSERT_TRUE(near.has_value());
  EXPECT_EQ(near->status, ReadStatus::kFound);
  EXPECT_EQ(near->record_count, 10);
  EXPECT_EQ(ReadFromMemory(40)->status, ReadStatus::kOffsetOverflowOne);
  EXPECT_EQ(ReadFromMemory(41)->status, ReadStatus::kOffsetOverflowBadly);
  EXPECT_EQ(store().ReadInMemory({"T", 9}, {0}, {}, nullptr)->status, ReadStatus::kNoMatchedLogicQueue);
}

// In a quiet queue of a busy broker, a lag of one message can be gigabytes of log.
TEST_F(InMemoryTest, QuietQueue_LastMessageIsNotInMemory) {
  options.reference_bytes = 20'000;
  Open();
  Append({.body = "quiet"});
  EXPECT_TRUE(ReadFromMemory(0).has_value());
  for (int i = 0; i < 40; ++i) Append({.topic = "busy", .body = std::string(1000, 'x')});
  WaitForDispatch();
  EXPECT_FALSE(ReadFromMemory(0).has_value());
}

TEST_F(InMemoryTest, OldBacklog_MissesWithoutReadingTheQueueFile) {
  options.reference_bytes = 20'000;
  Open();
  for (const char* topic : {"T", "busy"}) {
    for (int i = 0; i < 500; ++i) Append({.topic = topic, .body = std::string(200, 'x')});
    WaitForDispatch();
    disk().FailReads(true);  // A failed read of the file would return a slice.
    EXPECT_FALSE(ReadFromMemory(0).has_value()) << topic;
    disk().FailReads(false);
    EXPECT_TRUE(store().ReadInMemory({topic, 0}, {460}, {}, nullptr).has_value()) << topic;
  }
}

TEST_F(InMemoryTest, RecordsFromBeforeRestart_MissWithoutDiskRead) {
  Open();
  AppendMany(5, {});
  Reopen();
  AppendMany(2, {}, "n");
  WaitForDispatch();
  disk().SlowReads(std::chrono::seconds(1));
  const MonoTime before = env().clock().Monotonic();
  for (int64_t from = 0; from < 5; ++from) EXPECT_FALSE(ReadFromMemory(from).has_value()) << from;
  EXPECT_EQ(env().clock().Monotonic(), before);
  disk().SlowReads({});
  ASSERT_TRUE(ReadFromMemory(5).has_value());
  EXPECT_EQ(ReadFromMemory(5)->record_count, 2);
  ASSERT_TRUE(DeleteTopic("T").ok());
  AppendMany(3, {}, "o");
  WaitForDispatch();
  ASSERT_TRUE(ReadFromMemory(0).has_value()) << "this process wrote all of the topic";
  EXPECT_EQ(ReadFromMemory(0)->record_count, 3);
}

TEST_F(InMemoryTest, EvictedRecords_MissAndAreCopiedByRead) {
  options.segment_bytes = kMiB;
  Open();
  for (int i = 0; i < 400; ++i) Append({.body = std::string(60'000, 'x')});
  WaitForDispatch();
  ASSERT_TRUE(ReadFromMemory(0).has_value());
  EXPECT_EQ(ReadFromMemory(0)->records[0].data(), ReadFromMemory(0)->records[0].data()) << "by reference";
  disk().EvictPages();
  EXPECT_FALSE(ReadFromMemory(0).has_value());
  EXPECT_TRUE(ReadFromMemory(390).has_value()) << "written a moment ago";
  const QueueSlice one = store().Read({"T", 0}, {0}, {}, nullptr);
  const QueueSlice other = store().Read({"T", 0}, {0}, {}, nullptr);
  ASSERT_GT(one.record_count, 0);
  EXPECT_NE(one.records[0].data(), other.records[0].data());
}

size_t MappedSegments(const std::string& root) {
  std::ifstream maps("/proc/self/maps");
  size_t count = 0;
  for (std::string line; std::getline(maps, line);) {
    if (line.find(root + "/commitlog/") != std::string::npos) ++count;
  }
  return count;
}

TEST(MappingsTest, OnlyFilesNearTheEndStayMapped_ReadersKeepTheirBytes) {
  PosixHarness harness(1);
  harness.options.reference_bytes = 3 * harness.options.segment_bytes;
  harness.Open();
  harness.AppendMany(1, {}, "first");
  harness.WaitForDispatch();
  const QueueSlice slice = harness.store().Read({"T", 0}, {0}, {}, nullptr);
  ASSERT_EQ(slice.record_count, 1);
  for (int i = 0; i < 400; ++i) harness.Append({.body = std::string(1000, 'x')});
  harness.WaitForDispatch();
  harness.RunFor(std::chrono::seconds(1));
  EXPECT_GT(harness.store().stats().segment_count, 20);
  EXPECT_LE(MappedSegments(harness.options.root), 3u + 3u);
  EXPECT_EQ(DecodeMessage(slice.records[0].view(), BodyCheck::kVerifyCrc)->body, "first0");
}

}  // namespace
}  // namespace orbitmq::store
