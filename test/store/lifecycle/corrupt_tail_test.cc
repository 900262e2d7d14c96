// SPDX-License-Identifier: Apache-2.0
// Recovery must not take the corruption of flushed data for a write that a crash interrupted.
#include <algorithm>
#include <functional>

#include "store/api/replicated_log.h"
#include "store/log/flush_mark.h"
#include "store/log/tail_backup.h"
#include "test/store/faulty_harness.h"
#include "test/store/replace_body.h"

namespace orbitmq::store {
namespace {

class CorruptTailTest : public StoreTest {
 protected:
  static constexpr char kLog[] = "/store/commitlog/00000000000000000000";
  static constexpr char kBootFile[] = "/store/orbitmq/boot";
  static constexpr size_t kSector = 512;
  static constexpr size_t kRecordBytes = 2 * kSector;
  static constexpr size_t kRecords = 4;

  // No checkpoint covers the records.
  void Fill(FlushMode mode = FlushMode::kSync) {
    options.flush_mode = mode;
    Open();
    RunFor(Millis(100));
    Overwrite(kBootFile, 0, "synced");
    RecordDraft empty{.bytes = {}, .record_count = 0, .crc = options.record_crc};
    AddToDraft({.body = ""}, empty);
    for (size_t i = 0; i < kRecords; ++i) {
      RunFor(Millis(2));
      Append({.body = std::string(kRecordBytes - empty.bytes.size(), static_cast<char>('a' + i))});
    }
  }
  void CopyTo(StoreHarness& copy) {
    copy.options = options;
    copy.RunFor(scheduler().now() - MonoTime{});
    copy.disk().CloneFrom(disk());
    copy.StartProcess();
  }
  // A supervisor restarts the broker, so the first attempt must not destroy the evidence.
  static void ExpectRefused(StoreHarness& copy) {
    const std::string before = copy.ReadFile(kLog);
    for (int attempt = 0; attempt < 2; ++attempt) {
      ASSERT_PRED_FORMAT2(testing::IsSubstring, "Replace this replica", copy.TryOpen().ToString());
      ASSERT_TRUE(copy.ReadFile(kLog) == before);
    }
  }
  void ExpectEachZeroedSectorRefused(const std::function<void(StoreHarness&)>& prepare = {}) {
    for (size_t at = 0; at < (kRecords - 1) * kRecordBytes; at += kSector) {
      SCOPED_TRACE(at);
      StoreHarness copy;
      CopyTo(copy);
      if (prepare) prepare(copy);
      copy.Overwrite(kLog, at, std::string(kSector, '\0'));
      ExpectRefused(copy);
    }
  }
  static bool LastRecordIsBackedUp(StoreHarness& harness) {
    return std::ranges::any_of(ListTailBackups(harness.files(), "/store"), [&](const TailBackup& backup) {
      return harness.ReadFile(backup.directory + "/commitlog/" + OffsetFileName(0)).find("dddd") !=
             std::string::npos;
    });
  }
};

TEST_F(CorruptTailTest, KilledRightAfterAFlush_KeepsTheLog) {
  Fill();
  Crash(Loss::kProcess);
  ExpectEachZeroedSectorRefused();
}

// mqstore takes a mark below the checkpoint for a stale one.
TEST_F(CorruptTailTest, Checkpoint_SyncsTheMark) {
  Fill();
  RunFor(2 * options.checkpoint_interval);
  Crash(Loss::kProcess);
  disk().Crash(sim::SimDisk::CrashMode::kNothing);
  StartProcess();
  EXPECT_EQ(FlushMark::Load(files(), options.root).value(), LogOffset{kRecords * kRecordBytes});
}

TEST_F(CorruptTailTest, StoreOfApachesBroker_KeepsTheLog) {
  Fill();
  ASSERT_TRUE(Close().ok());
  for (const bool crashed : {false, true}) {
    ExpectEachZeroedSectorRefused([crashed](StoreHarness& copy) {
      copy.RemoveTree("/store/orbitmq");
      if (crashed) copy.Overwrite("/store/abort", 0, "1");
    });
  }
}

TEST_F(CorruptTailTest, LastFlushedRecordIsZeroed_StartsAsAnIncompleteReplica) {
  Fill();
  Crash(Loss::kProcess);
  Open();
  EXPECT_EQ(ReadFile(kBootFile), "synced");
  Crash(Loss::kProcess);
  StartProcess();
  Overwrite(kLog, (kRecords - 1) * kRecordBytes, std::string(kRecordBytes, '\0'));
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), kRecords - 1);
  EXPECT_TRUE(Logged(" ERROR ", "flushed records"));
  EXPECT_EQ(ReadFile(kBootFile), "");
}

// On a replica, no range of the log is known to have record CRCs.
TEST_F(CorruptTailTest, ReplicaWithACorruptQueueId_DoesNotMisplaceTheMessage) {
  constexpr size_t kQueueIdLowByte = 15;
  Fill();
  Crash(Loss::kProcess);
  for (size_t record = 0; record < kRecords; ++record) {
    SCOPED_TRACE(record);
    StoreHarness copy;
    CopyTo(copy);
    ASSERT_TRUE(copy.files().Remove("/store/orbitmq/record_crc").ok());
    copy.disk().FlipBit(kLog, record * kRecordBytes + kQueueIdLowByte, 0);
    ExpectRefused(copy);
    copy.options.record_crc = RecordCrc::kNone;
    EXPECT_TRUE(copy.TryOpen().ok());
  }
}

TEST_F(CorruptTailTest, TruncatedFollower_DoesNotMissTheRemovedRecords) {
  Fill();
  options.follower = true;
  Reopen();
  bool truncated = false;
  store().replication().Truncate({kRecordBytes}, {0}, [&](const auto& done) { truncated = done.ok(); });
  scheduler().RunUntil(scheduler().now() + Millis(1000), [&] { return truncated; });
  Crash(Loss::kPower);
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 1u);
  EXPECT_FALSE(Logged("flushed records"));
}

TEST_F(CorruptTailTest, UnflushedRecordsAfterAHole_AreBackedUpDespiteAnyIoError) {
  Fill(FlushMode::kAsync);
  Crash(Loss::kProcess);
  for (const size_t hole : {kRecordBytes, kRecordBytes + kSector}) {
    for (uint64_t call = 1;; ++call) {
      const auto plan = std::make_shared<FaultyFiles::Plan>();
      FaultyHarness copy(plan);
      CopyTo(copy);
      copy.Overwrite(kLog, hole, std::string(kSector, '\0'));
      plan->fault.at = plan->calls + call;
      const bool opened = copy.TryOpen().ok();
      plan->fault.at = 0;
      if (!opened) copy.Open();
      ASSERT_TRUE(LastRecordIsBackedUp(copy)) << hole << " " << plan->first_failure;
      if (plan->first_failure.empty()) break;
    }
  }
}

// As in a store of 0.1.0. The first startup drops the checkpoint, because its last record is corrupt.
TEST_F(CorruptTailTest, CheckpointWithoutAMark_KeepsTheLog) {
  Fill();
  RunFor(std::chrono::seconds(6));
  Append({});
  Crash(Loss::kProcess);
  StartProcess();
  ASSERT_TRUE(files().Remove("/store/orbitmq/flushed").ok());
  disk().FlipBit(kLog, kRecords * kRecordBytes - kSector, 0);
  ExpectRefused(*this);
}

TEST_F(CorruptTailTest, TornBodyFullOfRecordHeads_IsNotSearchedToTheEnd) {
  constexpr int kHeads = 10'000;
  constexpr int64_t kBodyPosition = 88;
  constexpr size_t kLogOffsetPosition = 28;
  options.segment_bytes = 1 << 20;
  RecordDraft draft{.bytes = {}, .record_count = 0, .crc = options.record_crc};
  AddToDraft({}, draft);
  StoreBigEndian<int32_t>(draft.bytes.data(), 4 << 20);
  std::string body;
  for (int i = 0; i < kHeads; ++i) {
    StoreBigEndian<int64_t>(&draft.bytes[kLogOffsetPosition], kBodyPosition + std::ssize(body));
    body += draft.bytes.substr(0, kRecordHeadBytes);
  }
  Open();
  RunFor(Millis(100));
  Append({.body = std::string(body.size(), 'x')});
  ReplaceBody(files(), options.root, {0}, body);
  Crash(Loss::kProcess);
  const auto plan = std::make_shared<FaultyFiles::Plan>();
  FaultyHarness copy(plan);
  CopyTo(copy);
  copy.Overwrite(kLog, 0, std::string(kSector, '\0'));
  copy.Open();
  EXPECT_LT(plan->calls, uint64_t{kHeads});
}

TEST_F(CorruptTailTest, ClockSetBack_KeepsTheLog) {
  Fill();
  for (int checkpoints = 0; checkpoints < 2; ++checkpoints) {
    Append({.keys = "k"});
    RunFor(std::chrono::seconds(6));
  }
  Crash(Loss::kProcess);
  SetClockSkew(-std::chrono::minutes(10));
  Open();
  EXPECT_EQ(store().recovery().bounds_source, BoundsSource::kCheckpoint);
  Crash(Loss::kProcess);
  // Apache's checkpoint now counts as corrupt, so recovery scans the entire log.
  ExpectEachZeroedSectorRefused([](StoreHarness& copy) { copy.SetClockSkew(-std::chrono::hours(48)); });
}

// As on the first start with a store of Apache's broker. Reading a segment takes at least one call.
TEST_F(CorruptTailTest, IdleQueueAndNoCheckpoint_StartupReadsOnlyTheEndOfTheLog) {
  constexpr uint64_t kSegments = 200;
  options.queue_file_units = 1000;
  Open();
  Append({.topic = "idle"});
  AppendMany(kSegments, {.body = std::string(options.segment_bytes / 2, 'x'), .keys = "k"});
  ASSERT_TRUE(Close().ok());
  const auto calls_at_startup = [this](bool idle_queue) {
    const auto plan = std::make_shared<FaultyFiles::Plan>();
    FaultyHarness copy(plan);
    CopyTo(copy);
    copy.RemoveTree("/store/orbitmq");
    if (!idle_queue) copy.RemoveTree("/store/consumequeue/idle");
    const uint64_t before = plan->calls;
    copy.Open();
    return plan->calls - before;
  };
  EXPECT_LT(calls_at_startup(true), calls_at_startup(false) + kSegments / 2);
}

// As after Apache's broker has deleted a topic and created it again.
TEST_F(CorruptTailTest, QueueDirectoryWithoutFiles_StaysEmpty) {
  Fill();
  Append({.topic = "other", .keys = "k"});
  ASSERT_TRUE(Close().ok());
  StartProcess();
  RemoveTree("/store/orbitmq");
  ASSERT_TRUE(files().Remove("/store/consumequeue/T/0/" + OffsetFileName(0)).ok());
  Open();
  ExpectQueue("T", 0, {});
}

TEST_F(StoreTest, RestartAfterAFailedSync_TakesTheTailToTheDisk) {
  options.segment_bytes = 64 << 10;
  Open();
  AppendMany(5, {});
  RunFor(std::chrono::seconds(6));
  disk().FailSyncs(1);
  for (int i = 0; i < 10; ++i) Append({.body = std::string(4000, 'x')});
  RunFor(std::chrono::seconds(1));
  ASSERT_TRUE(store().writable().fatal());
  Crash(Loss::kProcess);
  Open();
  ASSERT_EQ(Bodies("T", 0).size(), 15u);
  Crash(Loss::kPower);
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 15u);
}

}  // namespace
}  // namespace orbitmq::store
