// SPDX-License-Identifier: Apache-2.0
// Startup with missing log files, for example because their disk is not mounted. It must fail without
// changing anything, so that the store is intact when the files return.
#include "test/store/log_shipping.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

using std::chrono::seconds;

constexpr char kLog[] = "/log/commitlog";

class MissingLogTest : public StoreTest {
 protected:
  enum class Exit : uint8_t { kClean, kCrash };
  MissingLogTest() { options.commit_log_dir = kLog; }

  // Writes several segments and a checkpoint, and saves a copy of the disk in `intact_`.
  void Fill(Exit exit) {
    Open();
    AppendMany(300, {.keys = "key"});
    WaitForDispatch();
    RunFor(seconds(6));
    if (exit == Exit::kClean) {
      ASSERT_TRUE(Close().ok());
    } else {
      Crash(Loss::kProcess);
    }
    intact_.CloneFrom(disk());
    StartProcess();
    const auto log = files().List(kLog);
    ASSERT_TRUE(log.ok());
    ASSERT_GE(log->size(), 3u);
    log_ = *log;
  }
  void Remove(size_t first, size_t end) {
    for (size_t i = first; i < end; ++i) {
      ASSERT_TRUE(files().Remove(StrCat(kLog, "/", log_[i].name)).ok());
    }
  }
  void ExpectRejection(std::string_view what) {
    const auto before = disk().Files();
    const Status rejected = TryOpen();
    EXPECT_EQ(rejected.code(), StatusCode::kNotFound) << rejected.ToString();
    for (const std::string_view part : {what, std::string_view(kLog), std::string_view("--accept-missing")}) {
      EXPECT_NE(rejected.text().find(part), std::string_view::npos) << part << " in " << rejected.ToString();
    }
    auto after = disk().Files();
    std::erase(after, "/store/lock");
    std::vector<std::string> expected(before.begin(), before.end());
    std::erase(expected, "/store/lock");
    EXPECT_EQ(std::vector<std::string>(after.begin(), after.end()), expected);
  }
  void ExpectIntactAfterRestore() {
    env_.reset();
    disk().CloneFrom(intact_);
    Open();
    ExpectQueue("T", 0, NumberedBodies(300));
  }

  sim::SimDisk intact_{5};
  std::vector<DirEntry> log_;
};

TEST_F(MissingLogTest, NotMounted_FailsToOpenAndIsIntactAfterMount) {
  for (const Exit exit : {Exit::kClean, Exit::kCrash}) {
    SCOPED_TRACE(exit == Exit::kClean ? "clean" : "crash");
    Fill(exit);
    RemoveTree("/log");
    ExpectRejection("commit log is missing");
    EXPECT_FALSE(files().Exists("/log")) << "nothing may be created under the mount point";
    ExpectIntactAfterRestore();
    Crash(Loss::kProcess);
    disk().CloneFrom(sim::SimDisk(1));
  }
}

// Like a store written by Apache's broker: no OrbitMQ checkpoint, and in the worst case only the queues.
TEST_F(MissingLogTest, OnlyApacheFilesReferToLog_FailsToOpen) {
  Fill(Exit::kCrash);
  RemoveTree("/log");
  RemoveTree("/store/orbitmq");
  ExpectRejection("the checkpoint refers");
  ASSERT_TRUE(files().Remove("/store/checkpoint").ok());
  (void)files().Remove("/store/checkpoint.bak");
  ExpectRejection("the queues in consumequeue refer");
  ExpectIntactAfterRestore();
}

TEST_F(MissingLogTest, LastSegmentsMissing_FailsToOpen) {
  Fill(Exit::kClean);
  Remove(1, log_.size());
  ExpectRejection("the end of the commit log is missing");
  RemoveTree("/store/orbitmq");
  ExpectRejection("the queues in consumequeue refer");
  ExpectIntactAfterRestore();
}

// As if they had expired, or an operator had removed them because of corruption.
TEST_F(MissingLogTest, FirstSegmentsMissing_ReadsTheRest) {
  Fill(Exit::kClean);
  Remove(0, 1);
  Open();
  WaitForDispatch();
  const auto bodies = Bodies("T", 0);
  ASSERT_FALSE(bodies.empty());
  EXPECT_LT(bodies.size(), 300u);
  EXPECT_EQ(bodies.back(), "m299");
}

TEST_F(MissingLogTest, AcceptMissing_StartsEmpty_AndTheNextStartNeedsNoFlag) {
  Fill(Exit::kClean);
  RemoveTree("/log");
  options.accept_missing_log = true;
  Open();
  ExpectQueue("T", 0, {});
  Append({.body = "new"});
  options.accept_missing_log = false;
  Reopen();
  ExpectQueue("T", 0, {"new"});
  Crash(Loss::kProcess);
  Open();
  ExpectQueue("T", 0, {"new"});
}

// The old disk returns after the store ran without it, so its log no longer matches the queues.
TEST_F(MissingLogTest, LogDoesNotMatchQueues_FailsToOpenAndEitherLogStaysUsable) {
  Fill(Exit::kClean);
  options.commit_log_dir = "/new/commitlog";
  options.accept_missing_log = true;
  Open();
  for (const int count : {1, 400}) {  // The new log is first shorter than the old one, then longer.
    SCOPED_TRACE(count);
    const std::vector<std::string> before = Bodies("T", 0);
    AppendMany(count, {.keys = "a longer key"}, "new");
    WaitForDispatch();
    const std::vector<std::string> now = Bodies("T", 0);
    ASSERT_EQ(now.size(), before.size() + static_cast<size_t>(count));
    ASSERT_TRUE(Close().ok());
    StartProcess();
    options.accept_missing_log = false;
    options.commit_log_dir = kLog;
    for (int start = 0; start < 2; ++start) {
      const Status rejected = TryOpen();
      EXPECT_EQ(rejected.code(), StatusCode::kCorrupt) << rejected.ToString();
      EXPECT_NE(rejected.text().find("built from a different log"), std::string::npos) << rejected.ToString();
    }
    options.commit_log_dir = "/new/commitlog";
    Open();
    ExpectQueue("T", 0, now);
  }
  ASSERT_TRUE(Close().ok());
  StartProcess();
  RemoveTree("/store/consumequeue");  // As mqstore repair does.
  options.commit_log_dir = kLog;
  Open();
  ExpectQueue("T", 0, NumberedBodies(300));
}

TEST_F(MissingLogTest, StoreThatNeverHadAMessage_Starts) {
  for (const Exit exit : {Exit::kClean, Exit::kCrash}) {
    Open();
    RunFor(seconds(6));
    if (exit == Exit::kClean) {
      ASSERT_TRUE(Close().ok());
    } else {
      Crash(Loss::kProcess);
    }
    StartProcess();
    RemoveTree("/log");
    Open();
    EXPECT_EQ(Append({}).queue_offset.value, 0);
    Crash(Loss::kProcess);
    disk().CloneFrom(sim::SimDisk(1));
  }
}

// A follower discards its log deliberately. A kill during that must not look like a missing disk.
TEST_F(MissingLogTest, KilledWhileFollowerDiscardsLog_Opens) {
  for (const int64_t begin : {int64_t{0}, int64_t{10}}) {
    StoreHarness follower(3);
    follower.options.follower = true;
    follower.options.record_crc = RecordCrc::kNone;
    StoreHarness leader(4);
    leader.options.record_crc = RecordCrc::kNone;
    leader.Open();
    leader.AppendMany(300, {.keys = "key"});
    follower.Open();
    ReplicateLog(leader, follower);
    follower.RunFor(seconds(6));
    int killed = 0;
    follower.disk().SetObserver([&](const sim::SimDisk::Operation&) {
      StoreHarness image(7);
      image.options = follower.options;
      image.disk().CloneFrom(follower.disk());
      const Status opened = image.TryOpen();
      ASSERT_TRUE(opened.ok()) << opened.ToString();
      // A queue of the old log would reject the records of the new one.
      if (image.store().watermarks().min.value > 0) {
        EXPECT_FALSE(image.store().Range({"T", 0}));
      }
      ++killed;
    });
    const Status ended = AwaitStatus(follower, [&](ReplicatedLog& log, Completion<Done> done) {
      log.ResetTo({begin * follower.options.segment_bytes}, std::move(done));
    });
    follower.disk().SetObserver({});
    EXPECT_TRUE(ended.ok()) << ended.ToString();
    EXPECT_GT(killed, 5);
    EXPECT_EQ(follower.store().watermarks().appended.value, begin * follower.options.segment_bytes);
    EXPECT_EQ(follower.store().watermarks().min.value, begin * follower.options.segment_bytes);
  }
}

}  // namespace
}  // namespace orbitmq::store
