// SPDX-License-Identifier: Apache-2.0
// Concurrent writers and readers on real threads and the real file system. Covers races that the
// single-threaded simulation cannot expose, especially under sanitizers.
#include <atomic>
#include <future>
#include <thread>

#include "common/env/log.h"
#include "remoting/transport/real_env.h"
#include "test/common/temp_directory.h"
#include "test/store/held_disk.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

constexpr int kWriters = 3;
constexpr int kMessagesPerWriter = 400;

class StoreThreadsTest : public testing::TestWithParam<FlushMode> {
 protected:
  StoreThreadsTest() : env_(net::NewRealEnv(NullLogger())) {
    options_.root = directory_.path() + "/store";
    options_.disk_ratio_base_bytes = int64_t{1} << 30;  // The disk may be large and nearly full.
    options_.flush_mode = GetParam();
    options_.segment_bytes = 64 * 1024;
    options_.queue_file_units = 100;
    options_.index_slots = 1000;
    options_.index_entries = 5000;
    options_.queue_flush_interval = std::chrono::milliseconds(20);
    options_.checkpoint_interval = std::chrono::milliseconds(50);
    // A concurrent build can stall the disk for seconds. That must not cause rejections here.
    options_.append_queue_age_max = std::chrono::minutes(1);
  }
  void Open() {
    auto opened = MessageStore::Open(*env_, options_, [this](const Arrival&) { ++arrivals_; });
    ASSERT_TRUE(opened.ok()) << opened.status().ToString();
    store_ = *std::move(opened);
  }
  // Appends one message and waits for its outcome.
  Result<AppendReceipt> Append(const TestMessage& message) {
    RecordDraft draft;
    AddToDraft(message, draft);
    std::promise<Result<AppendReceipt>> promise;
    auto outcome = promise.get_future();
    store_->Append(
        {.queue = {message.topic, message.queue_id},
         .draft = std::move(draft),
         .done = [&promise](Result<AppendReceipt> result) { promise.set_value(std::move(result)); }});
    return outcome.get();
  }
  void Write(int writer) {
    for (int i = 0; i < kMessagesPerWriter; ++i) {
      const auto receipt =
          Append({.queue_id = writer % 2, .body = StrCat(writer, ":", i), .keys = StrCat("k", i)});
      if (!receipt.ok()) {
        ADD_FAILURE() << receipt.status().ToString();
        return;
      }
    }
  }
  // Reads a queue up to `end`, checking that no record is torn, skipped or repeated.
  void Follow(QueueId id, int64_t end) {
    QueueOffset at{0};
    while (at.value < end) {
      const QueueSlice slice = store_->Read({"T", id}, at, {}, nullptr);
      for (const Bytes& record : slice.records) {
        const auto view = DecodeMessage(record.view(), BodyCheck::kVerifyCrc);
        ASSERT_TRUE(view.ok()) << view.status().ToString();
        ASSERT_EQ(view->queue_offset, at);
        at += 1;
      }
      if (slice.records.empty()) std::this_thread::yield();
    }
  }

  TempDirectory directory_;
  std::unique_ptr<Env> env_;
  StoreOptions options_;
  std::atomic<int64_t> arrivals_{0};
  std::unique_ptr<MessageStore> store_;
};

// Every accepted append is stored, and none is accepted once the store is a follower.
TEST_P(StoreThreadsTest, RoleChangeDuringWrites_StoresExactlyAcceptedAppends) {
  Open();
  const auto change = [this](LogRole role) {
    std::promise<Status> promise;
    store_->replication().ChangeRole(
        role, [&promise](const Result<Done>& done) { promise.set_value(done.status()); });
    return promise.get_future().get();
  };
  std::atomic<int64_t> accepted{0};
  std::vector<std::jthread> threads;
  for (int writer = 0; writer < kWriters; ++writer) {
    threads.emplace_back([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        const auto receipt = Append({.queue_id = 0, .body = "m"});
        if (receipt.ok())
          ++accepted;
        else
          EXPECT_EQ(receipt.status().code(), StatusCode::kUnavailable) << receipt.status().ToString();
      }
    });
  }
  for (int round = 0; round < 10; ++round) {
    const int64_t before = accepted;
    while (accepted < before + 20) std::this_thread::yield();
    ASSERT_TRUE(change(LogRole::kFollower).ok());
    const LogOffset end = store_->watermarks().appended;
    EXPECT_EQ(Append({.queue_id = 0, .body = "late"}).status().code(), StatusCode::kUnavailable);
    EXPECT_EQ(store_->watermarks().appended, end);
    EXPECT_GE(store_->Range({"T", 0})->max.value, accepted);  // Writers count after completion.
    ASSERT_TRUE(change(LogRole::kLeader).ok());
  }
  threads.clear();
  Follow(0, accepted);
  EXPECT_EQ(store_->Range({"T", 0})->max.value, accepted);
  EXPECT_TRUE(store_->Close(std::chrono::seconds(30)).ok());
}

TEST_P(StoreThreadsTest, ConcurrentWritersAndReaders_DataSurvivesReopen) {
  Open();
  std::vector<std::thread> threads;
  for (int writer = 0; writer < kWriters; ++writer) threads.emplace_back([this, writer] { Write(writer); });
  // Two of the three writers write to queue 0.
  static constexpr int64_t kInZero = 2 * kMessagesPerWriter;
  static constexpr int64_t kInOne = kMessagesPerWriter;
  threads.emplace_back([this] { Follow(0, kInZero); });
  threads.emplace_back([this] { Follow(1, kInOne); });
  threads.emplace_back([this] {
    for (int i = 0; i < 200; ++i) {
      const Watermarks watermarks = store_->watermarks();
      EXPECT_LE(watermarks.dispatched, watermarks.visible);
      EXPECT_LE(watermarks.visible, watermarks.appended);
      (void)store_->Query(
          {.topic = "T", .key = "k1", .begin = FromEpochMillis(0), .end = FromEpochMillis(INT64_MAX)});
    }
  });
  for (std::thread& thread : threads) thread.join();
  const Status closed = store_->Close(std::chrono::seconds(30));
  ASSERT_TRUE(closed.ok()) << closed.ToString();
  EXPECT_EQ(arrivals_.load(), kInZero + kInOne);
  store_.reset();

  Open();
  EXPECT_TRUE(store_->recovery().clean_shutdown);
  EXPECT_EQ(store_->recovery().records_scanned, 0);
  Follow(0, kInZero);
  Follow(1, kInOne);
  EXPECT_EQ(Append({.queue_id = 1, .body = "next"})->queue_offset.value, kInOne);
}

TEST_P(StoreThreadsTest, DestroyedWhileWriting_ReopensAsAfterACrash) {
  Open();
  std::vector<std::string> accepted;
  for (int i = 0; i < 50; ++i) {
    if (Append({.body = std::to_string(i)}).ok()) accepted.push_back(std::to_string(i));
  }
  store_.reset();
  Open();
  EXPECT_FALSE(store_->recovery().clean_shutdown);
  Follow(0, static_cast<int64_t>(accepted.size()));
}

// A running checkpoint finds that files were deleted and must restart. The two run on different executors.
TEST_P(StoreThreadsTest, TopicsDeletedWhileCheckpointsAreWritten) {
  Open();
  constexpr int kRounds = 150;
  const auto deleted = std::make_shared<std::atomic<int>>(0);
  for (int i = 0; i < kRounds; ++i) {
    const std::string topic = StrCat("D", i % 4);
    for (int queue = 0; queue < 4; ++queue)
      ASSERT_TRUE(Append({.topic = topic, .queue_id = queue, .body = "short-lived"}).ok());
    store_->DeleteTopic(topic, [deleted](const Result<Done>& result) {
      if (result.ok()) ++*deleted;
    });
  }
  ASSERT_TRUE(Append({.body = "stays"}).ok());
  Follow(0, 1);
  const Status closed = store_->Close(std::chrono::seconds(30));
  ASSERT_TRUE(closed.ok()) << closed.ToString();
  EXPECT_EQ(*deleted, kRounds);
  store_.reset();
  Open();
  EXPECT_TRUE(store_->recovery().clean_shutdown);
  Follow(0, 1);
  EXPECT_EQ(Append({.topic = "D1", .body = "next"})->queue_offset.value, 0);
}

// A store whose syncs of the first segment can be stalled.
class StoreSyncTest : public StoreThreadsTest {
 protected:
  void TearDown() override {
    hold_.Release();
    store_.reset();  // The store uses the members below.
  }

  // Only the first segment: the second is preallocated in the background, and its syncs must not block.
  SyncHold hold_{"/commitlog/00000000000000000000"};
  HeldEnv held_{*env_, hold_};
  std::atomic<int64_t> stored_{0};
};

TEST_P(StoreSyncTest, StalledSync_IsNamedInRejectionAndLosesNothing) {
  options_.append_queue_age_max = std::chrono::milliseconds(20);
  auto opened = MessageStore::Open(held_, options_, {});
  ASSERT_TRUE(opened.ok()) << opened.status().ToString();
  store_ = *std::move(opened);
  Result<AppendReceipt> first = Append({.body = "first"});
  // Retry on a slow host.
  while (first.status().code() == StatusCode::kBusy) first = Append({.body = "first"});
  ASSERT_TRUE(first.ok()) << first.status().ToString();
  const LogOffset first_end = store_->watermarks().appended;
  hold_.Hold();
  auto in_sync = std::async(std::launch::async, [this] { return Append({.body = "in sync"}); });
  hold_.AwaitBlockedSync();
  EXPECT_GT(store_->watermarks().appended, first_end);
  auto accepted = std::async(std::launch::async, [this] { return Append({.body = "accepted"}); });
  // Appends are rejected once the queued one has waited 20 ms.
  Result<AppendReceipt> rejected = AppendReceipt{};
  while (rejected.ok()) {
    RecordDraft draft;
    AddToDraft({.body = "more"}, draft);
    auto completed = std::make_shared<std::atomic<bool>>(false);
    auto outcome = std::make_shared<Result<AppendReceipt>>(AppendReceipt{});
    store_->Append({.queue = {"T", 0},
                    .draft = std::move(draft),
                    .done = [completed, outcome, this](Result<AppendReceipt> result) {
                      if (result.ok()) ++stored_;
                      *outcome = std::move(result);
                      completed->store(true);
                    }});
    if (completed->load()) rejected = *outcome;  // Only rejections complete before Append returns.
    std::this_thread::yield();
  }
  EXPECT_EQ(rejected.status().code(), StatusCode::kBusy);
  EXPECT_NE(rejected.status().text().find("slow stage: sync for "), std::string_view::npos)
      << rejected.status().ToString();
  hold_.Release();
  const auto in_sync_outcome = in_sync.get();
  EXPECT_TRUE(in_sync_outcome.ok()) << in_sync_outcome.status().ToString();
  // On a slow machine, the append may have waited ten times the maximum age and expired.
  if (const auto late = accepted.get(); late.ok()) {
    ++stored_;
  } else {
    EXPECT_EQ(late.status().code(), StatusCode::kBusy) << late.status().ToString();
  }
  const Status closed = store_->Close(std::chrono::seconds(30));
  EXPECT_TRUE(closed.ok()) << closed.ToString();
  Follow(0, 2 + stored_.load());
}

INSTANTIATE_TEST_SUITE_P(Modes, StoreSyncTest, testing::Values(FlushMode::kSync));
INSTANTIATE_TEST_SUITE_P(Modes, StoreThreadsTest, testing::Values(FlushMode::kAsync, FlushMode::kSync));

}  // namespace
}  // namespace orbitmq::store
