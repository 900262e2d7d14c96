// SPDX-License-Identifier: Apache-2.0
// Corruption on the master's disk must not reach the archive, because the replicas then delete their copies.
#include <filesystem>
#include <string>
#include <tuple>
#include <utility>

#include "store/api/store_files.h"
#include "test/golden/golden.h"
#include "test/store/archive/archive_harness.h"

namespace orbitmq::store {
namespace {

constexpr char kStaleRecordCrc[] = "__CRC32#\0010123456789\2";  // As in a copy by Apache's broker.

class CorruptMasterTest : public ArchiveTest {
 protected:
  // Inverts the bits of `mask` in a file, until ExpectUploadsToStop.
  void Corrupt(std::string path, size_t position, std::string mask) {
    corruption_ = {std::move(path), position, std::move(mask)};
    Invert();
  }
  void CorruptRecord(LogOffset at, std::string_view part) {
    const int64_t in_file = at.value % options.segment_bytes;
    const std::string path = "/store/commitlog/" + OffsetFileName(at.value - in_file);
    Corrupt(path, ReadFile(path).find(part, in_file), "\1");
  }
  void CorruptUnit(int64_t number, std::string_view how) {
    const int64_t in_file = number % options.queue_file_units;
    const std::string path = "/store/consumequeue/T/0/" + OffsetFileName((number - in_file) * kUnitBytes);
    const std::string unit = ReadFile(path).substr(in_file * kUnitBytes, kUnitBytes);
    const std::string log_offset = unit.substr(0, sizeof(int64_t));
    Corrupt(path, in_file * kUnitBytes, how == "too high" ? "\1" : how == "too low" ? log_offset : unit);
  }
  // Restarts the store, which must keep `segment`. Then undoes the corruption, and returns the error.
  std::string ExpectUploadsToStop(int64_t segment) {
    SetFault(BucketFault::kNone);
    Start();
    RunFor(minutes(1));
    EXPECT_EQ(FirstLocalSegment(), segment);
    if (FirstLocalSegment() <= segment) Invert();
    return Report().upload.current;
  }
  // Rebuilds the queues, as mqstore repair does, and waits for the uploads.
  void Repair() {
    Crash(Loss::kProcess);
    StartProcess();
    RemoveTree("/store/consumequeue");
    Start();
    AwaitLocalDeletion();
  }
  void DeleteWithoutTombstone(const std::string& topic) {
    ASSERT_TRUE(Call<Done>([&](auto done) { store().DeleteTopic(topic, std::move(done)); }).ok());
    for (const std::string& path : disk().Files()) {
      if (!path.starts_with(PathOf(options.root, StoreFile::kDeletedTopics))) continue;
      ASSERT_TRUE(files().Remove(path).ok());
    }
  }
  void AwaitCheckpoint() { RunFor(2 * options.checkpoint_interval); }

 private:
  void Invert() {
    const auto& [path, position, mask] = corruption_;
    for (size_t bit = 0; bit < 8 * mask.size(); ++bit) {
      if ((mask[bit / 8] >> bit % 8 & 1) != 0) disk().FlipBit(path, position + bit / 8, bit % 8);
    }
  }

  std::tuple<std::string, size_t, std::string> corruption_;
};

// The parameters are the corrupt part, and whether the record is older than the archive.
class CorruptMasterRecordTest : public CorruptMasterTest,
                                public testing::WithParamInterface<std::tuple<std::string, bool>> {};

TEST_P(CorruptMasterRecordTest, Upload_StopsAndNamesIt) {
  const auto& [part, predates_archive] = GetParam();
  SetFault(BucketFault::kFail);
  options.retention_bytes = 0;
  StartWith(predates_archive ? nullptr : &bucket_);
  const LogOffset at = Append({.topic = "topic", .body = "0 body", .tags = "tag"}).log_offsets.front();
  Seal();
  AwaitCheckpoint();
  CorruptRecord(at, part);
  options.retention_bytes = 1;
  EXPECT_PRED_FORMAT2(testing::IsSubstring, StrCat("log offset ", at.value), ExpectUploadsToStop(0));
  Repair();
  EXPECT_EQ(Replay({"topic", 0}), "0-0");
}

INSTANTIATE_TEST_SUITE_P(Parts, CorruptMasterRecordTest,
                         testing::Combine(testing::Values("body", "topic", "tag"), testing::Bool()));

// The parameters are a unit of the third segment, which has 20 to 29, and what happens to its log offset.
class CorruptMasterUnitTest : public CorruptMasterTest,
                              public testing::WithParamInterface<std::tuple<int, std::string>> {};

TEST_P(CorruptMasterUnitTest, Upload_OmitsNoMessage) {
  ArchiveSegments(1);
  options.retention_bytes = 0;  // The queue is trimmed only after the corruption.
  Start();
  AddSegments(1);
  RunFor(minutes(1));
  SetFault(BucketFault::kFail);
  AddSegments(2);
  AwaitCheckpoint();
  CorruptUnit(std::get<0>(GetParam()), std::get<1>(GetParam()));
  options.retention_bytes = 1;
  Start();
  RunFor(seconds(10));
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "queue 0 of T", ExpectUploadsToStop(2));
  Repair();
  EXPECT_EQ(Replay(), "0-39");
}

INSTANTIATE_TEST_SUITE_P(Units, CorruptMasterUnitTest,
                         testing::Combine(testing::Values(20, 21, 25, 29),
                                          testing::Values("too high", "too low", "zeroed")));

TEST_F(CorruptMasterTest, Upload_FlagThatMakesARecordLookUnqueued_StopsIt) {
  SetFault(BucketFault::kFail);
  Start();
  const LogOffset at = Add(1);
  Seal();
  AwaitCheckpoint();
  constexpr int64_t kLastSysFlagByte = 39;
  Corrupt("/store/commitlog/" + OffsetFileName(0), at.value + kLastSysFlagByte, "\4");
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "record CRC", ExpectUploadsToStop(0));
}

TEST_F(CorruptMasterTest, Upload_QueueFilesLost_OmitsNoMessage) {
  SetFault(BucketFault::kFail);
  Start();
  AddSegments(1);
  for (int i = 0; i < 2; ++i) {
    Append({.topic = "U", .keys = "indexed"});
    AwaitCheckpoint();
    Seal();
  }
  AwaitCheckpoint();
  RemoveTree("/store/consumequeue/T");
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "queue 0 of T", ExpectUploadsToStop(0));
  is_master_ = false;
  RunFor(seconds(2));
  EXPECT_EQ(Report().upload.current, "") << "a slave must not advise another switch";
  is_master_ = true;
  Repair();
  EXPECT_EQ(Replay(), "0-9");
}

TEST_F(ArchiveTest, Upload_MessagesHiddenUnderAShorterTime_DoNotStopIt) {
  Start();
  SetReserveTime("T", hours(1));
  Add(5);
  Pass(hours(2));
  SetReserveTime("T", hours(100));
  ArchiveSegments(1);
  EXPECT_EQ(Replay(), "5-14");
}

TEST_F(ArchiveTest, Upload_QueueFileHiddenUnderARemovedTime_DoesNotStopIt) {
  SetFault(BucketFault::kFail);
  Start();
  AddSegments(1, {"U"});
  SetReserveTime("T", hours(1));
  Add(30);
  Pass(hours(2));
  Add(1);
  SetFault(BucketFault::kNone);
  AwaitLocalDeletion();
  times_.clear();
  Start();
  ArchiveSegments(1, {});
  EXPECT_EQ(Replay(), "30-30");
}

// A replica has no tombstones from the time when its group was a single broker.
TEST_F(CorruptMasterTest, Upload_TopicRecreatedWithoutATombstone_DoesNotStopIt) {
  Start();
  Add(10);
  DeleteWithoutTombstone("T");
  Add(5);
  AwaitCheckpoint();
  Start();
  ArchiveSegments(1, {});
  EXPECT_EQ(Replay(), "10-14");
}

TEST_F(CorruptMasterTest, Upload_TopicsThatApacheDeleted_DoNotStopIt) {
  options.retention_bytes = 0;
  StartWith(nullptr);
  AddSegments(1, {"T", "U"});
  DeleteWithoutTombstone("T");
  DeleteWithoutTombstone("U");
  Add(5);
  AwaitCheckpoint();
  options.retention_bytes = 1;
  Start();
  ArchiveSegments(1, {});
  EXPECT_EQ(Replay(), "10-14");
}

TEST_F(ArchiveTest, Upload_StoreOfApachesBroker_PassesTheChecks) {
  StartProcess();
  const std::filesystem::path root = ORBITMQ_GOLDEN_DIR;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(root / "store")) {
    if (!entry.is_regular_file()) continue;
    const std::string name = std::filesystem::relative(entry.path(), root).string();
    ASSERT_TRUE(files().CreateDirectories(DirectoryOf("/" + name)).ok());
    Overwrite("/" + name, 0, golden::LoadGolden(name));
  }
  ArchiveSegments(1, {});
  EXPECT_GT(Read({"GoldenStore", 0}, {0}).record_count, 0);
}

TEST_F(ArchiveTest, Upload_RecordsOfABrokerWithoutRecordCrcs_DoNotStopIt) {
  Start();
  Add(1);
  options.record_crc = RecordCrc::kNone;
  Start();
  Append({.body = "1"});
  Append({.body = "2", .extra_properties = kStaleRecordCrc});
  Append({.body = "3", .extra_properties = "__CRC32#\1\2name\1text\2"});
  options.record_crc = RecordCrc::kWhole;
  Start();
  ArchiveSegments(1, {});
  EXPECT_EQ(Replay(), "0-3");
}

TEST_F(ArchiveTest, StaleRecordCrc_BetweenAValidOneAndNone_IsReadAndUploaded) {
  Start();
  Add(1);
  options.record_crc = RecordCrc::kNone;
  Start();
  Append({.body = "1", .extra_properties = kStaleRecordCrc});
  Append({.body = "2"});
  options.record_crc = RecordCrc::kWhole;
  ASSERT_TRUE(files().Remove(PathOf(options.root, StoreFile::kRecordCrcRanges)).ok());  // As on a replica.
  Start();
  EXPECT_EQ(Replay(), "0-2");
  ArchiveSegments(1, {});
  EXPECT_EQ(Replay(), "0-2");
}

TEST_F(CorruptMasterTest, Upload_RecordCrcsOff_AcceptsAWrongOne) {
  SetFault(BucketFault::kFail);
  Start();
  const LogOffset at = Add(1);
  Seal();
  AwaitCheckpoint();
  CorruptRecord(at, "tag");
  options.record_crc = RecordCrc::kNone;
  SetFault(BucketFault::kNone);
  Start();
  AwaitLocalDeletion();
  EXPECT_EQ(Replay(), "0-0");
}

TEST_F(ArchiveTest, Upload_PropertiesTooLongForARecordCrc_DoNotStopIt) {
  options.segment_bytes = 64 << 10;
  Start();
  const std::string padding(kPropertiesBytesMax - 30, 'x');
  Append({.body = "0", .extra_properties = "p\1" + padding + "\2__CRC32#\1\2name\1text\2"});
  ArchiveSegments(1, {});
  EXPECT_EQ(Replay(), "0-0");
}

TEST_F(CorruptMasterTest, Read_RecordIsArchived_UsesTheArchive) {
  options.retention_bytes = 0;
  Start();
  const LogOffset fifth = Add(5);
  AddSegments(2);
  RunFor(minutes(1));
  ASSERT_EQ(FirstLocalSegment(), 0);
  CorruptRecord(fifth, "\xDA\xA3");
  SetFault(BucketFault::kFail);
  EXPECT_EQ(Replay(), "0-3 stuck");
  SetFault(BucketFault::kNone);
  RunFor(minutes(1));
  EXPECT_EQ(Replay(), "0-24");
  // The hole that a repair leaves.
  std::string filler;
  EncodeUnit({.log_offset = {}, .record_bytes = kFillerRecordBytes}, filler);
  Overwrite("/store/consumequeue/T/0/" + OffsetFileName(0), 4 * kUnitBytes, filler);
  EXPECT_EQ(Replay(), "0-24");
}

}  // namespace
}  // namespace orbitmq::store
