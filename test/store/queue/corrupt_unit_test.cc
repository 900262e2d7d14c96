// SPDX-License-Identifier: Apache-2.0
// Consume queues have no checksums. If a sector of one is corrupt, a consumer may have to wait, but must not
// pass an intact message. The same holds for a flipped bit in a unit whose record is read.
#include <algorithm>
#include <functional>

#include "common/filter/message_filter.h"
#include "store/api/replicated_log.h"
#include "store/log/segment_file.h"
#include "store/queue/light_queues.h"
#include "store/queue/queue_unit.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

enum class QueueKind : uint8_t { kOrdinary, kBatch, kLight };

class CorruptUnitTest : public StoreHarness, public testing::TestWithParam<QueueKind> {
 protected:
  static constexpr int kRecords = 12;
  static constexpr int kRecordsPerSegment = 7;
  // With a power of two, a flipped bit can turn the position of one record into that of another.
  static constexpr int64_t kRecordBytes = 256;
  using Check = std::function<void(StoreHarness& copy)>;

  void SetUp() override {
    options.segment_bytes = 4096;
    options.batch_queue_file_units = options.queue_file_units;
    options.has_light_queues = [] { return true; };
    Open();
    for (int i = 0; i < kRecords; ++i) {
      if (i % kRecordsPerSegment == 0) AppendPadded({.topic = "other"});
      records_.push_back(AppendPadded(Message(i)));
      AppendPadded({.topic = "other"});
      RunFor(Millis(10));
    }
    ASSERT_TRUE(Close().ok());
  }
  TestMessage Message(int number) const {
    TestMessage message{.tags = number % 4 == 3 ? "B" : number % 4 == 1 ? "C" : "unwanted"};
    if (GetParam() == QueueKind::kLight) message.extra_properties = "INNER_MULTI_DISPATCH\1%LMQ%q\2";
    if (batched()) message.extra_properties = "INNER_NUM\0013\2";
    if (batched()) message.sys_flag = sys_flag::kInnerBatch;
    return message;
  }
  AppendReceipt AppendPadded(TestMessage message) {
    RecordDraft draft{.bytes = {}, .record_count = 0, .crc = options.record_crc};
    AddToDraft(message, draft);
    constexpr size_t kLightQueueOffsetBytes = 27;  // Of the properties that the store adds.
    constexpr size_t kBatchOffsetBytes = 13;
    const bool light = draft.offsets_in_properties && !batched();
    const size_t added = !draft.offsets_in_properties ? 0
                         : light                      ? kLightQueueOffsetBytes
                                                      : kBatchOffsetBytes;
    message.body.append(kRecordBytes - draft.bytes.size() - added, 'x');
    return Append(message);
  }
  bool batched() const { return GetParam() == QueueKind::kBatch; }
  QueueKey queue() const { return {GetParam() == QueueKind::kLight ? "%LMQ%q" : "T", 0}; }
  int UnitBytes() const { return batched() ? kBatchUnitBytes : kUnitBytes; }
  std::string QueueFile() const {
    return StrCat("/store/", batched() ? "batch" : "", "consumequeue/", queue().topic, "/0/",
                  OffsetFileName(0));
  }
  QueueOffset OffsetOf(int record) const { return {batched() ? 3 * record : record}; }
  LogOffset PositionOf(int record) const { return records_[record].log_offsets[0]; }

  enum class Faults : uint8_t { kBits, kSectors, kBoth };
  // Calls `check` with a closed copy of the store for each corruption that affects one of `units`.
  void ForEachCorruption(std::initializer_list<int> units, const Check& check,
                         Faults faults = Faults::kBoth) {
    const int unit_bytes = UnitBytes();
    const std::string path = QueueFile();
    const auto run = [&](const std::string& what, const Check& corrupt) {
      if (HasFailure()) return;
      SCOPED_TRACE(what);
      StoreHarness copy;
      copy.options = options;
      copy.RunFor(scheduler().now() - MonoTime{});
      copy.disk().CloneFrom(disk());
      copy.StartProcess();
      corrupt(copy);
      check(copy);
    };
    for (const int unit : units) {
      for (int byte = 0; byte < unit_bytes; ++byte) {
        const int at = unit * unit_bytes + byte;
        const std::string where = StrCat("unit ", unit, ", byte ", byte, ", ");
        for (int bit = 0; bit < 8 && faults != Faults::kSectors; ++bit)
          run(StrCat(where, "bit ", bit), [&](StoreHarness& copy) { copy.disk().FlipBit(path, at, bit); });
        if (faults == Faults::kBits || byte % 4 != 0 || unit < 2) continue;
        for (const char fill : {'\0', '\x55', '\xFF'}) {
          const std::string sector(2 * unit_bytes, fill);
          run(StrCat(where, "end of a sector of ", int{fill}),
              [&](StoreHarness& copy) { copy.Overwrite(path, at - sector.size(), sector); });
        }
      }
    }
  }

  // Consumes from record `first` on, and steps over each offset at which the store reports a failure.
  void ExpectNoneSkipped(StoreHarness& copy, int first, int end = kRecords, std::string_view tag = "*") {
    const FilterRef filter = *NewFilter("T", tag, "TAG");
    for (QueueOffset at = OffsetOf(first); at < OffsetOf(end);) {
      const QueueSlice slice = copy.store().Read(queue(), at, {}, filter.get());
      ASSERT_TRUE(slice.next_begin > at || !slice.failure.ok()) << "the queue ends at " << at.value;
      for (int i = first; i < end; ++i) {
        if (OffsetOf(i + 1) <= at || OffsetOf(i) >= slice.next_begin || slice.next_begin <= at) continue;
        const bool delivered = std::ranges::any_of(slice.records, [&](const Bytes& record) {
          return ReadRecordHead(record.view())->log_offset == PositionOf(i);
        });
        ASSERT_TRUE(delivered || (filter != nullptr && Message(i).tags != tag)) << "skipped record " << i;
      }
      at = std::max(slice.next_begin, at + 1);
    }
  }
  // A store may refuse to start instead.
  static bool Opens(StoreHarness& copy) {
    const Status opened = copy.TryOpen();
    if (!opened.ok()) {
      EXPECT_PRED_FORMAT2(testing::IsSubstring, "mqstore repair", opened.ToString());
    }
    return opened.ok();
  }
  void DeleteFirstSegment(StoreHarness& harness) {
    harness.options.retention_bytes = 1;
    harness.options.clean_interval = std::chrono::seconds(1);
    if (!Opens(harness)) return;
    harness.RunFor(std::chrono::seconds(3));
    ASSERT_EQ(harness.store().watermarks().min.value, options.segment_bytes);
  }

  std::vector<AppendReceipt> records_;
};

INSTANTIATE_TEST_SUITE_P(Queues, CorruptUnitTest,
                         testing::Values(QueueKind::kOrdinary, QueueKind::kBatch, QueueKind::kLight));

TEST_P(CorruptUnitTest, Read_SkipsNothing) {
  ForEachCorruption({0, 7, 9, 11}, [this](StoreHarness& copy) {
    if (!Opens(copy)) return;
    EXPECT_EQ(copy.store().Range(queue())->max, OffsetOf(kRecords));
    ExpectNoneSkipped(copy, 0);
  });
}

TEST_P(CorruptUnitTest, UnreadableUnit_IsRebuiltFromTheLog) {
  const auto check = [this](StoreHarness& copy) {
    if (!Opens(copy)) return;
    for (int i = 0; i < kRecords; ++i) {
      const auto read = [&] { return copy.store().Read(queue(), OffsetOf(i), {.messages_max = 1}, nullptr); };
      if (!read().failure.ok()) copy.RunFor(std::chrono::seconds(2));
      const QueueSlice slice = read();
      ASSERT_EQ(slice.record_count, 1) << "record " << i << ": " << slice.failure.ToString();
      EXPECT_EQ(ReadRecordHead(slice.records[0].view())->log_offset, PositionOf(i));
    }
    EXPECT_TRUE(copy.store().readable().ok());
  };
  ForEachCorruption({0, 11}, check, Faults::kBits);
  ForEachCorruption({2, 7, 11}, check, Faults::kSectors);
}

TEST_P(CorruptUnitTest, Read_WithATagFilter_SkipsNothingAtABadSector) {
  const auto check = [this](StoreHarness& copy) {
    if (Opens(copy)) ExpectNoneSkipped(copy, 0, kRecords, "B");
  };
  ForEachCorruption({7, 9, 11}, check, Faults::kSectors);
}

TEST_P(CorruptUnitTest, Retention_HidesOnlyDeletedMessages) {
  ForEachCorruption({6, 7, 8}, [this](StoreHarness& copy) {
    DeleteFirstSegment(copy);
    if (copy.is_open()) ExpectNoneSkipped(copy, kRecordsPerSegment);
  });
}

TEST_P(CorruptUnitTest, OldestMessage_IsNotTakenForDeleted) {
  DeleteFirstSegment(*this);
  ASSERT_TRUE(Close().ok());
  ForEachCorruption({6, 7}, [this](StoreHarness& copy) {
    if (!Opens(copy)) return;
    ExpectNoneSkipped(copy, kRecordsPerSegment);
    EXPECT_LE(copy.store().OffsetAtTime(queue(), {}, TimeBoundary::kLower), OffsetOf(kRecordsPerSegment));
  });
}

// Services release a segment by the first search, and consumers start at the result of the second.
TEST_P(CorruptUnitTest, Searches_ErrOnTheSafeSide) {
  ForEachCorruption({6}, [this](StoreHarness& copy) {
    if (!Opens(copy)) return;
    for (int i = 0; i < kRecords; ++i) {
      const auto first = copy.store().FirstOffsetFrom(queue(), PositionOf(i));
      EXPECT_TRUE(!first.ok() || *first >= OffsetOf(i)) << i;
      EXPECT_LE(copy.store().OffsetAtTime(queue(), records_[i].store_time, TimeBoundary::kLower),
                OffsetOf(i));
    }
  });
}

TEST_P(CorruptUnitTest, Truncation_DropsExactlyTheRemovedMessages) {
  options.follower = true;
  for (const int kept : {3, 7, 10}) {
    SCOPED_TRACE(kept);
    ForEachCorruption({6}, [&](StoreHarness& copy) {
      if (!Opens(copy)) return;
      const LogOffset last = PositionOf(kept) - kRecordBytes;
      Status truncated(StatusCode::kTimeout, "not done");
      copy.store().replication().Truncate(PositionOf(kept), last,
                                          [&](const auto& done) { truncated = done.status(); });
      copy.RunFor(Millis(500));
      if (batched() && truncated.text().find("mqstore repair") != std::string::npos) return;
      ASSERT_TRUE(truncated.ok()) << truncated.ToString();
      EXPECT_EQ(copy.store().Range(queue())->max, OffsetOf(kept));
      ExpectNoneSkipped(copy, 0, kept);
    });
  }
}

// As on the first start with a store of Apache's broker.
TEST_P(CorruptUnitTest, RecoveryWithoutACheckpoint_FindsTheEnd) {
  const auto check = [this](StoreHarness& copy) {
    copy.RemoveTree("/store/orbitmq");
    if (Opens(copy)) ExpectNoneSkipped(copy, 0);
  };
  ForEachCorruption({6}, check);
}

TEST_P(CorruptUnitTest, ExpiredQueue_KeepsItsEnd) {
  options.retention_bytes = 1;
  options.remove_expired_light_queues = false;
  Open();
  AppendMany(100, {.topic = "other"});
  RunFor(std::chrono::minutes(1));
  ASSERT_EQ(store().Range(queue())->min, OffsetOf(kRecords));
  ASSERT_TRUE(Close().ok());
  const auto check = [this](StoreHarness& copy) {
    ASSERT_TRUE(Opens(copy));
    EXPECT_EQ(copy.store().Range(queue())->max, OffsetOf(kRecords));
  };
  ForEachCorruption({kRecords - 1}, check, Faults::kBits);
}

TEST_F(StoreTest, TagFilter_NewAndSimilarTag_IsRejectedWithoutReadingTheRecord) {
  Open();
  Append({.topic = "other"});
  const LogOffset unread = Append({.tags = "TagC"}).log_offsets[0];
  Append({.tags = "TagB"});
  WaitForDispatch();
  Overwrite("/store/commitlog/" + OffsetFileName(0), unread.value, "garbage");
  EXPECT_EQ(store().Read({"T", 0}, {0}, {}, NewFilter("T", "TagB", "TAG")->get()).record_count, 1);
}

TEST(FirstOffsetInTest, OffsetsThatAProducerCanSet_DoNotCount) {
  MessageView record;
  record.topic = "T";
  record.properties = "INNER_MULTI_DISPATCH\1V,%LMQ%q\2INNER_MULTI_QUEUE_OFFSET\0014,5\2";
  EXPECT_EQ(FirstOffsetIn(record, "%LMQ%q", 0), QueueOffset{5});
  EXPECT_FALSE(FirstOffsetIn(record, "V", 0));
  record.topic = "%RETRY%G";
  EXPECT_FALSE(FirstOffsetIn(record, "%LMQ%q", 0));
}

TEST_F(StoreTest, ReadUnits_ZeroedUnit_IsRebuilt) {
  Open();
  AppendMany(2, {});
  Reopen();
  Overwrite("/store/consumequeue/T/0/" + OffsetFileName(0), 0, std::string(kUnitBytes, '\0'));
  EXPECT_TRUE(store().ReadUnits({"T", 0}, {0}, 2).empty());
  RunFor(std::chrono::seconds(2));
  EXPECT_EQ(store().ReadUnits({"T", 0}, {0}, 2).size(), 2u);
}

}  // namespace
}  // namespace orbitmq::store
