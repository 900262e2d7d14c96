// SPDX-License-Identifier: Apache-2.0
// Kills a follower while it truncates its log. Both OrbitMQ and Apache's broker must be able to open the
// directory afterwards.
#include "store/log/segment_file.h"
#include "test/store/log_shipping.h"

namespace orbitmq::store {
namespace {

class ResyncKillTest : public testing::Test {
 protected:
  void SetUp() override {
    leader_.options.record_crc = follower_.options.record_crc = RecordCrc::kWhole;
    follower_.options.follower = true;
    leader_.Open();
    follower_.Open();
    leader_.AppendMany(200, {});
    ReplicateLog(leader_, follower_);
    end_ = follower_.store().watermarks().appended;
    ASSERT_GT(end_.value, follower_.options.segment_bytes) << "the log must span several segments";
  }
  // Truncates about `bytes` from the log. With the default, the new end is inside the last segment.
  Status TruncateTail(int64_t bytes = 900) {
    const auto last = follower_.store().replication().FindRecordBeforeEnd(bytes);
    const auto before = follower_.store().replication().FindRecordBeforeEnd(bytes + 300);
    if (!last.ok() || !before.ok()) return last.ok() ? before.status() : last.status();
    truncate_at_ = *last;
    return AwaitStatus(follower_, [&](ReplicatedLog& log, Completion<Done> done) {
      log.Truncate(*last, RecordThatEndsAt(*before, *last), std::move(done));
    });
  }
  LogOffset RecordThatEndsAt(LogOffset from, LogOffset end) {
    for (LogOffset at = from;;) {
      const auto head = follower_.store().replication().ReadLog(at, 8);
      const auto peek = PeekRecord(head->view());
      if (at + peek->total_bytes >= end) return at;
      at += peek->total_bytes;
    }
  }
  // Applies the checks of Apache 5.5.0 and 4.9.7: every entry must be a full-length file with a numeric name,
  // and 4.9.7 also rejects directories. The preallocated next segment is exempt. It can be empty only on the
  // simulated disk, which cannot create it atomically at full size (FileSystem::CreateWithSize).
  static std::vector<std::string> EntriesApacheRejects(FileSystem& files, const StoreOptions& options) {
    std::vector<std::string> rejected;
    const auto listed = files.List(Directory(options));
    for (const DirEntry& entry : *listed) {
      if (entry.size == 0 && &entry == &listed->back() && ParseOffsetFileName(entry.name)) continue;
      if (entry.is_directory || !ParseOffsetFileName(entry.name) ||
          static_cast<int64_t>(entry.size) != options.segment_bytes) {
        rejected.push_back(StrCat(entry.name, " of ", entry.size, " bytes"));
      }
    }
    return rejected;
  }
  static std::string Directory(const StoreOptions& options) {
    return options.commit_log_dir.empty() ? options.root + "/commitlog" : options.commit_log_dir;
  }
  // Opens a copy of the disk as a kill at this moment would leave it.
  void CheckKillImage() {
    StoreHarness killed(7);
    killed.options = follower_.options;
    killed.disk().CloneFrom(follower_.disk());
    killed.StartProcess();
    EXPECT_EQ(EntriesApacheRejects(killed.files(), killed.options), std::vector<std::string>());
    killed.Open();
    const LogOffset end = killed.store().watermarks().appended;
    // Segments are removed one at a time, newest first.
    const bool between = end > truncate_at_ && end < end_ && end.value % killed.options.segment_bytes == 0;
    EXPECT_TRUE(end == end_ || end == truncate_at_ || between) << end.value;
    between_seen_ += between ? 1 : 0;
    ++killed_count_;
  }

  StoreHarness leader_{1};
  StoreHarness follower_{2};
  LogOffset end_;
  LogOffset truncate_at_;
  int killed_count_ = 0;
  int between_seen_ = 0;
};

TEST_F(ResyncKillTest, KillDuringTruncation_BothBrokersCanOpenTheLog) {
  follower_.disk().SetObserver([this](const sim::SimDisk::Operation&) { CheckKillImage(); });
  const Status outcome = TruncateTail();
  follower_.disk().SetObserver({});
  ASSERT_TRUE(outcome.ok()) << outcome.ToString();
  EXPECT_EQ(follower_.store().watermarks().appended, truncate_at_);
  EXPECT_GE(killed_count_, 3);
}

TEST_F(ResyncKillTest, Truncation_WritesWhatItDrops_AndReadersKeepTheirBytes) {
  follower_.RunFor(std::chrono::seconds(10));
  const LogOffset last = *follower_.store().replication().FindRecordBeforeEnd(1);
  const Bytes held = *follower_.store().replication().ReadLog(last, 4096);
  const std::string before(held.view());
  uint64_t written_to_log = 0;
  follower_.disk().SetObserver([&, total = follower_.disk().counters().bytes_written](
                                   const sim::SimDisk::Operation& operation) mutable {
    const uint64_t now = follower_.disk().counters().bytes_written;
    if (operation.path.starts_with("/store/commitlog")) written_to_log += now - total;
    total = now;
  });
  ASSERT_TRUE(TruncateTail().ok());
  follower_.disk().SetObserver({});
  EXPECT_EQ(written_to_log, static_cast<uint64_t>(end_ - truncate_at_));
  EXPECT_EQ(held.view(), before);
}

TEST_F(ResyncKillTest, PowerLossDuringTruncation_KeepsAPrefix_AndAfterItNoTail) {
  follower_.RunFor(std::chrono::seconds(10));
  const auto end_after_power_loss = [this](uint64_t seed) {
    StoreHarness restarted(seed);
    restarted.options = follower_.options;
    restarted.disk().CloneFrom(follower_.disk());
    restarted.disk().Crash(seed % 2 == 0 ? sim::SimDisk::CrashMode::kSectors
                                         : sim::SimDisk::CrashMode::kMixed);
    const Status opened = restarted.TryOpen();
    EXPECT_TRUE(opened.ok()) << opened.ToString();
    return opened.ok() ? restarted.store().watermarks().appended : LogOffset{-1};
  };
  follower_.disk().SetObserver([&](const sim::SimDisk::Operation&) {
    for (uint64_t seed = 1; seed <= 6; ++seed) EXPECT_GE(end_after_power_loss(seed), truncate_at_) << seed;
  });
  ASSERT_TRUE(TruncateTail(5000).ok());
  follower_.disk().SetObserver({});
  for (uint64_t seed = 1; seed <= 6; ++seed) EXPECT_EQ(end_after_power_loss(seed), truncate_at_) << seed;
}

TEST_F(ResyncKillTest, KillDuringMultiSegmentTruncation_LeavesNoGap) {
  follower_.disk().SetObserver([this](const sim::SimDisk::Operation&) { CheckKillImage(); });
  const Status outcome = TruncateTail(end_.value - 2000);
  follower_.disk().SetObserver({});
  ASSERT_TRUE(outcome.ok()) << outcome.ToString();
  ASSERT_LT(truncate_at_.value, follower_.options.segment_bytes);
  EXPECT_EQ(follower_.store().watermarks().appended, truncate_at_);
  EXPECT_GE(between_seen_, 1) << "of " << killed_count_;
}

// A deposed master's last checkpoint is newer than the records that replace its truncated ones.
TEST(ResyncPowerLossTest, BeforeTheNextCheckpoint_QueuesAndIndexMatchTheNewRecords) {
  StoreHarness elected(1);
  StoreHarness deposed(2);
  deposed.options.follower = true;
  deposed.options.flush_mode = FlushMode::kSync;
  elected.Open();
  deposed.Open();
  elected.AppendMany(20, {.keys = "k"});
  ReplicateLog(elected, deposed);
  const LogOffset last_common = elected.Append({.topic = "Common"}).log_offsets.front();
  ReplicateLog(elected, deposed);
  const LogOffset common_end = deposed.store().watermarks().appended;
  ASSERT_TRUE(ChangeRole(deposed, LogRole::kLeader).ok());
  deposed.RunFor(std::chrono::minutes(1));
  deposed.AppendMany(10, {.keys = "k"}, "never replicated ");
  deposed.RunFor(std::chrono::seconds(10));
  ASSERT_TRUE(ChangeRole(deposed, LogRole::kFollower).ok());
  elected.AppendMany(20, {.keys = "new"}, "n");
  elected.AppendMany(300, {.keys = "k"}, "in later segments ");
  elected.Append({.topic = "Common"});  // If this unit survives, the queues seem to reach the end of the log.
  elected.WaitForDispatch();

  // Prevents the checkpoint that follows a truncation.
  deposed.disk().DenyCreate("/store/orbitmq/checkpoint.tmp");
  ASSERT_TRUE(AwaitStatus(deposed, [&](ReplicatedLog& log, Completion<Done> done) {
                log.Truncate(common_end, last_common, std::move(done));
              }).ok());
  deposed.RunFor(std::chrono::seconds(1));
  ReplicateLog(elected, deposed);
  deposed.RunFor(std::chrono::seconds(2));
  ASSERT_FALSE(deposed.files().Exists("/store/orbitmq/checkpoint"));

  for (uint64_t seed = 1; seed <= 30; ++seed) {
    StoreHarness restarted(seed);
    restarted.options = deposed.options;
    restarted.SetClockSkew(std::chrono::minutes(2));
    restarted.disk().CloneFrom(deposed.disk());
    restarted.disk().Crash();
    ASSERT_NO_FATAL_FAILURE(restarted.Open());
    EXPECT_EQ(restarted.store().watermarks().appended, elected.store().watermarks().appended);
    restarted.ExpectQueue("T", 0, elected.Bodies("T", 0));
    const auto found = restarted.store().Query({.topic = "T",
                                                .key = "new",

                                                .begin = FromEpochMillis(0),
                                                .end = FromEpochMillis(INT64_MAX)});
    EXPECT_EQ(found->records.partial().size(), 20u) << seed;
  }
}

// With many queues, a checkpoint takes so many steps that an entire truncation fits between them.
TEST_F(ResyncKillTest, TruncationDuringAnIncrementalCheckpoint_AFullOneFollows) {
  follower_.RunFor(std::chrono::milliseconds(100));
  for (QueueId id = 0; id < 4096; ++id) leader_.Send({.topic = "Many", .queue_id = id});
  leader_.RunFor(std::chrono::seconds(1));
  ReplicateLog(leader_, follower_);
  ASSERT_TRUE(DropTopic(follower_, "T", end_).ok());  // Begins a checkpoint.
  ASSERT_TRUE(TruncateTail().ok());
  follower_.RunFor(std::chrono::seconds(2));
  follower_.Crash(StoreHarness::Loss::kPower);
  follower_.Open();
  EXPECT_EQ(follower_.store().recovery().bounds_source, BoundsSource::kCheckpoint);
  EXPECT_EQ(follower_.store().watermarks().appended, truncate_at_);
}

}  // namespace
}  // namespace orbitmq::store
