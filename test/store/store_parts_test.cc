// SPDX-License-Identifier: Apache-2.0
// Unit tests of store components: commit waiters, consume queues and index files.
#include <algorithm>

#include "store/index/index_file.h"
#include "store/log/segment_file.h"
#include "store/queue/consume_queue.h"
#include "store/queue/queue_table.h"
#include "store/write/commit_waiters.h"
#include "store/write/write_state.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

using std::chrono::seconds;

CommitWaiters::Waiter WaiterAt(int64_t end, MonoTime deadline, std::vector<std::string>& log) {
  CommitWaiters::Waiter waiter;
  waiter.end = {end};
  waiter.deadline = deadline;
  waiter.receipt.log_offsets = {{end - 10}};
  waiter.done = [end, &log](Result<AppendReceipt> result) {
    log.push_back(StrCat(end, result.ok() ? " ok" : " failed"));
  };
  return waiter;
}

TEST(CommitWaitersTest, CompleteUpTo_CompletesOnlyCoveredWaiters) {
  CommitWaiters waiters;
  std::vector<std::string> log;
  std::vector<CommitWaiters::Waiter> three;
  for (const int64_t end : {10, 20, 30}) three.push_back(WaiterAt(end, kNever, log));
  waiters.Add(three);
  EXPECT_TRUE(three.empty());
  waiters.CompleteUpTo({19});
  EXPECT_EQ(log, (std::vector<std::string>{"10 ok"}));
  waiters.CompleteUpTo({30});
  EXPECT_EQ(log, (std::vector<std::string>{"10 ok", "20 ok", "30 ok"}));
  EXPECT_TRUE(waiters.empty());
}

TEST(CommitWaitersTest, Expire_ReportsMaybePersisted) {
  CommitWaiters waiters;
  std::optional<Status> status;
  CommitWaiters::Waiter waiter;
  waiter.end = {10};
  waiter.deadline = MonoTime(seconds(5));
  waiter.receipt.log_offsets = {{0}};
  waiter.done = [&status](Result<AppendReceipt> result) { status = result.status(); };
  std::vector<CommitWaiters::Waiter> one;
  one.push_back(std::move(waiter));
  waiters.Add(one);
  waiters.Expire(MonoTime(seconds(4)), seconds(5));
  EXPECT_FALSE(status.has_value());
  EXPECT_EQ(waiters.next_deadline(), MonoTime(seconds(5)));
  waiters.Expire(MonoTime(seconds(5)), seconds(5));
  ASSERT_TRUE(status.has_value());
  EXPECT_EQ(status->code(), StatusCode::kUnknown);
  EXPECT_EQ(status->persisted(), Persisted::kMaybe);
}

TEST(CommitWaitersTest, Position_IsReportedOnSyncTimeoutButNotOnSyncFailure) {
  CommitWaiters waiters;
  std::vector<AppendResult> results;
  const auto add = [&] {
    std::vector<CommitWaiters::Waiter> one(1);
    one[0].end = {10};
    one[0].deadline = MonoTime(seconds(5));
    one[0].receipt.log_offsets = {{7}};
    one[0].done = [&results](AppendResult result) { results.push_back(std::move(result)); };
    waiters.Add(one);
  };
  add();
  waiters.Expire(MonoTime(seconds(5)), seconds(5));
  add();
  waiters.FailAll(Status(StatusCode::kIoError, "no sync"));
  ASSERT_EQ(results.size(), 2u);
  EXPECT_FALSE(results[0].ok());
  EXPECT_FALSE(results[0].ReceiptIgnoringReplicas().ok());
  ASSERT_NE(results[0].unconfirmed(), nullptr);
  EXPECT_EQ(results[0].unconfirmed()->failure, DurabilityFailure::kNotSynced);
  EXPECT_EQ(results[0].unconfirmed()->position.log_offsets.front(), LogOffset{7});
  EXPECT_EQ(results[1].unconfirmed(), nullptr);
  EXPECT_TRUE(results[1].status().fatal());
  EXPECT_EQ(results[1].status().persisted(), Persisted::kMaybe);
}

TEST(WriteStateTest, Fail_KeepsFirstError) {
  WriteState state;
  EXPECT_TRUE(state.Check().ok());
  state.Pause(Status(StatusCode::kResourceExhausted, "full"));
  EXPECT_EQ(state.Check().code(), StatusCode::kResourceExhausted);
  state.Resume();
  EXPECT_TRUE(state.Check().ok());
  state.Fail(Status(StatusCode::kIoError, "first"));
  state.Fail(Status(StatusCode::kIoError, "second"));
  state.Resume();
  EXPECT_TRUE(state.Check().fatal());
  EXPECT_NE(state.Check().text().find("first"), std::string_view::npos);
}

class ConsumeQueueTest : public StoreTest {
 protected:
  void SetUp() override {
    StartProcess();
    cache_.emplace(files(), 4);
    commit_log_.emplace(files(), NullLogger(), options);
    shared_ = std::unique_ptr<QueueFiles>(
        new QueueFiles{*cache_, NullLogger(), RecordLocator(*commit_log_), "/cq", 10});
    queue_.emplace(*shared_, topic_, 0, next_number_++);
  }
  ConsumeQueue::PutOutcome Put(int64_t at, int64_t log_offset) {
    return queue_->Put({{log_offset}, 100, 7}, {at}).outcome;
  }
  void Fill(int64_t count) {
    for (int64_t i = 0; i < count; ++i) ASSERT_EQ(Put(i, i * 100), ConsumeQueue::PutOutcome::kStored);
  }
  void WriteOut() {
    UnsyncedFiles unsynced;
    ASSERT_TRUE(queue_->WriteOut(unsynced).ok());
  }
  std::string ReadFile(const std::string& path) {
    auto content = ReadWholeFile(files(), path, 1 << 20);
    return content.ok() ? *content : content.status().ToString();
  }
  static std::string UnitBytes(int64_t number) {
    std::string bytes;
    EncodeUnit({{number * 100}, 100, 7}, bytes);
    return bytes;
  }
  std::optional<FileCache> cache_;
  std::optional<CommitLog> commit_log_;
  std::unique_ptr<QueueFiles> shared_;
  std::shared_ptr<const std::string> topic_ = std::make_shared<const std::string>("T");
  uint32_t next_number_ = 0;
  std::optional<ConsumeQueue> queue_;
};

TEST_F(ConsumeQueueTest, Put_Repeated_IsIgnored) {
  Fill(3);
  EXPECT_EQ(Put(1, 100), ConsumeQueue::PutOutcome::kDuplicate);
  EXPECT_EQ(queue_->range().max.value, 3);
}

TEST_F(ConsumeQueueTest, Put_NewRecordWithOldOffset_IsRejected) {
  Fill(3);
  EXPECT_EQ(Put(2, 900), ConsumeQueue::PutOutcome::kRejected);
  EXPECT_EQ(Put(-1, 900), ConsumeQueue::PutOutcome::kRejected);
  EXPECT_EQ(Put(int64_t{1} << 60, 900), ConsumeQueue::PutOutcome::kRejected);
  EXPECT_EQ(Put(3, 900), ConsumeQueue::PutOutcome::kStored);
}

TEST_F(ConsumeQueueTest, Put_BatchThatTheQueueEndsIn_AddsTheRest) {
  Fill(3);
  const int64_t codes[] = {11, 12, 13, 14};
  EXPECT_EQ(queue_->Put({{{900}, 400, 0}, {1}, 4}, codes).outcome, ConsumeQueue::PutOutcome::kStored);
  const auto units = queue_->Read({3}, 100);
  ASSERT_EQ(units.size(), 2u);
  EXPECT_EQ(units[0].tags_code, 13);
  EXPECT_EQ(units[1].log_offset.value, 900);
}

TEST_F(ConsumeQueueTest, Put_GapInTheMiddle_IsFilledAndKeepsPositions) {
  Fill(3);
  EXPECT_EQ(Put(25, 900), ConsumeQueue::PutOutcome::kStored);
  WriteOut();
  const auto units = queue_->Read({0}, 100);
  ASSERT_EQ(units.size(), 26u);
  EXPECT_TRUE(IsFiller(units[3]));
  EXPECT_TRUE(IsFiller(units[24]));
  EXPECT_EQ(units[25].log_offset.value, 900);
}

TEST_F(ConsumeQueueTest, Put_OffsetZeroAgain_RestartsTheQueue) {
  Fill(25);
  WriteOut();
  EXPECT_EQ(Put(0, 9000), ConsumeQueue::PutOutcome::kTopicRecreated);
  EXPECT_EQ(queue_->range().max.value, 1);
  WriteOut();
  EXPECT_EQ(queue_->Read({0}, 10).size(), 1u);
  EXPECT_EQ(files().List("/cq/T/0")->size(), 1u);
}

TEST_F(ConsumeQueueTest, Read_AcrossFilesAndTail) {
  Fill(23);
  WriteOut();
  for (int64_t i = 23; i < 40; ++i) ASSERT_EQ(Put(i, i * 100), ConsumeQueue::PutOutcome::kStored);
  const auto units = queue_->Read({5}, 30);
  ASSERT_EQ(units.size(), 30u);
  for (size_t i = 0; i < units.size(); ++i)
    EXPECT_EQ(units[i].log_offset.value, static_cast<int64_t>(i + 5) * 100);
}

TEST_F(ConsumeQueueTest, AdvanceMin_RemovesExpiredFilesExceptLast) {
  Fill(40);
  WriteOut();
  EXPECT_FALSE(queue_->AdvanceMin({2550})) << "the queue was already marked as changed";
  EXPECT_EQ(queue_->range().min.value, 26);
  ASSERT_TRUE(queue_->RemoveExpired().ok());
  EXPECT_EQ(files().List("/cq/T/0")->size(), 2u);
  EXPECT_FALSE(queue_->AdvanceMin({1'000'000}));
  EXPECT_EQ(queue_->range().min.value, 40);
  ASSERT_TRUE(queue_->RemoveExpired().ok());
  EXPECT_EQ(files().List("/cq/T/0")->size(), 1u);
  EXPECT_EQ(Put(40, 2'000'000), ConsumeQueue::PutOutcome::kStored);
}

// A repair leaves fillers in place of corrupt records.
TEST_F(ConsumeQueueTest, AdvanceMin_FillersInTheMiddle_KeepsTheUnitsBeforeThem) {
  Fill(15);
  for (int64_t i = 25; i < 40; ++i) Put(i, i * 100);
  WriteOut();
  (void)queue_->AdvanceMin({500});
  EXPECT_EQ(queue_->range().min.value, 5);
}

TEST_F(ConsumeQueueTest, AdvanceMin_ZeroedUnitsAtTheBoundary_KeepsThem) {
  Fill(10);
  WriteOut();
  Overwrite("/cq/T/0/" + OffsetFileName(0), 4 * kUnitBytes, std::string(3 * kUnitBytes, '\0'));
  (void)queue_->AdvanceMin({500});
  EXPECT_EQ(queue_->range().min.value, 4);
}

TEST_F(ConsumeQueueTest, TruncateAbove_FillersInTheMiddle_RemovesTheUnitsBeforeThem) {
  Fill(15);
  for (int64_t i = 25; i < 40; ++i) Put(i, i * 100);
  ASSERT_TRUE(queue_->TruncateAbove({500}, ConsumeQueue::EndFillers::kDrop).ok());
  EXPECT_EQ(Put(5, 500), ConsumeQueue::PutOutcome::kStored);
}

TEST_F(StoreTest, OffsetAtTime_FillerOrReadError_SkipsNoMessage) {
  Open();
  std::vector<WallTime> times;
  for (int i = 0; i < 7; ++i) {
    times.push_back(Append({}).store_time);
    RunFor(Millis(100));
  }
  Reopen();
  std::string filler;
  EncodeUnit({{0}, kFillerRecordBytes, 0}, filler);
  Overwrite("/store/consumequeue/T/0/" + OffsetFileName(0), 3 * kUnitBytes, filler);
  EXPECT_EQ(store().OffsetAtTime({"T", 0}, times[1], TimeBoundary::kLower).value, 1);
  EXPECT_EQ(store().OffsetAtTime({"T", 0}, times[5], TimeBoundary::kLower).value, 5);
  disk().FailReads(true);
  EXPECT_EQ(store().OffsetAtTime({"T", 0}, times[1], TimeBoundary::kLower).value, 0);
}

TEST_F(ConsumeQueueTest, WriteOut_DiskFull_KeepsTheTail) {
  Fill(15);
  disk().SetSpaceLimit(disk().UsedBytes() + 10);
  UnsyncedFiles unsynced;
  EXPECT_EQ(queue_->WriteOut(unsynced).code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(queue_->Read({0}, 100).size(), 15u);
  disk().SetSpaceLimit(uint64_t{1} << 40);
  WriteOut();
  EXPECT_EQ(queue_->Read({0}, 100).size(), 15u);
  EXPECT_EQ(ReadFile("/cq/T/0/00000000000000000200").substr(80, 20), UnitBytes(14));
}

TEST_F(ConsumeQueueTest, ClearAbove_WritesOnlyFilesWithStaleUnits) {
  Fill(33);
  WriteOut();
  UnsyncedFiles unsynced;
  ASSERT_TRUE(queue_->ClearUnitsPastEnd(unsynced).ok());
  EXPECT_TRUE(unsynced.files.empty()) << *unsynced.files.begin();

  // A stale entry far past the end, after a run of zeros, as a power loss may leave it.
  auto file = files().Open("/cq/T/0/00000000000000000600", OpenMode::kReadWrite);
  ASSERT_TRUE(file.ok());
  const std::string unit = UnitBytes(99);
  const std::string_view pieces[] = {unit};
  ASSERT_TRUE((*file)->WriteAt(180, pieces).ok());
  ASSERT_TRUE(queue_->ClearUnitsPastEnd(unsynced).ok());
  EXPECT_EQ(unsynced.files, (std::set<std::string>{"/cq/T/0/00000000000000000600"}));
  EXPECT_EQ(ReadFile("/cq/T/0/00000000000000000600"),
            ReadFile("/cq/T/0/00000000000000000600").substr(0, 60) + std::string(140, '\0'));
}

TEST_F(ConsumeQueueTest, DeferredClear_RunsBeforeNewEntriesAreWritten) {
  Fill(3);
  WriteOut();
  auto file = files().Open("/cq/T/0/00000000000000000000", OpenMode::kReadWrite);
  ASSERT_TRUE(file.ok());
  const std::string stale = UnitBytes(77) + UnitBytes(78);
  const std::string_view pieces[] = {stale};
  ASSERT_TRUE((*file)->WriteAt(60, pieces).ok());
  queue_->MarkHasStaleUnits();
  EXPECT_EQ(Put(3, 900), ConsumeQueue::PutOutcome::kStored);
  WriteOut();
  ConsumeQueue again(*shared_, topic_, 0, next_number_++);
  ASSERT_TRUE(again.Load({INT64_MAX}).ok());
  EXPECT_EQ(again.range().max.value, 4) << "the second stale entry was not cleared";
}

class QueueTableTest : public StoreTest {
 protected:
  void SetUp() override {
    StartProcess();
    commit_log_.emplace(files(), NullLogger(), options);
    table_.emplace(files(), NullLogger(), *commit_log_, options);
  }
  void Put(const std::string& topic, QueueId id, int64_t at) {
    next_log_offset_ += 100;
    EXPECT_EQ(table_->Put(topic, id, {{{next_log_offset_}, 100, 0}, {at}}, QueueTable::Record::kSingle),
              ConsumeQueue::PutOutcome::kStored);
  }
  std::string Changed() {
    const QueueTable::Changes changes = table_->TakeChanges();
    std::string text;
    for (const std::string& topic : changes.removed_topics) StrAppend(text, "-", topic, " ");
    for (const QueueBounds& bounds : changes.queues) {
      StrAppend(text, bounds.queue.topic, ":", bounds.queue.queue_id, "=", bounds.min.value, "..",
                bounds.max.value, " ");
    }
    return text;
  }
  std::optional<CommitLog> commit_log_;
  std::optional<QueueTable> table_;
  int64_t next_log_offset_ = 0;
};

TEST_F(QueueTableTest, Find_QueuesOfScatteredIdsAndManyTopics) {
  for (const QueueId id : {7, 0, 1000000, 3}) Put("T", id, 0);
  for (int i = 0; i < 300; ++i) Put(StrCat("Topic", i), i % 4, 0);
  for (const QueueId id : {0, 3, 7, 1000000}) {
    const auto queue = table_->Find("T", id);
    ASSERT_NE(queue, nullptr) << id;
    EXPECT_EQ(queue->key(), (QueueKey{"T", id}));
  }
  for (const QueueId id : {-1, 1, 2, 999999}) EXPECT_EQ(table_->Find("T", id), nullptr) << id;
  EXPECT_EQ(table_->Find("Topic", 0), nullptr);
  const auto all = table_->All();
  EXPECT_EQ(all.size(), 304u);
  EXPECT_TRUE(std::is_sorted(all.begin(), all.end(),
                             [](const auto& a, const auto& b) { return a->key() < b->key(); }));
}

TEST_F(QueueTableTest, TakeChanges_ReturnsOnlyModifiedQueues) {
  for (int i = 0; i < 5; ++i) Put("A", i, 0);
  EXPECT_EQ(Changed(), "A:0=0..1 A:1=0..1 A:2=0..1 A:3=0..1 A:4=0..1 ");
  EXPECT_EQ(Changed(), "");
  Put("A", 2, 1);
  Put("A", 2, 2);
  EXPECT_EQ(Changed(), "A:2=0..3 ");
  table_->AdvanceMin(table_->Find("A", 4), {1 << 20});
  table_->AdvanceMin(table_->Find("A", 4), {1 << 20});
  EXPECT_EQ(Changed(), "A:4=1..1 ");
}

TEST_F(QueueTableTest, TakeChanges_TopicRemovedAndRecreated) {
  Put("A", 0, 0);
  Put("B", 0, 0);
  (void)Changed();
  Put("B", 0, 1);
  ASSERT_TRUE(table_->Remove("B").ok());
  EXPECT_EQ(Changed(), "-B ");
  Put("A", 0, 1);
  ASSERT_TRUE(table_->Remove("A").ok());
  Put("A", 1, 0);
  EXPECT_EQ(Changed(), "-A A:1=0..1 ");
}

TEST_F(ConsumeQueueTest, Load_FileLostInTheMiddle_KeepsTheUnitsBeforeIt) {
  Fill(33);
  WriteOut();
  ASSERT_TRUE(files().Remove("/cq/T/0/" + OffsetFileName(10 * kUnitBytes)).ok());
  ConsumeQueue again(*shared_, topic_, 0, next_number_++);
  ASSERT_TRUE(again.Load({INT64_MAX}).ok());
  (void)again.AdvanceMin({500});
  EXPECT_EQ(again.range().min.value, 5);
  (void)again.AdvanceMin({2000});
  EXPECT_EQ(again.range().min.value, 20);
}

TEST_F(ConsumeQueueTest, Load_FindsEndBeforeAndAfterTruncation) {
  Fill(33);
  WriteOut();
  ConsumeQueue again(*shared_, topic_, 0, next_number_++);
  ASSERT_TRUE(again.Load({INT64_MAX}).ok());
  EXPECT_EQ(again.range().max.value, 33);
  EXPECT_EQ(again.bounds().end_log_offset.value, 3300);
  ASSERT_TRUE(again.TruncateAbove({1500}).ok());
  EXPECT_EQ(again.range().max.value, 15);
  UnsyncedFiles unsynced;
  ASSERT_TRUE(again.ClearUnitsPastEnd(unsynced).ok());
  EXPECT_EQ(files().List("/cq/T/0")->size(), 2u);
  ConsumeQueue third(*shared_, topic_, 0, next_number_++);
  ASSERT_TRUE(third.Load({INT64_MAX}).ok());
  EXPECT_EQ(third.range().max.value, 15);
}

class IndexFileTest : public StoreTest {
 protected:
  void SetUp() override {
    StartProcess();
    ASSERT_TRUE(files().CreateDirectories("/idx").ok());
  }
  std::shared_ptr<IndexFile> Make() {
    auto made = IndexFile::Create(files(), "/idx/20260101000000000", {10, 50}, {});
    EXPECT_TRUE(made.ok()) << made.status().ToString();
    return made.ok() ? *made : nullptr;
  }
  static std::vector<int64_t> Find(const IndexFile& file, const IndexFile::Query& query, size_t count) {
    std::vector<int64_t> found;
    IndexFile::Visitor visit = [&found, count](LogOffset at) {
      found.push_back(at.value);
      return found.size() < count;
    };
    const bool wants_more = file.Find(query, visit).value();
    EXPECT_EQ(wants_more, found.size() < count);
    return found;
  }
  static std::vector<int64_t> Find(const IndexFile& file, int32_t hash, size_t count = 100) {
    return Find(file, {.hash = hash, .begin_ms = 0, .end_ms = INT64_MAX}, count);
  }
};

TEST_F(IndexFileTest, Find_FollowsTheChain_NewestFirst) {
  const auto file = Make();
  for (int64_t i = 0; i < 20; ++i)
    ASSERT_TRUE(file->Put(i % 2 == 0 ? 3 : 13, {i}, FromEpochMillis(1000 * i + 1)));
  EXPECT_EQ(Find(*file, 3, 3), (std::vector<int64_t>{18, 16, 14}));
  ASSERT_TRUE(file->WriteOut(IndexFile::WriteMode::kAll).ok());
  EXPECT_EQ(Find(*file, 13, 2), (std::vector<int64_t>{19, 17}));
  EXPECT_TRUE(Find(*file, 4).empty());
  // Entries have a resolution of one second, so Find returns all that may fall in the range.
  EXPECT_EQ(Find(*file, {.hash = 3, .begin_ms = 5000, .end_ms = 9000}, 100), (std::vector<int64_t>{8, 6, 4}));
}

// Apache's broker trusts the slots that a killed broker left. Entries not yet written may be missing, but
// must not hide older keys in the same slot. The drop-in test found this bug after kill -9.
TEST_F(IndexFileTest, KilledBeforeWriteOut_OlderKeysOfTheSlotAreFound) {
  const auto file = Make();
  for (int64_t i = 0; i < 6; ++i) ASSERT_TRUE(file->Put(i % 2 == 0 ? 3 : 13, {i}, FromEpochMillis(1)));
  ASSERT_TRUE(file->WriteOut(IndexFile::WriteMode::kAll).ok());
  for (int64_t i = 6; i < 30; ++i)
    ASSERT_TRUE(file->Put(3 + static_cast<int32_t>(i) % 20, {i}, FromEpochMillis(1)));
  ASSERT_TRUE(file->Sync().ok());
  const auto left = IndexFile::Open(files(), "/idx/20260101000000000", {10, 50});
  ASSERT_TRUE(left.ok()) << left.status().ToString();
  EXPECT_EQ(Find(**left, 3), (std::vector<int64_t>{4, 2, 0}));
  EXPECT_EQ(Find(**left, 13), (std::vector<int64_t>{5, 3, 1}));
  EXPECT_EQ(Find(*file, 13), (std::vector<int64_t>{10, 5, 3, 1}));
  ASSERT_TRUE(file->WriteOut(IndexFile::WriteMode::kAll).ok());
  EXPECT_EQ(Find(*file, 13), (std::vector<int64_t>{10, 5, 3, 1}));
  ASSERT_TRUE(file->Sync().ok());
  EXPECT_EQ(Find(**IndexFile::Open(files(), "/idx/20260101000000000", {10, 50}), 13), Find(*file, 13));
}

TEST_F(IndexFileTest, Rebuild_DropsEntriesAddedAfterGivenHeader) {
  const auto file = Make();
  for (int64_t i = 0; i < 10; ++i) ASSERT_TRUE(file->Put(3, {i}, FromEpochMillis(1)));
  ASSERT_TRUE(file->WriteOut(IndexFile::WriteMode::kAll).ok());
  const IndexHeader mark = file->header();
  for (int64_t i = 10; i < 20; ++i) ASSERT_TRUE(file->Put(3, {i}, FromEpochMillis(1)));
  ASSERT_TRUE(file->WriteOut(IndexFile::WriteMode::kAll).ok());
  ASSERT_TRUE(file->Rebuild(mark).ok());
  EXPECT_EQ(file->header(), mark);
  EXPECT_EQ(Find(*file, 3, 2), (std::vector<int64_t>{9, 8}));
  ASSERT_TRUE(file->Put(3, {99}, FromEpochMillis(1)));
  EXPECT_EQ(Find(*file, 3, 2), (std::vector<int64_t>{99, 9}));
}

TEST_F(IndexFileTest, Open_WrongLengthOrHeader_IsCorrupt) {
  Make();
  EXPECT_TRUE(IndexFile::Open(files(), "/idx/20260101000000000", {10, 50}).ok());
  EXPECT_EQ(IndexFile::Open(files(), "/idx/20260101000000000", {10, 51}).status().code(),
            StatusCode::kCorrupt);
  auto file = files().Open("/idx/20260101000000000", OpenMode::kReadWrite);
  const std::string_view piece[] = {"\x7f"};
  ASSERT_TRUE((*file)->WriteAt(36, piece).ok());
  EXPECT_EQ(IndexFile::Open(files(), "/idx/20260101000000000", {10, 50}).status().code(),
            StatusCode::kCorrupt);
}

TEST_F(IndexFileTest, Find_CyclicChain_Terminates) {
  const auto file = Make();
  for (int64_t i = 0; i < 10; ++i) ASSERT_TRUE(file->Put(3, {i}, FromEpochMillis(1)));
  ASSERT_TRUE(file->WriteOut(IndexFile::WriteMode::kAll).ok());
  auto raw = files().Open("/idx/20260101000000000", OpenMode::kReadWrite);
  for (uint64_t entry = 1; entry <= 10; ++entry) {
    const std::string_view piece[] = {
        std::string_view("\0\0\0\x0a", 4)};  // Every entry links to the newest one.
    ASSERT_TRUE((*raw)->WriteAt(40 + 40 + 20 * entry + 16, piece).ok());
  }
  EXPECT_LE(Find(*file, 3).size(), 10u);
}

}  // namespace
}  // namespace orbitmq::store
