// SPDX-License-Identifier: Apache-2.0
// Topic deletion is atomic and permanent, regardless of how and at which step the broker crashes.
#include <algorithm>

#include "store/queue/deleted_topics.h"
#include "test/store/log_shipping.h"

namespace orbitmq::store {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using CrashMode = sim::SimDisk::CrashMode;

constexpr QueueId kQueues = 4;

void SetSmallFiles(StoreOptions& options) {
  options.queue_file_units = 5;
  options.queue_flush_interval = milliseconds(100);
}

void RemoveOwnCheckpoint(StoreHarness& harness) {
  for (const char* name : {"/store/orbitmq/checkpoint", "/store/orbitmq/checkpoint.bak"}) {
    if (!harness.files().Exists(name)) continue;
    ASSERT_TRUE(harness.files().Remove(name).ok());
  }
}

// How a crash image is produced and recovered.
struct DeletionCrash {
  const char* name;
  std::optional<CrashMode> crash_mode;  // nullopt: kill -9.
  bool own_checkpoint;  // If false, queues are recovered from their files and the log, as in Apache.
};
constexpr DeletionCrash kDeletionCrashes[] = {
    {"killed", std::nullopt, true},
    {"killed, no checkpoint", std::nullopt, false},
    {"power, synced data only", CrashMode::kNothing, true},
    {"power, synced data only, no checkpoint", CrashMode::kNothing, false},
    {"power, mixed pages", CrashMode::kMixed, true},
    {"power, mixed pages, no checkpoint", CrashMode::kMixed, false},
};

// Deletes and re-creates topic T, next to topic Other. After every disk operation, checks a crash image of
// each kind.
class DeletionCrashRun {
 public:
  explicit DeletionCrashRun(FlushMode mode) {
    SetSmallFiles(live_.options);
    live_.options.flush_mode = mode;
  }

  void Run() {
    live_.Open();
    for (QueueId id = 0; id < kQueues; ++id) live_.AppendMany(12, {.queue_id = id}, "old");
    live_.AppendMany(7, {.topic = "Other"});
    live_.WaitForDispatch();
    live_.RunFor(seconds(8));
    // These are in no checkpoint, and not all of them are in the queue files.
    for (QueueId id = 0; id < kQueues; ++id) live_.AppendMany(3, {.queue_id = id}, "late");
    live_.RunFor(seconds(1));
    live_.disk().SetObserver([this](const sim::SimDisk::Operation&) { CheckImages(); });
    deleted_ = live_.StartDeletion("T");
    live_.RunFor(seconds(1));
    ASSERT_TRUE(IsDeleted());
    live_.AppendMany(6, {.queue_id = 1}, "new");
    new_sent_ = true;
    live_.RunFor(seconds(8));
    ASSERT_TRUE(live_.Close().ok());
    live_.disk().SetObserver({});
  }
  int images() const { return images_; }
  int images_with_old() const { return images_with_old_; }

 private:
  bool IsDeleted() const { return deleted_->has_value() && (*deleted_)->ok(); }

  void CheckImages() {
    ++operations_;
    if (testing::Test::HasFailure()) return;
    const bool deleted = IsDeleted();
    for (const DeletionCrash& crash : kDeletionCrashes) {
      SCOPED_TRACE(StrCat("operation ", operations_, ", ", crash.name, deleted ? ", confirmed" : ""));
      StoreHarness image(static_cast<uint64_t>(operations_));
      image.options = live_.options;
      image.RunFor(live_.scheduler().now() - MonoTime{});
      image.disk().CloneFrom(live_.disk());
      if (crash.crash_mode) image.disk().Crash(*crash.crash_mode);
      ++images_;
      Verify(image, crash, deleted);
      if (testing::Test::HasFailure()) return;
    }
  }

  // The topic must be either intact or deleted from every queue.
  void Verify(StoreHarness& image, const DeletionCrash& crash, bool deleted) {
    image.StartProcess();
    if (!crash.own_checkpoint) RemoveOwnCheckpoint(image);
    image.Open();
    if (testing::Test::HasFailure()) return;
    image.ExpectQueue("Other", 0, NumberedBodies(7));
    const auto first = image.Bodies("T", 0);
    const bool old_present = !first.empty();
    EXPECT_FALSE(deleted && old_present)
        << "the deletion was confirmed, but " << first.size() << " messages reappeared";
    for (QueueId id = 0; id < kQueues; ++id) CheckQueue(image, id, old_present);
    if (old_present) ++images_with_old_;
    // Regardless of what survived, deleting and re-creating the topic must start from offset 0.
    ASSERT_TRUE(image.DeleteTopic("T").ok());
    for (QueueId id = 0; id < kQueues; ++id) {
      EXPECT_EQ(image.Append({.queue_id = id, .body = "again"}).queue_offset.value, 0);
    }
    image.Crash(StoreHarness::Loss::kProcess);
    image.Open();
    for (QueueId id = 0; id < kQueues; ++id) image.ExpectQueue("T", id, {"again"});
  }

  void CheckQueue(StoreHarness& image, QueueId id, bool old_present) {
    const auto bodies = image.Bodies("T", id);
    auto old = NumberedBodies(12, "old");
    for (const auto& late : NumberedBodies(3, "late")) old.push_back(late);
    if (old_present) {
      // Power loss may drop the unflushed tail.
      ASSERT_LE(bodies.size(), old.size()) << id;
      EXPECT_TRUE(std::equal(bodies.begin(), bodies.end(), old.begin())) << id;
      if (live_.options.flush_mode == FlushMode::kSync) {
        EXPECT_EQ(bodies.size(), old.size()) << id;
      }
      return;
    }
    const auto new_bodies = NumberedBodies(6, "new");
    ASSERT_LE(bodies.size(), id == 1 ? new_bodies.size() : 0) << id << ": " << bodies.front();
    EXPECT_TRUE(std::equal(bodies.begin(), bodies.end(), new_bodies.begin())) << id;
    const bool kept = live_.options.flush_mode == FlushMode::kSync && new_sent_;
    if (id == 1 && kept) {
      EXPECT_EQ(bodies.size(), new_bodies.size());
    }
  }

  StoreHarness live_;
  PendingStatus deleted_;
  bool new_sent_ = false;
  int operations_ = 0;
  int images_ = 0;
  int images_with_old_ = 0;
};

TEST(TopicDeletionTest, CrashAtEveryOperation_SyncFlush_AllOrNothing) {
  DeletionCrashRun run(FlushMode::kSync);
  run.Run();
  EXPECT_GT(run.images(), 200);
  EXPECT_GT(run.images_with_old(), 5);
}

TEST(TopicDeletionTest, CrashAtEveryOperation_AsyncFlush_AllOrNothing) {
  DeletionCrashRun run(FlushMode::kAsync);
  run.Run();
  EXPECT_GT(run.images(), 200);
  EXPECT_GT(run.images_with_old(), 5);
}

class DeletedTopicsTest : public StoreTest {
 protected:
  void SetUp() override { SetSmallFiles(options); }
  DeletedTopics LoadDeleted() {
    auto loaded = DeletedTopics::Load(files(), env().log(), "/store");
    EXPECT_TRUE(loaded.ok()) << loaded.status().ToString();
    return loaded.ok() ? *loaded : DeletedTopics();
  }
};

// The topic still has undispatched records when the deletion is requested.
TEST_F(DeletedTopicsTest, UndispatchedRecords_AreDeletedWithTopic) {
  Open();
  AppendMany(3, {});
  std::vector<Pending> sent;
  for (int i = 0; i < 30; ++i) sent.push_back(Send({.queue_id = i % 3, .body = "undispatched"}));
  const Pending last = Send({.topic = "Other"});
  ASSERT_TRUE(Await(last).ok());
  ASSERT_TRUE(DeleteTopic("T").ok());
  for (const Pending& pending : sent) ASSERT_TRUE(Await(pending).ok());
  Crash(Loss::kProcess);
  StartProcess();
  RemoveOwnCheckpoint(*this);
  Open();
  WaitForDispatch();
  for (QueueId id = 0; id < 3; ++id) EXPECT_EQ(Bodies("T", id), std::vector<std::string>()) << id;
  EXPECT_EQ(Bodies("Other", 0).size(), 1u);
}

TEST_F(DeletedTopicsTest, DiskFull_DeletionWaitsForSpace) {
  Open();
  AppendMany(12, {});
  WaitForDispatch();
  RunFor(seconds(7));
  disk().SetQuota(disk().UsedBytes());
  const PendingStatus completion = StartDeletion("T");
  RunFor(seconds(3));
  EXPECT_FALSE(completion->has_value() && (*completion)->ok());
  disk().SetQuota(UINT64_MAX);
  RunFor(seconds(5));
  ASSERT_TRUE(completion->has_value());
  if ((*completion)->ok()) {
    EXPECT_FALSE(store().Range({"T", 0}).has_value());
  } else {
    ExpectQueue("T", 0, NumberedBodies(12));
    EXPECT_TRUE(DeleteTopic("T").ok());
  }
}

TEST_F(DeletedTopicsTest, DeletionEntry_IsDroppedAfterOlderRecordsExpire) {
  options.retention = Duration::zero();
  for (int hour = 0; hour < 24; ++hour) options.delete_when += StrCat(";", hour);
  Open();
  AppendMany(3, {});
  ASSERT_TRUE(DeleteTopic("T").ok());
  EXPECT_GT(LoadDeleted().TombstoneOffset("T").value, 0);
  for (int i = 0; i < 40; ++i) Append({.topic = "Other", .body = std::string(1000, 'x')});
  RunFor(seconds(30));
  ASSERT_GT(store().watermarks().min.value, 0);
  ASSERT_TRUE(DeleteTopic("Other").ok());
  EXPECT_EQ(LoadDeleted().Topics(), std::vector<std::string>{"Other"});
  Reopen();
  EXPECT_EQ(LoadDeleted().Topics(), std::vector<std::string>{"Other"});
}

// The log was truncated below a deletion. New records at those offsets must not be treated as deleted.
TEST_F(DeletedTopicsTest, LogTruncatedBelowDeletion_KeepsNewRecords) {
  Open();
  AppendMany(3, {});
  const AppendReceipt at = Append({.topic = "Other", .body = std::string(2000, 'o')});
  ASSERT_TRUE(DeleteTopic("T").ok());
  ASSERT_TRUE(Close().ok());
  StartProcess();
  auto log = files().Open("/store/commitlog/00000000000000000000", OpenMode::kReadWrite);
  ASSERT_TRUE(log.ok());
  const std::string zeros(2500, '\0');
  const std::string_view pieces[] = {zeros};
  ASSERT_TRUE((*log)->WriteAt(static_cast<uint64_t>(at.log_offsets[0].value), pieces).ok());
  log->reset();
  RemoveOwnCheckpoint(*this);
  Open();
  EXPECT_LE(LoadDeleted().TombstoneOffset("T"), store().watermarks().appended);
  AppendMany(4, {}, "new");
  Crash(Loss::kProcess);
  StartProcess();
  RemoveOwnCheckpoint(*this);
  Open();
  ExpectQueue("T", 0, NumberedBodies(4, "new"));
}

// Holds for both kinds of crash, with and without OrbitMQ's checkpoint.
TEST_F(DeletedTopicsTest, Purged_OldMessagesStayHiddenAndOffsetsContinue) {
  Open();
  AppendMany(12, {}, "old");
  AppendMany(7, {.topic = "Other"});
  const PendingStatus purged = std::make_shared<std::optional<Status>>();
  store().PurgeTopic("T", [purged](const Result<Done>& result) { *purged = result.status(); });
  RunFor(seconds(1));
  ASSERT_TRUE(purged->has_value() && (*purged)->ok());
  for (const bool own_checkpoint : {true, false}) {
    for (const Loss loss : {Loss::kProcess, Loss::kPower}) {
      ExpectQueue("T", 0, {});
      ExpectQueue("Other", 0, NumberedBodies(7));
      EXPECT_EQ(store().Range({"T", 0})->max.value, 12);
      EXPECT_EQ(store().ListTombstones().purged.count("T"), 1u);
      Crash(loss);
      StartProcess();
      if (!own_checkpoint) RemoveOwnCheckpoint(*this);
      Open();
    }
  }
  EXPECT_EQ(Append({.body = "new"}).queue_offset.value, 12);
  WaitForDispatch();
  ExpectQueue("T", 0, {"new"});
  Reopen();
  ExpectQueue("T", 0, {"new"});
}

// A follower whose log has messages of both the deleted topic and its re-created successor.
class DroppedTopicTest : public DeletedTopicsTest {
 protected:
  void SetUp() override {
    DeletedTopicsTest::SetUp();
    SetSmallFiles(leader_.options);
    options.follower = true;
    leader_.Open();
    Open();
    leader_.AppendMany(12, {.queue_id = 0}, "old");
    leader_.AppendMany(8, {.queue_id = 1}, "old");
  }

  StoreHarness leader_{7};
};

TEST_F(DroppedTopicTest, DropTopic_RemovesOlderQueuesAndKeepsNewerOnes) {
  ASSERT_TRUE(leader_.DeleteTopic("T").ok());
  const LogOffset deleted_at = leader_.store().watermarks().appended;
  leader_.AppendMany(3, {.queue_id = 2}, "new");
  leader_.AppendMany(4, {.topic = "Other"});
  ReplicateLog(leader_, *this);
  ASSERT_EQ(Bodies("T", 0).size(), 12u);
  ASSERT_TRUE(DropTopic(*this, "T", deleted_at).ok());
  for (const bool own_checkpoint : {true, false}) {
    ExpectQueue("T", 0, {});
    ExpectQueue("T", 1, {});
    ExpectQueue("T", 2, NumberedBodies(3, "new"));
    ExpectQueue("Other", 0, NumberedBodies(4));
    RunFor(seconds(8));  // Writes an incremental checkpoint.
    Crash(Loss::kProcess);
    StartProcess();
    if (!own_checkpoint) RemoveOwnCheckpoint(*this);
    Open();
  }
  // A re-created queue starts at offset 0.
  leader_.AppendMany(2, {.queue_id = 0}, "again");
  ReplicateLog(leader_, *this);
  ExpectQueue("T", 0, NumberedBodies(2, "again"));
  ExpectQueue("T", 2, NumberedBodies(3, "new"));
}

TEST_F(DroppedTopicTest, LaggingFollower_DropsTheRestAfterCatchingUp) {
  ReplicateLog(leader_, *this);
  const LogOffset had = store().watermarks().appended;
  leader_.AppendMany(5, {.queue_id = 0}, "more");
  ASSERT_TRUE(leader_.DeleteTopic("T").ok());
  ReplicateLog(leader_, *this);
  ASSERT_TRUE(DropTopic(*this, "T", had).ok());
  ExpectQueue("T", 1, {});
  EXPECT_EQ(Bodies("T", 0).size(), 17u);  // This queue extends past `had`, so it is kept.
  ASSERT_TRUE(DropTopic(*this, "T", store().watermarks().appended).ok());
  ExpectQueue("T", 0, {});
}

TEST_F(DroppedTopicTest, DropTopic_OnLeader_IsRejected) {
  EXPECT_EQ(DropTopic(leader_, "T", {100}).code(), StatusCode::kFailedPrecondition);
  leader_.WaitForDispatch();
  EXPECT_EQ(leader_.Bodies("T", 0).size(), 12u);
}

TEST_F(DeletedTopicsTest, CorruptFile_IsLoggedAndStoreOpens) {
  Open();
  AppendMany(3, {});
  ASSERT_TRUE(DeleteTopic("T").ok());
  ASSERT_TRUE(Close().ok());
  StartProcess();
  Overwrite("/store/orbitmq/deleted_topics", 12, "x");
  Open();
  EXPECT_TRUE(Logged("deleted_topics", "is corrupt"));
  EXPECT_EQ(Append({}).queue_offset.value, 0);
}

TEST_F(DeletedTopicsTest, Format_RoundTripAndHostileBytes) {
  StartProcess();
  DeletedTopics deleted;
  ASSERT_TRUE(deleted.Add(files(), "/store", "A", {{500}, FromEpochMillis(70)}, {0}).ok());
  ASSERT_TRUE(deleted.Add(files(), "/store", "B", {{900}, FromEpochMillis(90)}, {0}).ok());
  const std::string bytes = deleted.Encode();
  auto decoded = DeletedTopics::Decode(bytes);
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(*decoded, deleted);
  EXPECT_EQ(LoadDeleted(), deleted);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(DeletedTopics::Decode(bytes.substr(0, size)).ok()) << size;
  }
  for (size_t at = 0; at < bytes.size(); ++at) {
    std::string corrupted = bytes;
    corrupted[at] = static_cast<char>(corrupted[at] ^ 0x40);
    EXPECT_FALSE(DeletedTopics::Decode(corrupted).ok()) << at;
  }
  std::string newer = bytes;
  newer[7] = 2;
  EXPECT_EQ(DeletedTopics::Decode(newer).status().code(), StatusCode::kNotSupported);
}

TEST_F(DeletedTopicsTest, Covers_RequiresOlderOffsetAndTime) {
  StartProcess();
  DeletedTopics deleted;
  ASSERT_TRUE(deleted.Add(files(), "/store", "A", {{500}, FromEpochMillis(70)}, {0}).ok());
  const auto covers = [&deleted](std::string_view topic, int64_t at, int64_t time_ms) {
    MessageView record;
    record.topic = topic;
    record.log_offset = {at};
    record.store_time = FromEpochMillis(time_ms);
    return deleted.Covers(record);
  };
  EXPECT_TRUE(covers("A", 499, 70));
  EXPECT_FALSE(covers("A", 500, 70));
  EXPECT_FALSE(covers("A", 499, 71)) << "stored after the deletion";
  EXPECT_FALSE(covers("B", 499, 70));
  ASSERT_TRUE(deleted.Clip(files(), "/store", {0}, {300}).ok());
  EXPECT_TRUE(covers("A", 299, 70));
  EXPECT_FALSE(covers("A", 300, 70));
  ASSERT_TRUE(deleted.Clip(files(), "/store", {300}, {400}).ok());
  EXPECT_TRUE(deleted.empty());
}

}  // namespace
}  // namespace orbitmq::store
