// SPDX-License-Identifier: Apache-2.0
// corrupt_unit_test.cc covers every kind of queue and corruption. These are the unusual logs and files.
#include <chrono>
#include <string>

#include "store/api/self_repair.h"
#include "store/log/segment_file.h"
#include "store/queue/queue_unit.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

class QueueRebuildTest : public StoreTest {
 protected:
  static std::string FileWithUnit(int64_t first) {
    return "/store/consumequeue/T/0/" + OffsetFileName(first * kUnitBytes);
  }
  void ZeroUnits(int from, int count) {
    Overwrite(FileWithUnit(0), from * kUnitBytes, std::string(count * kUnitBytes, '\0'));
  }
  // Returns whether the message is still unreadable a little later.
  bool StaysUnreadable(int64_t offset) {
    const auto fails = [&] {
      return !store().Read({"T", 0}, {offset}, {.messages_max = 1}, nullptr).failure.ok();
    };
    EXPECT_TRUE(fails());
    RunFor(std::chrono::seconds(2));
    return fails();
  }
  void AppendPackedBatch(const std::string& topic, int from, int to) {
    std::vector<TestMessage> messages;
    for (std::string& body : NumberedBodies(to, "m", from))
      messages.push_back({.topic = topic, .body = std::move(body)});
    RecordDraft draft{.bytes = {}, .record_count = 0, .crc = options.record_crc};
    AddPackedToDraft(messages, draft);
    ASSERT_TRUE(Await(Send(std::move(draft), {topic, 0})).ok());
  }
  int64_t RebuildCount() {
    return store().self_repair().summaries()[static_cast<size_t>(RepairKind::kQueue)].count;
  }
};

TEST_F(QueueRebuildTest, MissingFile_IsRebuiltDurably_AndTheRepairIsRemembered) {
  Open();
  AppendMany(100, {});
  ASSERT_TRUE(Close().ok());
  StartProcess();
  ASSERT_TRUE(files().Remove(FileWithUnit(30)).ok());
  Open();
  EXPECT_FALSE(StaysUnreadable(45));
  EXPECT_TRUE(store().readable().ok());
  ASSERT_TRUE(Close().ok());
  disk().Crash(sim::SimDisk::CrashMode::kNothing);
  Open();
  ExpectQueue("T", 0, NumberedBodies(100));
  EXPECT_EQ(RebuildCount(), 1);
}

TEST_F(QueueRebuildTest, LastFileIsMissing_ItsOffsetsAreNotReused) {
  for (const char* topic : {"Packed", "Plain"}) {
    Open();
    if (topic == std::string("Plain")) {
      AppendMany(40, {.topic = topic});
    } else {
      AppendPackedBatch(topic, 0, 20);
      AppendPackedBatch(topic, 20, 40);  // The second file begins at 30.
    }
    Append({.topic = "Later", .keys = "k"});  // Without an index, recovery would scan the whole log anyway.
    ASSERT_TRUE(Close().ok());
    StartProcess();
    ASSERT_TRUE(
        files().Remove(StrCat("/store/consumequeue/", topic, "/0/", OffsetFileName(30 * kUnitBytes))).ok());
    Open();
    EXPECT_EQ(Append({.topic = topic, .body = "m40"}).queue_offset.value, 40) << topic;
    ExpectQueue(topic, 0, NumberedBodies(41));
    ASSERT_TRUE(Close().ok());
  }
}

TEST_F(QueueRebuildTest, PackedBatchWithAWrongCount_AndNoRecordCrc_IsAnError) {
  options.record_crc = RecordCrc::kNone;
  Open();
  AppendPackedBatch("T", 0, 10);
  WaitForDispatch();
  constexpr uint64_t kLastByteOfCount = 19;
  Overwrite("/store/commitlog/" + OffsetFileName(0), kLastByteOfCount, "\x0B");
  for (const bool whole : {false, true}) {
    const QueueSlice slice = store().Read({"T", 0}, {0}, {.whole_packed_batches = whole}, nullptr);
    EXPECT_EQ(slice.failure.code(), StatusCode::kCorrupt);
    EXPECT_EQ(slice.next_begin.value, 0);
  }
}

TEST_F(QueueRebuildTest, RecreatedTopic_DoesNotGetItsOldMessages) {
  Open();
  AppendMany(20, {}, "old");
  ASSERT_TRUE(DeleteTopic("T").ok());
  AppendMany(10, {});
  Reopen();
  ZeroUnits(0, 4);
  EXPECT_FALSE(StaysUnreadable(0));
  ExpectQueue("T", 0, NumberedBodies(10));
}

TEST_F(QueueRebuildTest, BatchUnitThatMisleadsTheSearch_IsRebuilt) {
  Open();
  AppendMany(100, {.extra_properties = "INNER_NUM\0013\2", .sys_flag = sys_flag::kInnerBatch});
  Reopen();
  Overwrite("/store/batchconsumequeue/T/0/" + OffsetFileName(0), 49 * kBatchUnitBytes,
            std::string(kBatchUnitBytes, '\0'));
  EXPECT_FALSE(StaysUnreadable(30));
  EXPECT_EQ(RebuildCount(), 1);
}

TEST_F(QueueRebuildTest, CorruptRecord_IsNeverSkipped) {
  options.record_crc = RecordCrc::kNone;
  Open();
  AppendMany(5, {});
  const LogOffset record = Append({}).log_offsets[0];
  AppendMany(5, {});
  Reopen();
  constexpr int kLastByteOfQueueId = 15;  // Without a record CRC, the record now belongs to another queue.
  disk().FlipBit("/store/commitlog/" + OffsetFileName(0), record.value + kLastByteOfQueueId, 0);
  EXPECT_TRUE(StaysUnreadable(5));
  EXPECT_TRUE(Logged("cannot rebuild a consume queue", "no record for offset 5"));
  EXPECT_EQ(RebuildCount(), 0);
}

}  // namespace
}  // namespace orbitmq::store
