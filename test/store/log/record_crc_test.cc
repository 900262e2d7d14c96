// SPDX-License-Identifier: Apache-2.0
#include <optional>

#include "store/api/record_integrity.h"
#include "store/log/crc_ranges.h"
#include "store/log/tail_backup.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

using std::chrono::seconds;

constexpr char kSegment[] = "/store/commitlog/00000000000000000000";
constexpr char kRangesFile[] = "/store/orbitmq/record_crc";
constexpr char kAbort[] = "/store/abort";

CrcRanges Opened(int64_t begin, uint64_t token) {
  CrcRanges ranges;
  ranges.Open({begin}, token);
  return ranges;
}

TEST(CrcRanges, OpenCloseClip_TrackCoveredRanges) {
  CrcRanges ranges = Opened(100, 7);
  EXPECT_FALSE(ranges.Covers({99}));
  EXPECT_TRUE(ranges.Covers({100}));
  EXPECT_TRUE(ranges.Covers({int64_t{1} << 50}));
  ranges.Close({200}, {150});
  EXPECT_FALSE(ranges.Covers({200}));
  ranges.Open({200}, 8);  // Adjacent ranges merge.
  EXPECT_EQ(ranges.ranges().size(), 1u);
  ranges.Clip({0}, {300}, {250});
  EXPECT_EQ(ranges.ranges(), (std::vector<CrcRanges::Range>{{{100}, {300}, {250}}}));
  ranges.Open({400}, 9);
  EXPECT_EQ(ranges.ranges().size(), 2u);
  EXPECT_FALSE(ranges.Covers({350}));
  ranges.Close({400}, {250});  // Nothing was written.
  EXPECT_EQ(ranges.ranges().size(), 1u);
  ranges.Clip({300}, {400}, {0});  // Retention deleted the entire range.
  EXPECT_TRUE(ranges.empty());
}

TEST(CrcRanges, EncodeDecode_EveryFlippedByteIsFound) {
  CrcRanges ranges = Opened(100, 7);
  ranges.Clip({0}, {300}, {250});
  ranges.Open({400}, 9);
  const std::string bytes = ranges.Encode();
  EXPECT_EQ(*CrcRanges::Decode(bytes), ranges);
  for (size_t at = 0; at < bytes.size(); ++at) {
    std::string bad = bytes;
    bad[at] = static_cast<char>(bad[at] ^ 1);
    EXPECT_FALSE(CrcRanges::Decode(bad).ok()) << at;
    EXPECT_FALSE(CrcRanges::Decode(std::string_view(bytes).substr(0, at)).ok()) << at;
  }
  std::string newer = bytes;
  newer[7] = 2;
  EXPECT_EQ(CrcRanges::Decode(newer).status().code(), StatusCode::kNotSupported);
}

TEST(IsCorruptTest, SuspectRecord_DependsOnItsNeighbours) {
  using enum RecordIntegrity;
  const std::optional<RecordIntegrity> neighbours[] = {kIntact, kBodyIntact, kSuspect, kCorrupt,
                                                       std::nullopt};
  // A row for each previous record, and a column for each next one. "x" is corrupt.
  const std::string_view table[] = {"x..xx", ".....", ".....", "x....", "x...."};
  for (size_t row = 0; row < std::size(table); ++row) {
    for (size_t column = 0; column < std::size(table); ++column) {
      SCOPED_TRACE(StrCat("row ", row, ", column ", column));
      EXPECT_EQ(IsCorrupt(neighbours[row], kSuspect, neighbours[column]), table[row][column] == 'x');
      EXPECT_TRUE(IsCorrupt(neighbours[row], kCorrupt, neighbours[column]));
      EXPECT_FALSE(IsCorrupt(neighbours[row], kBodyIntact, neighbours[column]));
      EXPECT_FALSE(IsCorrupt(neighbours[row], kIntact, neighbours[column]));
    }
  }
}

class RecordCrcTest : public StoreTest {
 protected:
  void Replace(const std::string& path, std::string_view content) {
    (void)files().Remove(path);
    Overwrite(path, 0, content);
  }
  // Appends a record as Apache's broker would, without OrbitMQ's record CRC. With `stale_crc`, the record
  // carries the CRC of another message, as a retried message does.
  LogOffset AppendAsApache(LogOffset at, QueueOffset queue_offset, const std::string& body, bool stale_crc) {
    RecordDraft draft{.bytes = {}, .record_count = 0, .crc = RecordCrc::kNone};
    TestMessage message{.body = body};
    if (stale_crc)
      message.extra_properties =
          "__CRC32#\x01"
          "1234567890\x02";
    AddToDraft(message, draft);
    PatchRecord(draft.bytes.data(), {queue_offset, at, FromEpochMillis(1700000000001)}, RecordCrc::kNone);
    Overwrite(kSegment, static_cast<uint64_t>(at.value), draft.bytes);
    return at + static_cast<int64_t>(draft.bytes.size());
  }
  std::vector<CrcRanges::Range> SavedRanges() { return CrcRanges::Decode(ReadFile(kRangesFile))->ranges(); }
};

TEST_F(RecordCrcTest, EveryStoredRecordEndsInItsCrc) {
  Open();
  AppendMany(20, {.tags = "A"});
  AppendMany(20, {});
  WaitForDispatch();
  for (int64_t i = 0; i < 40; ++i) {
    const auto slice = store().Read({"T", 0}, {i}, {.messages_max = 1}, nullptr);
    ASSERT_EQ(slice.status, ReadStatus::kFound);
    const auto view = DecodeMessage(slice.records[0].view(), BodyCheck::kVerifyCrc);
    EXPECT_EQ(CheckRecordCrc(slice.records[0].view(), *view), RecordCrcCheck::kMatches);
  }
  ASSERT_TRUE(Close().ok());
  StartProcess();
  ASSERT_EQ(SavedRanges().size(), 1u);
  EXPECT_EQ(SavedRanges()[0].begin.value, 0);
  EXPECT_NE(SavedRanges()[0].end, CrcRanges::kOpen);
}

TEST_F(RecordCrcTest, TornHeader_IsTruncatedOnlyWithCrcRangesFile) {
  for (const bool has_ranges_file : {true, false}) {
    options.root = has_ranges_file ? "/store" : "/store2";
    const std::string segment = options.root + "/commitlog/00000000000000000000";
    Open();
    AppendMany(3, {});
    const LogOffset end = store().watermarks().appended;
    Crash(Loss::kProcess);
    StartProcess();
    const auto last = static_cast<uint64_t>(end.value) / 3 * 2;
    Overwrite(segment, last + 40, "\x01");  // Born time, which no Apache checksum covers.
    if (!has_ranges_file) {
      ASSERT_TRUE(files().Remove(options.root + "/orbitmq/record_crc").ok());
    }
    Open();
    EXPECT_EQ(store().Range({"T", 0})->max.value, has_ranges_file ? 2 : 3);
    ASSERT_TRUE(Close().ok());
  }
}

TEST_F(RecordCrcTest, ApacheRanAfterCrash_KeepsItsRecords) {
  Open();
  AppendMany(5, {});
  RunFor(seconds(6));  // Wait for a checkpoint.
  AppendMany(5, {}, "late");
  LogOffset at = store().watermarks().appended;
  Crash(Loss::kProcess);
  StartProcess();
  Replace(kAbort, "77");
  at = AppendAsApache(at, {10}, "apache0", false);
  at = AppendAsApache(at, {11}, "apache1", true);
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 12u);
  EXPECT_EQ(store().recovery().truncated_bytes, 0);
  // OrbitMQ's earlier records are still checked, and a new range starts after Apache's.
  const auto ranges = SavedRanges();
  ASSERT_EQ(ranges.size(), 2u);
  EXPECT_EQ(ranges[0].begin.value, 0);
  EXPECT_EQ(ranges[1].begin, at);
  EXPECT_EQ(Append({.body = "next"}).queue_offset.value, 12);
  Crash(Loss::kPower);
  Open();
  EXPECT_GE(Bodies("T", 0).size(), 12u);
}

// Apache 4.9.7 leaves an existing abort file unchanged. Only the lock file shows that it ran.
TEST_F(RecordCrcTest, Apache4RanAfterKill_KeepsItsRecords) {
  Open();
  AppendMany(5, {});
  LogOffset at = store().watermarks().appended;
  Crash(Loss::kProcess);
  StartProcess();
  at = AppendAsApache(at, {5}, "apache0", false);
  at = AppendAsApache(at, {6}, "apache1", true);
  Overwrite("/store/lock", 0, "lock");
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 7u);
  EXPECT_EQ(store().recovery().truncated_bytes, 0);
  EXPECT_EQ(SavedRanges().back().begin, at);
}

TEST_F(RecordCrcTest, ApacheRanAfterCleanShutdown_KeepsItsRecords) {
  Open();
  AppendMany(5, {});
  LogOffset at = store().watermarks().appended;
  ASSERT_TRUE(Close().ok());
  StartProcess();
  const LogOffset own_end = at;
  at = AppendAsApache(at, {5}, "apache0", true);
  Replace(kAbort, "77");
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 6u);
  const auto ranges = SavedRanges();
  ASSERT_EQ(ranges.size(), 2u);
  EXPECT_EQ(ranges[0].end, own_end);
  EXPECT_EQ(ranges[1].begin, at);
}

TEST_F(RecordCrcTest, ApacheTruncatedLogInsideRange_DropsRange) {
  Open();
  AppendMany(6, {});
  const LogOffset end = store().watermarks().appended;
  ASSERT_TRUE(Close().ok());
  StartProcess();
  // Apache found the last record corrupt and overwrote it with one of the same length.
  const LogOffset last_record{end.value / 6 * 5};
  AppendAsApache(last_record, {5}, "apache" + std::string(16, 'x'), false);
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 6u);
  EXPECT_TRUE(Logged("record CRCs will not be checked in a log range"));
  ASSERT_EQ(SavedRanges().size(), 1u);
  EXPECT_EQ(SavedRanges()[0].begin, end);
}

TEST_F(RecordCrcTest, CrcDisabledAndReenabled_RecordsTwoRanges) {
  Open();
  AppendMany(3, {});
  const LogOffset first = store().watermarks().appended;
  ASSERT_TRUE(Close().ok());
  options.record_crc = RecordCrc::kNone;
  Open();
  AppendMany(3, {}, "plain");
  const LogOffset second = store().watermarks().appended;
  EXPECT_EQ(ReadFile(kAbort), StrCat(env().identity().pid, "\nboot ", env().identity().boot_id, ";"));
  Crash(Loss::kProcess);
  options.record_crc = RecordCrc::kWhole;
  Open();
  AppendMany(3, {}, "again");
  Crash(Loss::kProcess);
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 9u);
  ASSERT_EQ(SavedRanges().size(), 2u);
  EXPECT_EQ(SavedRanges()[0].end, first);
  EXPECT_EQ(SavedRanges()[1].begin, second);
}

TEST_F(RecordCrcTest, PowerLossAtStartup_OldRecordsStayReadable) {
  // record_crc is replaced before `abort`, so older records are validated correctly after any power loss.
  Open();
  AppendMany(5, {});
  ASSERT_TRUE(Close().ok());
  for (int round = 0; round < 10; ++round) {
    Open();
    Crash(Loss::kPower);
    Open();
    Append({.body = StrCat("r", round)});
    WaitForDispatch();
    EXPECT_EQ(Bodies("T", 0).size(), static_cast<size_t>(6 + round));
    ASSERT_TRUE(Close().ok());
  }
}

TEST_F(RecordCrcTest, CorruptCrcRangesFile_FallsBackAndLogs) {
  Open();
  AppendMany(3, {});
  ASSERT_TRUE(Close().ok());
  StartProcess();
  Overwrite(kRangesFile, 9, "garbage");
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 3u);
  EXPECT_TRUE(Logged("file is corrupt file=/store/orbitmq/record_crc"));
}

TEST_F(RecordCrcTest, NewerCrcRangesFileVersion_FailsToOpen) {
  Open();
  ASSERT_TRUE(Close().ok());
  StartProcess();
  Overwrite(kRangesFile, 7, "\x09");
  const Status opened = TryOpen();
  EXPECT_EQ(opened.code(), StatusCode::kNotSupported) << opened.ToString();
  EXPECT_NE(opened.text().find("record_crc"), std::string_view::npos) << opened.ToString();
  EXPECT_NE(opened.text().find("newer version (format 9"), std::string_view::npos) << opened.ToString();
}

TEST_F(RecordCrcTest, CorruptionAfterTheCheckpoint_KeepsTheRecordsThatFollow) {
  Open();
  RunFor(std::chrono::seconds(1));
  AppendMany(3, {});
  const auto record_bytes = static_cast<size_t>(store().watermarks().appended.value / 3);
  Crash(Loss::kProcess);
  for (size_t at = 0; at < record_bytes; ++at) {
    SCOPED_TRACE(at);
    disk().FlipBit(kSegment, at, 0);
    ASSERT_PRED_FORMAT2(testing::IsSubstring, "mqstore repair", TryOpen().ToString());
    Crash(Loss::kProcess);
    disk().FlipBit(kSegment, at, 0);
  }
  Open();
  EXPECT_EQ(Bodies("T", 0), NumberedBodies(3));
}

// The second record starts in the lost sector, but has only zeros there.
TEST_F(RecordCrcTest, LostSectorBeforeAValidRecord_IsTruncatedAndBackedUp) {
  constexpr size_t kSector = 512;
  Open();
  RunFor(std::chrono::seconds(1));
  RecordDraft empty{.bytes = {}, .record_count = 0, .crc = options.record_crc};
  AddToDraft({.body = ""}, empty);
  Append({.body = std::string(2 * kSector - 2 - empty.bytes.size(), 'x')});
  Append({.body = "intact"});
  Crash(Loss::kProcess);
  StartProcess();
  Overwrite(kSegment, kSector, std::string(kSector, '\0'));
  ASSERT_TRUE(TryOpen().ok());
  EXPECT_EQ(store().watermarks().appended.value, 0);
  const auto backups = ListTailBackups(files(), options.root);
  ASSERT_EQ(backups.size(), 1u);
  EXPECT_NE(ReadFile(backups[0].directory + "/commitlog/" + OffsetFileName(0)).find("intact"),
            std::string::npos);
}

}  // namespace
}  // namespace orbitmq::store
