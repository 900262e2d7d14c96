// SPDX-License-Identifier: Apache-2.0
// A store that starts on a full disk must be readable, so that consumers can drain it.
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

using std::chrono::seconds;

constexpr uint64_t kUnlimitedQuota = uint64_t{1} << 40;

class FullDiskStartTest : public StoreTest {
 protected:
  // Appends "m0", "m1", ..., each with a unique key, until the disk is full. They span several index files.
  void FillUp(uint64_t free_bytes) {
    disk().SetQuota(disk().UsedBytes() + free_bytes);
    for (;;) {
      TestMessage message{.body = StrCat("m", stored_), .keys = StrCat("k", stored_)};
      if (!Await(Send(message)).ok()) break;
      ++stored_;
    }
    ASSERT_GT(stored_, static_cast<int>(options.index_entries));
  }
  // Also removes any space that has been freed since FillUp.
  void RemoveFreeSpace() { disk().SetQuota(disk().UsedBytes()); }
  int CountIndexed() {
    int count = 0;
    for (int i = 0; i < stored_; ++i) {
      const auto reply = store().Query({.topic = "T",
                                        .key = StrCat("k", i),
                                        .begin = FromEpochMillis(0),
                                        .end = FromEpochMillis(INT64_MAX)});
      count += reply.ok() && reply->records.partial().size() == 1 ? 1 : 0;
    }
    return count;
  }
  void ExpectReadableAndRejecting() {
    EXPECT_EQ(Bodies("T", 0), NumberedBodies(stored_));
    const auto rejected = Await(Send({.body = "blocked"}));
    EXPECT_EQ(rejected.status().code(), StatusCode::kResourceExhausted) << rejected.status().ToString();
    EXPECT_NE(rejected.status().text().find("disk is full"), std::string_view::npos)
        << rejected.status().ToString();
  }
  void ExpectRecoveryAfterSpaceFreed() {
    disk().SetQuota(kUnlimitedQuota);
    RunFor(seconds(5));
    EXPECT_EQ(Append({.body = StrCat("m", stored_)}).queue_offset.value, stored_);
    ExpectQueue("T", 0, NumberedBodies(stored_ + 1));
    EXPECT_EQ(CountIndexed(), stored_);
    ASSERT_TRUE(Close().ok());
    Open();
    EXPECT_TRUE(store().recovery().clean_shutdown);
    ExpectQueue("T", 0, NumberedBodies(stored_ + 1));
    EXPECT_EQ(CountIndexed(), stored_);
  }
  int stored_ = 0;
};

TEST_F(FullDiskStartTest, KilledWhileDispatchWaitsForSpace_OpensReadOnly) {
  Open();
  RunFor(seconds(10));
  FillUp(110'000);
  Crash(Loss::kProcess);
  RemoveFreeSpace();
  Open();
  RunFor(seconds(3));
  ExpectReadableAndRejecting();
  ExpectRecoveryAfterSpaceFreed();
}

TEST_F(FullDiskStartTest, ClosedWithUndispatchedRecords_OpensReadOnly) {
  Open();
  RunFor(seconds(10));
  FillUp(110'000);
  (void)Close();
  StartProcess();
  RemoveFreeSpace();
  Open();
  ExpectReadableAndRejecting();
  // Restart again while the disk is still full.
  Crash(Loss::kProcess);
  Open();
  ExpectReadableAndRejecting();
  ExpectRecoveryAfterSpaceFreed();
}

TEST_F(FullDiskStartTest, NoSpaceForAbortFile_NextStartStillDetectsCrash) {
  Open();
  AppendMany(500, {.keys = "k"});
  ASSERT_TRUE(Close().ok());
  StartProcess();
  RemoveFreeSpace();
  Open();
  EXPECT_EQ(Bodies("T", 0), NumberedBodies(500));
  Crash(Loss::kProcess);
  disk().SetQuota(kUnlimitedQuota);
  Open();
  EXPECT_FALSE(store().recovery().clean_shutdown);
  ExpectQueue("T", 0, NumberedBodies(500));
}

// The killed process creates the queue's file, and the next one can write to it only after its recovery.
TEST_F(FullDiskStartTest, QueueFileOfAKilledProcess_SurvivesALaterPowerLoss) {
  Open();
  Append({});
  RunFor(seconds(10));
  Append({.topic = "New", .body = "kept"});
  RemoveFreeSpace();
  RunFor(seconds(2));
  ASSERT_TRUE(files().Exists("/store/consumequeue/New/0/00000000000000000000"));
  Crash(Loss::kProcess);
  Open();
  ASSERT_TRUE(Logged("waiting for disk space"));
  disk().SetQuota(kUnlimitedQuota);
  RunFor(seconds(10));
  // Puts the message below any segment that recovery scans to rebuild the queues or the index.
  AppendMany(300, {.keys = "k"});
  RunFor(seconds(10));
  Append({.keys = "k"});
  RunFor(seconds(10));
  Crash(Loss::kPower);
  Open();
  ExpectQueue("New", 0, {"kept"});
}

// Open transactions are known only from their arrivals.
TEST_F(FullDiskStartTest, NoSpaceForAnIndexFile_EveryRecordIsStillAnnouncedOnce) {
  options.queue_file_units = 1000;  // The only file to be created is an index file.
  options.segment_bytes = 256 * 1024;
  Open();
  AppendMany(10, {.keys = "k"});
  RunFor(seconds(10));
  RemoveFreeSpace();
  for (int i = 0; i < options.index_entries; ++i) Send({.keys = "k"});
  RunFor(seconds(3));
  ASSERT_TRUE(Logged("create an index file"));
  disk().SetQuota(kUnlimitedQuota);
  RunFor(seconds(5));
  const int64_t stored = store().Range({"T", 0})->max.value;
  ASSERT_GE(stored, options.index_entries);
  EXPECT_EQ(arrivals, NumberedBodies(static_cast<int>(stored), "T:0:"));
}

TEST_F(FullDiskStartTest, DerivedFilesMissing_RebuildsQueuesInMemory) {
  Open();
  FillUp(110'000);
  Crash(Loss::kProcess);
  StartProcess();
  for (const std::string& path : disk().Files()) {
    if (path.starts_with("/store/consumequeue/") || path.starts_with("/store/index/") ||
        path.starts_with("/store/orbitmq/")) {
      ASSERT_TRUE(files().Remove(path).ok());
    }
  }
  RemoveFreeSpace();
  Open();
  ExpectReadableAndRejecting();
  EXPECT_EQ(CountIndexed(), 0);
  ExpectRecoveryAfterSpaceFreed();
}

}  // namespace
}  // namespace orbitmq::store
