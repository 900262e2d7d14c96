// SPDX-License-Identifier: Apache-2.0
// Disk errors while a follower truncates its log. Either nothing is truncated and the next attempt succeeds,
// or the store rejects writes until it is restarted. It must never resume replication with queues from the
// old log.
#include <tuple>

#include "store/log/tail_backup.h"
#include "test/store/faulty_harness.h"
#include "test/store/log_shipping.h"

namespace orbitmq::store {
namespace {

enum class ResyncKind : uint8_t { kTruncateTail, kDiscardAll };

// A leader, and a follower with a faulty disk whose log diverged while it was temporarily a leader.
class DivergedStores {
 public:
  explicit DivergedStores(ResyncKind kind) : kind_(kind) {
    follower_.options.follower = true;
    leader_.Open();
    follower_.Open();
    leader_.AppendMany(100, {.keys = "k"});
    leader_.AppendMany(20, {.topic = "Other", .queue_id = 3});
    ReplicateLog(leader_, follower_);
    common_end_ = follower_.store().watermarks().appended;
    EXPECT_TRUE(ChangeRole(follower_, LogRole::kLeader).ok());
    // Use a different record size from the leader's, so that record boundaries do not coincide.
    follower_.AppendMany(150, {.keys = "k"}, "a stray message ");
    follower_.AppendMany(9, {.topic = "Diverged"});
    EXPECT_TRUE(ChangeRole(follower_, LogRole::kFollower).ok());
    follower_.RunFor(std::chrono::seconds(2));  // Until the queue units are in their files.
    leader_.AppendMany(60, {.keys = "k"}, "other");
    leader_.AppendMany(20, {.topic = "Other", .queue_id = 3}, "other");
    leader_.WaitForDispatch();
  }

  // Like a real follower, does nothing if its log is a prefix of the leader's.
  Status Resync() {
    if (IsPrefixOfLeader()) return {};
    return AwaitStatus(follower_, [&](ReplicatedLog& log, Completion<Done> done) {
      if (kind_ == ResyncKind::kDiscardAll) return log.ResetTo({0}, std::move(done));
      log.Truncate(common_end_, LastCommon(), std::move(done));
    });
  }
  Status ReplicateOneRecord() {
    const LogOffset at = follower_.store().watermarks().appended;
    const auto bytes = leader_.store().replication().ReadLog(at, 4096);
    if (!bytes.ok()) return bytes.status();
    const auto record = static_cast<size_t>(PeekRecord(bytes->view())->total_bytes);
    std::optional<Status> ended;
    ReplicaChunk chunk{.begin = at, .last_record = at, .bytes = std::string(bytes->view().substr(0, record))};
    follower_.store().replication().AppendReplica(
        std::move(chunk), [&ended](const Result<LogOffset>& end) { ended = end.status(); });
    follower_.scheduler().RunUntil(follower_.scheduler().now() + std::chrono::seconds(5),
                                   [&ended] { return ended.has_value(); });
    return ended.value_or(Status(StatusCode::kTimeout, "timed out"));
  }
  // Resyncs if necessary. Returns true if the follower can then replicate a record.
  bool CanReplicate() { return Resync().ok() && ReplicateOneRecord().ok(); }
  void KillAndOpen() {
    follower_.Crash(StoreHarness::Loss::kProcess);
    follower_.ResetWrappers();
    follower_.Open();
  }
  void CloseAndOpen() {
    ASSERT_TRUE(follower_.Close().ok());
    follower_.ResetWrappers();
    follower_.Open();
  }
  void ExpectSameQueues() {
    follower_.WaitForDispatch();
    EXPECT_EQ(follower_.Bodies("T", 0), leader_.Bodies("T", 0));
    EXPECT_EQ(follower_.Bodies("Other", 3), leader_.Bodies("Other", 3));
    EXPECT_EQ(follower_.Bodies("Diverged", 0), std::vector<std::string>());
    EXPECT_EQ(follower_.store().watermarks().appended, leader_.store().watermarks().appended);
  }

  StoreHarness& leader() { return leader_; }
  FaultyHarness& follower() { return follower_; }
  FaultyFiles::Plan& plan() { return *plan_; }

 private:
  bool IsPrefixOfLeader() {
    const LogOffset end = follower_.store().watermarks().appended;
    return end <= common_end_;
  }
  LogOffset LastCommon() {
    LogOffset last;
    for (LogOffset at; at < common_end_;) {
      const auto head = leader_.store().replication().ReadLog(at, 8);
      last = at;
      at += PeekRecord(head->view())->total_bytes;
    }
    return last;
  }

  const ResyncKind kind_;
  std::shared_ptr<FaultyFiles::Plan> plan_ = std::make_shared<FaultyFiles::Plan>();
  StoreHarness leader_{1};
  FaultyHarness follower_{plan_, 2};
  LogOffset common_end_;
};

TEST(ResyncFailureTest, NoSpaceForBackup_LogIsUnchangedAndRetrySucceeds) {
  DivergedStores stores(ResyncKind::kTruncateTail);
  const Watermarks before = stores.follower().store().watermarks();
  const auto bodies = stores.follower().Bodies("T", 0);
  stores.follower().disk().SetQuota(0);
  const Status outcome = stores.Resync();
  EXPECT_EQ(outcome.code(), StatusCode::kResourceExhausted) << outcome.ToString();
  EXPECT_FALSE(outcome.fatal());
  EXPECT_EQ(stores.follower().store().watermarks().appended, before.appended);
  EXPECT_EQ(stores.follower().Bodies("T", 0), bodies);
  stores.follower().disk().SetQuota(uint64_t{1} << 40);
  const Status resynced = stores.Resync();
  ASSERT_TRUE(resynced.ok()) << resynced.ToString();
  ReplicateLog(stores.leader(), stores.follower());
  stores.ExpectSameQueues();
}

TEST(ResyncFailureTest, TailBackup_IsKeptUntilDiskFillsUp) {
  DivergedStores stores(ResyncKind::kTruncateTail);
  StoreHarness& follower = stores.follower();
  const LogOffset end = follower.store().watermarks().appended;
  ASSERT_TRUE(stores.Resync().ok());
  const auto backups = ListTailBackups(follower.files(), follower.options.root);
  ASSERT_EQ(backups.size(), 1u);
  EXPECT_EQ(backups[0].begin, follower.store().watermarks().appended);
  EXPECT_EQ(backups[0].end, end);
  follower.RunFor(std::chrono::seconds(30));
  EXPECT_EQ(ListTailBackups(follower.files(), follower.options.root).size(), 1u);
  follower.disk().SetSpaceLimit(follower.disk().UsedBytes() * 100 / 80);
  follower.RunFor(std::chrono::seconds(3));
  EXPECT_TRUE(ListTailBackups(follower.files(), follower.options.root).empty());
  EXPECT_FALSE(follower.files().Exists(backups[0].directory));
}

TEST(ResyncFailureTest, DiskAboveRatio_TruncatesWithoutBackup) {
  DivergedStores stores(ResyncKind::kTruncateTail);
  StoreHarness& follower = stores.follower();
  follower.disk().SetSpaceLimit(follower.disk().UsedBytes() * 100 / 80);
  ASSERT_TRUE(stores.Resync().ok());
  EXPECT_TRUE(ListTailBackups(follower.files(), follower.options.root).empty());
}

class ResyncFaultTest : public testing::TestWithParam<std::tuple<ResyncKind, Fault>> {};

TEST_P(ResyncFaultTest, ErrorAtAnyCall_StoreStopsOrRetrySucceeds) {
  const auto [kind, fault] = GetParam();
  int stopped = 0;
  for (uint64_t call = 1; !testing::Test::HasFailure(); ++call) {
    DivergedStores stores(kind);
    const LogOffset before = stores.follower().store().watermarks().appended;
    const uint64_t calls = stores.plan().calls;
    stores.plan().fault = fault;
    stores.plan().fault.at = calls + call;
    const Status outcome = stores.Resync();
    if (stores.plan().calls < calls + call) break;
    stores.plan().fault = {};
    SCOPED_TRACE(StrCat("call ", call, ", ", stores.plan().first_failure, ": ", outcome.ToString()));
    if (outcome.fatal()) {
      ++stopped;
      EXPECT_FALSE(stores.CanReplicate());
    } else if (!outcome.ok()) {
      EXPECT_EQ(stores.follower().store().watermarks().appended, before);
    }
    if (!stores.CanReplicate()) {
      stores.KillAndOpen();
      ASSERT_TRUE(stores.CanReplicate());
    }
    ReplicateLog(stores.leader(), stores.follower());
    stores.ExpectSameQueues();
    stores.CloseAndOpen();
    stores.ExpectSameQueues();
  }
  EXPECT_GT(stopped, 0);
}

INSTANTIATE_TEST_SUITE_P(ResyncKind, ResyncFaultTest,
                         testing::Combine(testing::Values(ResyncKind::kTruncateTail, ResyncKind::kDiscardAll),
                                          testing::Values(Fault{}, Fault{.error = Fault::Error::kSpace},
                                                          Fault{.burst = 5})));

}  // namespace
}  // namespace orbitmq::store
