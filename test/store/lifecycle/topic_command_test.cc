// SPDX-License-Identifier: Apache-2.0
#include <chrono>
#include <string>
#include <utility>

#include "common/message/lite_topic.h"
#include "store/api/topic_command.h"
#include "store/lifecycle/checkpoint.h"
#include "test/store/log_shipping.h"

namespace orbitmq::store {
namespace {

class TopicCommandTest : public StoreTest {
 protected:
  Pending SendCommand(const std::string& body) {
    RecordFields fields;
    fields.topic = names::kMetadataTopic;
    fields.queue_id = kTopicCommandQueue;
    fields.born_host = fields.store_host = *ParseHostAddress("127.0.0.1", 10911);
    fields.body = body;
    RecordDraft draft{.bytes = {}, .record_count = 0, .crc = options.record_crc};
    EXPECT_TRUE(AppendRecord(fields, draft).ok());
    return Send(std::move(draft), {std::string(names::kMetadataTopic), kTopicCommandQueue});
  }
  // T is deleted and created again within one batch of appends, and P is purged.
  void WriteCommands() {
    for (const char* topic : {"T", "P"}) {
      for (const QueueId id : {0, 1}) AppendMany(3, {.topic = topic, .queue_id = id}, "old");
    }
    Send({.body = "last old"});
    SendCommand("commit delete T");
    Send({.body = "new"});
    SendCommand("commit purge P");
    Append({.topic = "P", .body = "new"});
  }
  static void ExpectCommandsApplied(StoreHarness& harness) {
    harness.ExpectQueue("T", 0, {"new"});
    EXPECT_EQ(harness.store().Range({"T", 0})->min.value, 0);
    EXPECT_FALSE(harness.store().Range({"T", 1}));
    harness.ExpectQueue("P", 0, {"new"});
    EXPECT_EQ(harness.store().Range({"P", 0})->min.value, 3);
    harness.ExpectQueue("P", 1, {});
  }
};

TEST_F(TopicCommandTest, LeaderAndFollower_ApplyCommandAtItsLogOffset) {
  Open();
  WriteCommands();
  ExpectCommandsApplied(*this);
  StoreHarness follower(2);
  follower.options.follower = true;
  follower.Open();
  ReplicateLog(*this, follower);
  ExpectCommandsApplied(follower);
  follower.Reopen();
  ExpectCommandsApplied(follower);
}

TEST_F(TopicCommandTest, Expire_HidesBelowTheFloorOnceCommitted_AlsoInRecovery) {
  options.needs_confirmation = true;
  Open();
  for (const char* topic : {"T", "P", "Q"}) AppendMany(3, {.topic = topic}, "old");
  const int64_t floor = Append({.body = "new"}).log_offsets[0].value;
  SendCommand(StrCat("commit expire P ", floor, " T ", floor));
  SendCommand(StrCat("prepare expire Q ", floor));
  SendCommand(StrCat("commit expire Q ", floor + 1'000'000));
  SendCommand("commit expire Q");
  Append({.topic = "Other"});
  Crash(Loss::kProcess);
  options.needs_confirmation = false;
  Open();
  ExpectQueue("T", 0, {"new"});
  ExpectQueue("P", 0, {});
  EXPECT_EQ(store().Range({"Q", 0})->min.value, 0);
}

TEST_F(TopicCommandTest, CrashBeforeDispatch_RecoveryAppliesCommand) {
  options.needs_confirmation = true;
  Open();
  WriteCommands();
  ASSERT_EQ(store().watermarks().dispatched.value, 0);
  Crash(Loss::kProcess);
  options.needs_confirmation = false;
  Open();
  ExpectCommandsApplied(*this);
  EXPECT_EQ(Append({}).queue_offset.value, 1);
}

TEST_F(TopicCommandTest, QueuesAndDeletionListLost_AreRestoredFromLog) {
  Open();
  WriteCommands();
  WaitForDispatch();
  Crash(Loss::kProcess);
  StartProcess();
  for (const char* directory : {"/store/orbitmq", "/store/consumequeue"}) RemoveTree(directory);
  Open();
  ExpectCommandsApplied(*this);
}

TEST_F(TopicCommandTest, PreparedMalformedOrSentByAClient_HasNoEffect) {
  Open();
  AppendMany(2, {});
  for (const char* body : {"prepare delete T", "commit delete ", "commit drop T"}) SendCommand(body);
  Append({.topic = std::string(names::kMetadataTopic),
          .queue_id = kTopicCommandQueue,
          .body = "commit delete T"});
  Append({.body = "m2"});
  ExpectQueue("T", 0, NumberedBodies(3));
}

TEST_F(TopicCommandTest, DiskTooFullForSends_DeletionWithoutRecordSucceeds) {
  Open();
  AppendMany(3, {});
  disk().SetSpaceLimit(disk().UsedBytes() * 100 / 92);
  RunFor(std::chrono::seconds(2));
  ASSERT_FALSE(store().writable().ok());
  EXPECT_TRUE(DeleteTopic("T").ok());
  EXPECT_FALSE(store().Range({"T", 0}));
}

class LiteQueueTest : public TopicCommandTest {
 protected:
  LiteQueueTest() {
    options.has_light_queues = [] { return true; };
  }
  static TestMessage To(std::string_view name, const std::string& body, const std::string& parent = "T") {
    return {.topic = parent,
            .body = body,
            .extra_properties = StrCat("INNER_MULTI_DISPATCH\1", LiteQueueName(parent, name), "\2")};
  }
  // Every lite queue as "parent$name@min:bodies".
  static std::string Describe(StoreHarness& harness) {
    harness.WaitForDispatch();
    std::vector<std::string> all;
    for (const LiteQueueState& queue : harness.store().LiteQueuesAfter({}, 100)) {
      all.push_back(StrCat(queue.name->substr(kLiteQueuePrefix.size()), "@", queue.range.min.value, ":"));
      const QueueSlice slice = harness.store().Read({*queue.name, 0}, queue.range.min, {}, nullptr);
      for (size_t i = 0; i < slice.records.size(); ++i)
        all.back() += DecodeMessage(slice.records[i].view(), BodyCheck::kTrust)->body;
    }
    return Join(all, " ");
  }
  void WriteOld() {
    Open();
    for (const char* name : {"a", "a", "a", "b"}) Append(To(name, "o"));
    Append(To("a", "o", "T2"));
    RunFor(std::chrono::seconds(7));
  }
  void ExpectOnFollowerAndAfterEveryRecovery(const std::string& expected) {
    EXPECT_EQ(Describe(*this), expected);
    StoreHarness follower(2);
    follower.options.follower = true;
    follower.options.has_light_queues = [] { return true; };
    follower.Open();
    ReplicateLog(*this, follower);
    EXPECT_EQ(Describe(follower), expected);
    EXPECT_EQ(follower.store().stats().topics_and_light_queues, store().stats().topics_and_light_queues);
    for (int lost = 0; lost < 4; ++lost) {
      RunFor(std::chrono::seconds(lost == 1 ? 7 : 2));
      Crash(Loss::kPower);
      StartProcess();
      ASSERT_TRUE(lost < 2 || DropExactCheckpoint(files(), "/store").ok());
      if (lost == 3) RemoveTree("/store/consumequeue");
      Open();
      EXPECT_EQ(Describe(*this), expected) << lost;
    }
  }
  size_t LiteDirectories() {
    auto listed = files().List("/store/consumequeue").value();
    return std::erase_if(listed, [](const DirEntry& entry) { return IsLiteQueue(entry.name); });
  }
};

TEST_F(LiteQueueTest, Forget_RestartsOffsetsUnlessAMessageCameFirst) {
  WriteOld();
  const int64_t floor = store().watermarks().appended.value;
  Send(To("b", "1"));
  SendCommand(
      StrCat("commit forget %LMQ%$T$a ", floor, " %LMQ%$T$b ", floor, " %LMQ%$T2$a ", floor, " T2 ", floor));
  Send(To("a", "2"));
  Append(To("b", "3"));
  EXPECT_EQ(store().stats().topics_and_light_queues, 5);
  ExpectOnFollowerAndAfterEveryRecovery("T$a@0:2 T$b@0:o13");
  ExpectQueue("T2", 0, {"o"});
  EXPECT_EQ(LiteDirectories(), 2u);
  // The restarted writer also knows that the queue has a record above the floor.
  SendCommand(StrCat("commit forget %LMQ%$T$a ", floor));
  Append(To("a", "4"));
  EXPECT_EQ(Describe(*this), "T$a@0:24 T$b@0:o13");
}

TEST_F(LiteQueueTest, Expire_SparesALaterMessage) {
  WriteOld();
  const int64_t floor = Append(To("a", "1")).log_offsets[0].value;
  ASSERT_TRUE(Await(SendCommand(StrCat("commit expire %LMQ%$T$a ", floor))).ok());
  ExpectOnFollowerAndAfterEveryRecovery("T$a@3:1 T$b@0:o T2$a@0:o");
}

TEST_F(LiteQueueTest, Forget_SinceTheCheckpoint_KeepsTheCheckpointUsable) {
  WriteOld();
  const int64_t floor = store().watermarks().appended.value;
  ASSERT_TRUE(Await(SendCommand(StrCat("commit forget %LMQ%$T$a ", floor))).ok());
  WaitForDispatch();
  Crash(Loss::kProcess);
  Open();
  EXPECT_EQ(store().recovery().bounds_source, BoundsSource::kCheckpoint);
  EXPECT_EQ(Describe(*this), "T$b@0:o T2$a@0:o");
}

TEST_F(LiteQueueTest, DeletedParent_TakesItsLiteQueues) {
  WriteOld();
  SendCommand("commit delete T");
  Append(To("a", "1"));
  ExpectOnFollowerAndAfterEveryRecovery("T$a@0:1 T2$a@0:o");
  EXPECT_EQ(LiteDirectories(), 2u);
}

TEST_F(LiteQueueTest, PurgedParent_EmptiesItsLiteQueues) {
  WriteOld();
  SendCommand("commit purge T");
  Append(To("a", "1"));
  ExpectOnFollowerAndAfterEveryRecovery("T$a@3:1 T$b@1: T2$a@0:o");
}

TEST_F(LiteQueueTest, DeletedParent_FilesGoInTheBackgroundAndAfterARestart) {
  Open();
  for (int i = 0; i < 300; ++i) Append(To(StrCat("n", i), "o"));
  RunFor(std::chrono::seconds(2));
  ASSERT_EQ(store().LiteQueuesOf("T").size(), 300u);
  ASSERT_TRUE(DeleteTopic("T").ok());
  EXPECT_GT(LiteDirectories(), 200u);
  Crash(Loss::kProcess);
  Open();
  Append(To("n99", "1"));
  RunFor(std::chrono::seconds(2));
  EXPECT_EQ(Describe(*this), "T$n99@0:1");
  EXPECT_EQ(LiteDirectories(), 1u);
}

TEST_F(LiteQueueTest, Close_BeforeTheFilesAreWritten_SucceedsAndRecoveryCompletesThem) {
  Open();
  for (int i = 0; i < 3000; ++i) Send(To(StrCat("n", i), "o"));
  std::optional<Status> closed;
  store().CloseAsync(std::chrono::milliseconds(200), [&](Result<Done> result) { closed = result.status(); });
  while (!closed) RunFor(std::chrono::milliseconds(1));
  EXPECT_TRUE(closed->ok()) << closed->ToString();
  EXPECT_TRUE(files().Exists("/store/abort"));
  Crash(Loss::kPower);
  Open();
  EXPECT_EQ(store().LiteQueuesOf("T").size(), 3000u);
}

TEST_F(LiteQueueTest, RecordOfAnotherTopic_TakesNoOffset) {
  Open();
  TestMessage foreign = To("a", "x");
  foreign.topic = "Other";
  Append(foreign);
  Append(To("a", "1"));
  EXPECT_EQ(Describe(*this), "T$a@0:1");
}

TEST_F(LiteQueueTest, DeletingLightQueues_WritesBytesInProportion) {
  constexpr int kCount = 300;
  Open();
  for (int i = 0; i < kCount; ++i) Append(To(StrCat("n", i), "o"));
  RunFor(std::chrono::seconds(2));
  const uint64_t before = disk().counters().bytes_written;
  for (int i = 1; i < kCount; ++i) ASSERT_TRUE(DeleteTopic(LiteQueueName("T", StrCat("n", i))).ok());
  RunFor(std::chrono::seconds(7));
  EXPECT_LT((disk().counters().bytes_written - before) / kCount, 500u);

  const std::string journal = "/store/orbitmq/deleted_light_queues";
  const auto rebuild = [this] {
    Crash(Loss::kPower);
    StartProcess();
    RemoveTree("/store/consumequeue");
    Open();
    EXPECT_EQ(Describe(*this), "T$n0@0:o");
  };
  const std::string entries = ReadFile(journal);
  Overwrite(journal, entries.size(), entries.substr(0, 20));  // A torn entry.
  rebuild();
  Reopen();
  Append(To("last", "o"));
  ASSERT_TRUE(DeleteTopic(LiteQueueName("T", "last")).ok());
  EXPECT_FALSE(files().Exists(journal)) << "the first deletion after a start merges it into the file";
  rebuild();
}

}  // namespace
}  // namespace orbitmq::store
