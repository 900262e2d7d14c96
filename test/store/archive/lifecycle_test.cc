// SPDX-License-Identifier: Apache-2.0
// When the store uploads, expires and deletes.
#include <string>
#include <vector>

#include "store/api/store_files.h"
#include "test/store/archive/archive_harness.h"

namespace orbitmq::store {
namespace {

using testing::IsSubstring;

TEST_F(ArchiveTest, Outage_KeepsTheSegmentsAndReportsTheLag) {
  ArchiveSegments(1);
  for (const BucketFault fault :
       {BucketFault::kFail, BucketFault::kHang, BucketFault::kLoseResponse, BucketFault::kApplyLate}) {
    bucket_.behavior.fault_of = [fault](const sim::BucketRequest& request) {
      return request.operation == BucketOperation::kPut ? fault : BucketFault::kNone;
    };
    AddSegments(2);
    RunFor(minutes(4));
    EXPECT_EQ(FirstLocalSegment(), LastSegment() - 2);
    EXPECT_EQ(Report().lag_bytes, 2 * options.segment_bytes);
    EXPECT_GE(Report().lag, minutes(4));
    EXPECT_NE(Report().upload.current, "");
    bucket_.behavior.fault_of = {};
    AwaitLocalDeletion();
    EXPECT_EQ(Report().upload.current, "");
  }
  EXPECT_EQ(Replay(), "0-89");
  EXPECT_EQ(Report().gap_bytes + Report().lag_bytes, 0);
}

TEST_F(ArchiveTest, Outage_ExpiredSegments_LeaveTheDisk) {
  ArchiveSegments(1);
  SetReserveTime("U", hours(1000));
  SetFault(BucketFault::kFail);
  AddSegments(3);
  AddSegments(1, {"T", "U"});
  Pass(hours(71));
  EXPECT_EQ(FirstLocalSegment(), 1);
  Pass(hours(2));
  EXPECT_EQ(FirstLocalSegment(), 4);
  EXPECT_EQ(Report().gap_bytes, 0);
}

TEST_F(ArchiveTest, Outage_Restart_KnowsTheArchive) {
  ArchiveSegments(2);
  SetFault(BucketFault::kFail);
  Crash(Loss::kPower);
  Start();
  Add(5);
  EXPECT_EQ(store().Range({"T", 0})->min.value, 0);
  EXPECT_EQ(Replay(), "stuck");
  EXPECT_EQ(Replay({"T", 0}, {20}), "20-24");
  EXPECT_NE(Report().access.current, "");
}

TEST_F(ArchiveTest, FullDisk_ForcedDeletion_LeavesAReportedGapAndUploadsContinue) {
  ArchiveSegments(2);
  SetFault(BucketFault::kFail);
  AddSegments(2);
  disk().OccupyPercent(87);
  AwaitLocalDeletion();
  disk().OccupyPercent(0);
  AddSegments(2);
  SetFault(BucketFault::kNone);
  EXPECT_EQ(Replay(), "0-19 40-59");
  AwaitLocalDeletion();
  for (const int from : {20, 39}) {
    Start();
    EXPECT_EQ(Replay({"T", 0}, {from}), "40-59");
    EXPECT_EQ(Replay(), "0-19 40-59");
  }
  EXPECT_EQ(Report().gap_bytes, 2 * options.segment_bytes);
  EXPECT_TRUE(Logged("tiered storage has a gap"));
}

TEST_F(ArchiveTest, FullDisk_PowerLossAfterAForcedDeletion_ReusesNoOffset) {
  options.checkpoint_interval = seconds(30);
  Start();
  SetFault(BucketFault::kFail);
  AddSegments(1);
  disk().OccupyPercent(87);
  AwaitLocalDeletion();
  Crash(Loss::kPower);
  Start();
  EXPECT_EQ(store().Range({"T", 0}).value_or(OffsetRange{}).max.value, 10);
}

TEST_F(ArchiveTest, FullDisk_NoForcedDeletion_RejectsSendsAndLosesNothing) {
  options.delete_unexpired = false;
  options.retention_bytes = 0;
  Start();
  AddSegments(2);
  RunFor(seconds(5));
  SetFault(BucketFault::kFail);
  AddSegments(2);
  ASSERT_EQ(FirstLocalSegment(), 0);
  disk().OccupyPercent(92);
  RunFor(minutes(1));
  EXPECT_EQ(FirstLocalSegment(), 2);
  EXPECT_EQ(Await(Send(TestMessage{})).status().reason(), Reason::kDiskFull);
  SetFault(BucketFault::kNone);
  AwaitLocalDeletion();
  EXPECT_EQ(Replay(), "0-39");
  EXPECT_EQ(Report().gap_bytes, 0);
}

TEST_F(ArchiveTest, Upload_Interrupted_LeavesOrphansThatAreListedAndExpire) {
  Start();
  AddSegments(1);
  ASSERT_TRUE(scheduler_.RunUntil(scheduler_.now() + minutes(1), [&] { return DataObjects() == 1; }));
  const std::string orphan = KeyOf(0, "0");
  Start();
  AwaitLocalDeletion();
  const auto orphans = Verify().value().orphans;
  ASSERT_EQ(orphans.size(), 1u);
  EXPECT_EQ(orphans[0].key, orphan);
  Pass(hours(73));
  EXPECT_EQ(bucket_.objects.size(), 1u) << "only the marker";
}

TEST_F(ArchiveTest, Upload_InterruptedAndNeverRepeated_LeavesNoOrphans) {
  Start();
  AddSegments(1);
  ASSERT_TRUE(scheduler_.RunUntil(scheduler_.now() + minutes(1), [&] { return DataObjects() == 1; }));
  const std::string key = KeyOf(0, "0");
  host_.skew += hours(100);
  Start();
  RunFor(minutes(1));
  EXPECT_EQ(DataObjects(), 0);
  bucket_.objects[key] = "a request that arrives late";
  Pass(hours(1));
  EXPECT_EQ(DataObjects(), 0);
}

TEST_F(ArchiveTest, ClockJumps_ExpiresNothingUntilTheDelayHasPassed) {
  options.clock_jump_delay = minutes(10);
  Start();
  AddSegments(1);
  RunFor(minutes(1));
  const auto objects = DataObjects();
  ASSERT_GT(objects, 0);
  Pass(hours(1000));
  RunFor(minutes(8));
  EXPECT_EQ(store().Range({"T", 0})->min.value, 0);
  EXPECT_EQ(DataObjects(), objects);
  RunFor(minutes(3));
  EXPECT_GT(store().Range({"T", 0})->min.value, 0);
}

TEST_F(ArchiveTest, Upload_KeepsFailing_DoesNotFillTheBucket) {
  Start();
  bucket_.behavior.fault_of = [](const sim::BucketRequest& request) {
    return request.key.ends_with("manifest") && request.operation == BucketOperation::kPut
               ? BucketFault::kLoseResponse
               : BucketFault::kNone;
  };
  AddSegments(1);
  RunFor(minutes(3));
  EXPECT_GT(Report().upload.count, 10);
  EXPECT_LE(bucket_.objects.size(), 3u);
}

TEST_F(ArchiveTest, Expiry_HidesFirstAndDeletesAfterTheDelay) {
  deletion_delay_ = hours(8);
  ArchiveSegments(2);
  Pass(hours(40));
  ArchiveSegments(1);
  ASSERT_EQ(Replay(), "0-29");
  Pass(hours(33));
  EXPECT_EQ(store().Range({"T", 0})->min.value, 20);
  EXPECT_EQ(Replay(), "20-29");
  EXPECT_EQ(Report().topics.at(0).bytes, std::ssize(bucket_.objects[KeyOf(2, "0")]));
  Pass(hours(7));
  EXPECT_EQ(Requests(BucketOperation::kDelete), 0);
  Start();
  Pass(hours(4));
  EXPECT_EQ(bucket_.objects.size(), 3u);
  EXPECT_EQ(Replay(), "20-29");
}

TEST_F(ArchiveTest, Expiry_MissingManifest_DoesNotStopIt) {
  ArchiveSegments(3);
  bucket_.objects.erase(KeyOf(0, "manifest"));
  Pass(hours(40));
  ArchiveSegments(1);
  Pass(hours(33));
  EXPECT_EQ(Replay(), "30-39");
  EXPECT_EQ(DataObjects(), 1);
}

TEST_F(ArchiveTest, ReserveTime_LongerThanTheLocalTime_DoesNotHoldTheLog) {
  options.retention_bytes = 0;
  times_["T"] = hours(1000);
  Start();
  AddSegments(2, {"T", "U"});
  Pass(hours(0));
  ASSERT_EQ(FirstLocalSegment(), 0);
  Pass(hours(999));
  store().DeleteExpired();
  AwaitLocalDeletion();
  EXPECT_EQ(store().topic_retention().override_count(), 0);
  EXPECT_EQ(Replay(), "0-19");
  EXPECT_EQ(Replay({"U", 0}), "");
  EXPECT_EQ(DataObjects(), 2);
  Pass(hours(2));
  EXPECT_EQ(Replay(), "");
  EXPECT_EQ(DataObjects(), 0);
}

TEST_F(ArchiveTest, ReserveTime_ShorterThanTheLocalTime_HidesInBothTiersForGood) {
  options.retention_bytes = 0;
  times_["T"] = hours(3);
  Start();
  AddSegments(1);
  Add(5);
  Pass(hours(2));
  AddSegments(1);
  Pass(hours(0));
  Pass(hours(2));
  EXPECT_EQ(Replay(), "15-24");
  SetReserveTime("T", hours(1000));
  options.retention_bytes = 1;
  Start();
  AwaitLocalDeletion();
  EXPECT_EQ(Replay(), "15-24");
}

TEST_F(ArchiveTest, ReserveTime_ChangedAfterTheUpload_Applies) {
  times_ = {{"T", hours(2)}, {"U", hours(1000)}};
  ArchiveSegments(2, {"T", "U"});
  SetReserveTime("T", hours(1000));
  SetReserveTime("U", hours(2));
  Pass(hours(500));
  EXPECT_EQ(Replay(), "0-19");
  EXPECT_EQ(Replay({"U", 0}), "");
}

TEST_F(ArchiveTest, DefaultRetention_ShorterAtTheNextMaster_AppliesOnlyIfLoweredThere) {
  ArchiveSegments(2);
  Crash(Loss::kProcess);
  default_retention_ = hours(1);
  Start();
  Pass(hours(10));
  EXPECT_EQ(Replay(), "0-19");
  EXPECT_PRED_FORMAT2(IsSubstring, "tieredStoreFileReservedTime=72", Report().cleanup.current);
  for (const int time : {72, 1}) {
    default_retention_ = hours(time);
    RunFor(minutes(1));
    EXPECT_EQ(Report().cleanup.current, "");
  }
  EXPECT_EQ(Replay(), "");
}

TEST_F(ArchiveTest, ConsumeQueuesLost_QueueIdleSinceAGap_ReusesNoOffset) {
  ArchiveSegments(1);
  SetFault(BucketFault::kFail);
  AddSegments(1);
  disk().OccupyPercent(87);
  AwaitLocalDeletion();
  RunFor(seconds(5));
  Crash(Loss::kProcess);
  StartProcess();
  RemoveTree("/store/consumequeue");
  Start();
  EXPECT_EQ(store().Range({"T", 0}).value().max.value, 20);
}

// As after mqstore repair, the rebuilt queue lacks its last record, which is both local and archived.
TEST_F(ArchiveTest, LastLocalRecordLost_QueueKeepsItsArchive) {
  options.record_crc = RecordCrc::kNone;
  const QueueKey queue{"the-topic", 0};
  ArchiveSegments(1, {queue.topic});
  options.retention_bytes = 0;
  Start();
  const LogOffset last = Add(2, queue);
  Seal();
  RunFor(seconds(10));
  ASSERT_TRUE(Close().ok());
  Crash(Loss::kProcess);
  StartProcess();
  const std::string path = "/store/commitlog/" + OffsetFileName(options.segment_bytes);
  disk().FlipBit(path, ReadFile(path).find(queue.topic, last.value % options.segment_bytes), 0);
  RemoveTree("/store/consumequeue");
  options.retention_bytes = 1;
  Start();
  EXPECT_EQ(store().Range(queue).value().max.value, 12);
  ArchiveSegments(1, {queue.topic});
  EXPECT_EQ(Replay(queue), "0-21");
}

TEST_F(ArchiveTest, DeletionOrPurge_HidesImmediatelyAndRemovesTheObjects) {
  ArchiveSegments(2, {"T", "U", "V"});
  ASSERT_EQ(Replay() + Replay({"U", 0}), "0-190-19");
  SetFault(BucketFault::kFail);
  ASSERT_TRUE(DeleteTopic("T").ok() && Purge("U").ok());
  EXPECT_EQ(Replay() + Replay({"U", 0}), "");
  EXPECT_EQ(Report().topics.size(), 1u);
  Start();
  EXPECT_EQ(Replay() + Replay({"U", 0}), "");
  SetFault(BucketFault::kNone);
  RunFor(minutes(1));
  EXPECT_EQ(DataObjects(), 2);
  EXPECT_EQ(Replay({"V", 0}), "0-19");
}

TEST_F(ArchiveTest, Purge_WhileAnotherQueueOfTheTopicIsCollected_RemovesTheirObject) {
  Start();
  Add(10, {"T", 1});
  Pass(hours(40));
  ArchiveSegments(1, {"T", "V"});
  bucket_.behavior.latency_min = bucket_.behavior.latency_max = seconds(2);
  const auto listings = Requests(BucketOperation::kList);
  host_.skew += hours(33);
  ASSERT_TRUE(Eventually([&] { return Requests(BucketOperation::kList) > listings; }));
  ASSERT_TRUE(Purge("T").ok());
  Seal();  // Causes a catalog during the listing.
  RunFor(minutes(2));
  EXPECT_EQ(DataObjects(), 1);
}

TEST_F(ArchiveTest, RecreatedTopic_AtAnyStageOfAnUpload_NeverShowsItsPredecessor) {
  bucket_.behavior.latency_min = bucket_.behavior.latency_max = Millis(250);
  for (int step = 0; step < 24; ++step) {
    const std::string topic = StrCat("T", step);
    ArchiveSegments(1, {topic});
    ASSERT_EQ(Replay({topic, 0}), "0-9");
    AddSegments(1, {topic});
    Add(5, {topic, 0});
    RunFor(step * Millis(150));
    ASSERT_TRUE((step % 2 == 0 ? DeleteTopic(topic) : Purge(topic)).ok());
    AddSegments(3, {topic});
    EXPECT_EQ(Replay({topic, 0}), "25-54") << step;
    AwaitLocalDeletion();
    EXPECT_EQ(Replay({topic, 0}), "25-54") << step;
  }
  Start();
  RunFor(minutes(2));
  for (int step = 0; step < 24; ++step) EXPECT_EQ(Replay({StrCat("T", step), 0}), "25-54") << step;
  EXPECT_EQ(DataObjects(), 24 * 3);
}

TEST_F(ArchiveTest, Deletions_TheNewestAreKeptWhileOlderDeadLettersExist) {
  ArchiveSegments(1, {"%DLQ%G"});
  for (int64_t i = options.segment_bytes / 2048; i >= 0; --i) {
    Add(1);
    ASSERT_TRUE(DeleteTopic(StrCat("T", i)).ok());
  }
  ArchiveSegments(1);
  Start();
  const MessageView first_record{};
  EXPECT_TRUE(store().DeletedSince("T0", first_record));
  EXPECT_FALSE(store().DeletedSince(StrCat("T", options.segment_bytes / 2048), first_record));
  ASSERT_TRUE(Purge("%DLQ%G").ok());
  RunFor(minutes(1));
  EXPECT_FALSE(store().DeletedSince("T0", first_record));
}

TEST_F(ArchiveTest, SharedObject_StaysUntilItsLastTopicIsGoneForTheDelay) {
  options.segment_bytes = 64 << 10;
  deletion_delay_ = hours(8);
  Start();
  for (int i = 0; i < 32; ++i) Add(2, {StrCat("large", i), 0});
  for (const char* topic : {"a", "b"}) Add(1, {topic, 0});
  ArchiveSegments(1, {});
  ASSERT_EQ(DataObjects(), 33);
  EXPECT_EQ(Verify(VerifyDepth::kPresence).value().objects, 34);
  ASSERT_TRUE(DeleteTopic("a").ok() && DeleteTopic("large7").ok());
  Pass(hours(0));
  Pass(hours(7));
  EXPECT_EQ(Replay({"b", 0}), "0-0");
  ASSERT_TRUE(DeleteTopic("b").ok());
  Pass(hours(0));
  Pass(hours(4));
  EXPECT_EQ(DataObjects(), 32);
  Pass(hours(7));
  EXPECT_EQ(DataObjects(), 31);
  EXPECT_TRUE(Verify().value().problems.empty());
}

TEST_F(ArchiveTest, UnconfirmedCatalog_DeletesNothingAndIsUndoneByATruncation) {
  options.needs_confirmation = true;
  ArchiveSegments(1);
  SetFault(BucketFault::kFail);
  AddSegments(1);
  RunFor(seconds(5));
  const LogOffset last_record = Add(1);
  RunFor(seconds(2));
  const LogOffset end = store().watermarks().appended;
  replicas_confirm_ = false;
  SetFault(BucketFault::kNone);
  RunFor(minutes(1));
  Start();  // Only recovery dispatches unconfirmed records.
  ASSERT_EQ(Report().topics.at(0).messages, 20);
  EXPECT_EQ(FirstLocalSegment(), 1);

  ASSERT_TRUE(ChangeRole(*this, LogRole::kFollower).ok());
  ASSERT_TRUE(
      Call<Done>([&](auto done) { store().replication().Truncate(end, last_record, std::move(done)); }).ok());
  EXPECT_EQ(Report().topics.at(0).messages, 10);
  ASSERT_TRUE(ChangeRole(*this, LogRole::kLeader).ok());
  replicas_confirm_ = true;
  SetFault(BucketFault::kFail);
  Add(9);
  RunFor(minutes(1));
  EXPECT_EQ(FirstLocalSegment(), 1);
  SetFault(BucketFault::kNone);
  ArchiveSegments(1);
  EXPECT_EQ(Replay(), "0-39");
}

TEST_F(ArchiveTest, MasterWithoutConfirmations_NeitherUploadsNorDeletes) {
  options.needs_confirmation = true;
  deletion_delay_ = hours(1);
  ArchiveSegments(2);
  Pass(hours(73));
  replicas_confirm_ = false;
  const auto before = bucket_.objects;
  Pass(hours(2));
  AddSegments(1);
  RunFor(minutes(1));
  EXPECT_TRUE(bucket_.objects == before);
  replicas_confirm_ = true;
  RunFor(minutes(1));
  EXPECT_EQ(DataObjects(), 1);
}

TEST_F(ArchiveTest, RestoreOrPause_LeavesTheBucketAloneUntilResumed) {
  const std::string marker = PathOf(options.root, StoreFile::kArchiveRestored);
  for (const bool restore : {true, false}) {
    ArchiveSegments(2, {"T", "U"});
    const auto before = bucket_.objects;
    if (restore) {
      Overwrite(marker, 0, "");
    } else {
      ASSERT_TRUE(Change(ArchiveChange::kPause).ok());
    }
    ASSERT_TRUE(DeleteTopic("U").ok());
    AddSegments(1);
    for (int restart = 0; restart < 2; ++restart) {
      Start();
      RunFor(minutes(1));
      EXPECT_TRUE(Report().paused && !files().Exists(marker) && bucket_.objects == before);
      EXPECT_EQ(Replay(), restore ? "0-29" : "0-59");
    }
    ASSERT_TRUE(Change(ArchiveChange::kResume).ok());
    RunFor(minutes(1));
    EXPECT_EQ(DataObjects(), restore ? 3 : 6);
  }
}

TEST_F(ArchiveTest, WrongOrMissingBucket_IsAnOutageThatNamesTheOption) {
  ArchiveSegments(2, {"T", "U"});
  for (sim::SimBucket* bucket : {&other_bucket_, static_cast<sim::SimBucket*>(nullptr)}) {
    StartWith(bucket);
    ASSERT_TRUE(Purge("U").ok());
    AddSegments(1);
    RunFor(minutes(1));
    EXPECT_EQ(Replay(), "stuck");
    EXPECT_EQ(FirstLocalSegment(), 2);
    EXPECT_PRED_FORMAT2(IsSubstring, "tieredStoreUrl", Report().access.current);
  }
  EXPECT_TRUE(other_bucket_.objects.empty());
  Start();
  RunFor(minutes(1));
  EXPECT_EQ(Replay(), "0-39");
  EXPECT_EQ(DataObjects(), 4);
}

TEST_F(ArchiveTest, LifecycleRuleRemovesTheMarker_UploadsContinue) {
  ArchiveSegments(2);
  const std::string marker = Report().directory + "archive";
  ASSERT_EQ(bucket_.objects.erase(marker), 1u);
  RunFor(minutes(2));
  EXPECT_EQ(Report().access.current, "");
  ArchiveSegments(1);
  EXPECT_TRUE(bucket_.objects.contains(marker));
  EXPECT_EQ(Replay(), "0-29");
}

TEST_F(ArchiveTest, LifecycleRuleEmptiesAnExpiredArchive_UploadsContinue) {
  deletion_delay_ = hours(1000);  // The catalog still lists the segments.
  ArchiveSegments(2);
  Pass(default_retention_ + hours(1));
  bucket_.objects.clear();
  ArchiveSegments(1);
  EXPECT_EQ(Replay(), "20-29");
  EXPECT_EQ(Report().gap_bytes, 0);
}

TEST_F(ArchiveTest, EmptiedBucket_WaitsUntilResumeGivesUpItsMessages) {
  ArchiveSegments(2);
  const auto elsewhere = std::exchange(bucket_.objects, {});
  AddSegments(1);
  RunFor(minutes(1));
  EXPECT_PRED_FORMAT2(IsSubstring, "--resume gives up the 20 archived messages", Report().access.current);
  ASSERT_TRUE(Change(ArchiveChange::kPause).ok());
  ASSERT_TRUE(Change(ArchiveChange::kResume).ok());
  RunFor(minutes(1));
  EXPECT_TRUE(bucket_.objects.empty());
  ASSERT_TRUE(Change(ArchiveChange::kResume).ok());
  AwaitLocalDeletion();
  bucket_.objects.insert(elsewhere.begin(), elsewhere.end());
  Pass(hours(2));
  EXPECT_EQ(Verify()->orphans.size(), elsewhere.size()) << "the address may merely have been wrong";
  EXPECT_EQ(Replay(), "20-29");
  EXPECT_EQ(Report().gap_bytes, 2 * options.segment_bytes);
  EXPECT_TRUE(Verify()->problems.empty());
}

TEST_F(ArchiveTest, Discard_ReleasesTheLogAndLeavesTheObjects) {
  ArchiveSegments(2);
  EXPECT_EQ(Change(ArchiveChange::kDiscard).code(), StatusCode::kFailedPrecondition);
  StartWith(nullptr);
  ASSERT_TRUE(Change(ArchiveChange::kDiscard).ok());
  EXPECT_EQ(Change(ArchiveChange::kResume).code(), StatusCode::kFailedPrecondition);
  Add(5);
  EXPECT_EQ(Replay(), "20-24");
  ArchiveSegments(1);
  Start();
  ArchiveSegments(1);
  EXPECT_EQ(Replay(), "35-44");
  EXPECT_EQ(Report().gap_bytes, 0);
  EXPECT_EQ(Verify().value().orphans.size(), 5u);
}

TEST_F(ArchiveTest, ConsumeQueuesLost_IdleQueue_KeepsItsArchive) {
  ArchiveSegments(2, {"T", "active", "deleted"});
  Add(1, {"active", 0});
  ASSERT_TRUE(DeleteTopic("deleted").ok());
  Crash(Loss::kProcess);
  StartProcess();
  RemoveTree("/store/consumequeue");
  Start();
  EXPECT_EQ(Replay(), "0-19");
  EXPECT_EQ(Replay({"active", 0}), "0-20");
  EXPECT_FALSE(store().Range({"deleted", 0}));
  ArchiveSegments(1);
  RunFor(minutes(1));
  Start();
  EXPECT_EQ(Replay(), "0-29");
}

TEST_F(ArchiveTest, PowerLoss_AtAnyStage_LosesNothing) {
  options.flush_mode = FlushMode::kSync;
  bucket_.behavior.latency_max = Millis(200);
  Start();
  for (int step = 0; step < 40; ++step) {
    const std::string idle = StrCat("idle", step);
    AddSegments(1, {"T", "active", idle});
    Add(1, {"active", 0});
    RunFor(step * Millis(100));
    Crash(Loss::kPower);
    Start();
    ASSERT_EQ(Replay({idle, 0}), "0-9") << step;
    ASSERT_EQ(Replay({"active", 0}), StrCat("0-", 11 * step + 10));
  }
  AwaitLocalDeletion();
  EXPECT_EQ(Replay(), "0-399");
  EXPECT_EQ(Report().gap_bytes, 0);
}

TEST_F(ArchiveTest, IdleArchive_WritesNothing) {
  ArchiveSegments(2);
  const LogOffset end = store().watermarks().appended;
  bucket_.history.clear();
  RunFor(minutes(10));
  EXPECT_EQ(store().watermarks().appended, end);
  EXPECT_LE(bucket_.history.size(), 10u);
}

}  // namespace
}  // namespace orbitmq::store
