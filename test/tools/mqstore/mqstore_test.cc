// SPDX-License-Identifier: Apache-2.0
// Tests mqstore on real files: stores written by OrbitMQ, Apache's golden store, and corrupt stores.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <future>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "store/api/message_store.h"
#include "store/api/store_files.h"
#include "store/log/tail_backup.h"
#include "store/queue/consume_queue.h"
#include "test/tools/mqstore/mqstore_fixture.h"

namespace orbitmq::tools {
namespace {

namespace fs = std::filesystem;

TEST_F(MqstoreTest, Verify_IntactStore_FindsNothingAndChangesNothing) {
  CreateStore();
  std::map<std::string, fs::file_time_type> before;
  for (const auto& entry : fs::recursive_directory_iterator(options_.root)) {
    before[entry.path().string()] = entry.last_write_time();
  }
  const VerifyResult result = Verify();
  EXPECT_EQ(FindingsText(result), "");
  EXPECT_EQ(result.records, 120);
  EXPECT_EQ(result.queues, 4);
  EXPECT_EQ(result.queue_entries, 120);
  EXPECT_EQ(result.index_entries, 240) << "a key and a tag each";
  for (const auto& entry : fs::recursive_directory_iterator(options_.root)) {
    EXPECT_EQ(before.at(entry.path().string()), entry.last_write_time()) << entry.path();
  }
  EXPECT_EQ(Repair(), "") << "there is nothing to repair";
}

TEST_F(MqstoreTest, Verify_ApacheGoldenStore_FindsNoCorruption) {
  fs::copy(fs::path(ORBITMQ_GOLDEN_DIR) / "store", options_.root, fs::copy_options::recursive);
  const VerifyResult result = Verify();
  EXPECT_EQ(result.findings.corruption_count(), 0) << FindingsText(result);
  EXPECT_GT(result.records, 20);
  EXPECT_GT(result.queue_entries, 10);
  EXPECT_GT(result.index_entries, 10);
}

// maxHashSlotNum and maxIndexNum are not recorded in any file, so mqstore must infer them.
TEST_F(MqstoreTest, IndexLayout_IsInferred) {
  for (const auto& [slots, entries] : {std::pair(7, 400), std::pair(3001, 400), std::pair(64, 50)}) {
    SCOPED_TRACE(StrCat(slots, " slots, ", entries, " entries"));
    options_.root = location_.root = directory_ / StrCat("store-", slots);
    options_.index_slots = slots;
    options_.index_entries = entries;
    CreateStore();
    const VerifyResult result = Verify();
    EXPECT_EQ(FindingsText(result), "");
    EXPECT_EQ(result.index_entries, 240);
    EXPECT_EQ(OpenDirectory()->options().index_slots, slots);
    EXPECT_EQ(OpenDirectory()->options().index_entries, entries);
  }
}

TEST_F(MqstoreTest, LogNotMounted_RepairChangesNothing) {
  CreateStore();
  for (const auto& file : fs::directory_iterator(options_.root + "/commitlog")) fs::remove(file);
  const auto directory = OpenDirectory();
  const auto found = VerifyStore(*directory);
  ASSERT_TRUE(found.ok());
  EXPECT_NE(FindingsText(*found).find("there are no log files"), std::string::npos) << FindingsText(*found);
  StoreRepair repair(*env_, location_, *found);
  const auto plan = repair.Plan(*directory, StoreRepair::Rebuild::kAlways);
  ASSERT_FALSE(plan.ok());
  EXPECT_NE(plan.status().text().find("Is its disk mounted"), std::string_view::npos);
}

TEST_F(MqstoreTest, RunningStore_IsRejected) {
  OpenStore();
  const auto opened = StoreDirectory::Open(env_->files(), NullLogger(), location_);
  ASSERT_FALSE(opened.ok());
  EXPECT_EQ(opened.status().code(), StatusCode::kAlreadyExists);
  EXPECT_NE(opened.status().text().find("a broker is running"), std::string_view::npos);
  location_.locking = StoreLocation::Locking::kNone;
  EXPECT_TRUE(StoreDirectory::Open(env_->files(), NullLogger(), location_).ok());
  CloseStore();
}

TEST_F(MqstoreTest, MissingStore_ErrorNamesPath) {
  for (const std::string& root : {directory_ / "nowhere", directory_.path()}) {
    location_.root = root;
    const auto opened = StoreDirectory::Open(env_->files(), NullLogger(), location_);
    ASSERT_FALSE(opened.ok());
    EXPECT_EQ(opened.status().code(), StatusCode::kNotFound);
    EXPECT_NE(opened.status().text().find(root), std::string_view::npos) << opened.status().ToString();
  }
}

TEST_F(MqstoreTest, CorruptionInTheMiddle_IsLocatedAndRepairKeepsTheRest) {
  CreateStore();
  OverwriteLog(offsets_[50] + 100, "garble");
  OverwriteLog(offsets_[55] + 4, std::string(80, '\0'));
  const VerifyResult found = Verify();
  EXPECT_EQ(found.records, 118);
  ASSERT_EQ(found.log_corruption.size(), 2u) << FindingsText(found);
  EXPECT_EQ(found.log_corruption[0].begin, offsets_[50]);
  EXPECT_EQ(found.log_corruption[0].end, offsets_[51]);
  EXPECT_EQ(found.log_corruption[1].begin, offsets_[55]);
  EXPECT_EQ(found.log_corruption[1].end, offsets_[56]);
  const std::string where = StrCat(SegmentPath(offsets_[50]), " byte ", offsets_[50].value % kSegmentBytes);
  EXPECT_NE(FindingsText(found).find(where), std::string::npos) << FindingsText(found);
  EXPECT_EQ(Lines(DumpText({})), 118);

  EXPECT_NE(Repair().find("skip the corrupt range"), std::string::npos);
  const VerifyResult after = Verify();
  EXPECT_EQ(after.log_corruption.size(), 0u) << FindingsText(after);
  EXPECT_GE(after.records, 119);
  const std::string backup =
      StrCat(backup_directory_, "/commitlog-", offsets_[50].value, "-", offsets_[51].value);
  EXPECT_EQ(fs::file_size(backup), static_cast<uintmax_t>(offsets_[51] - offsets_[50]));

  OpenStore();
  std::vector<std::string> all;
  for (const char* topic : {"Alpha", "Beta"}) {
    for (const QueueId queue : {0, 1}) {
      for (std::string& body : Bodies(topic, queue)) all.push_back(std::move(body));
    }
  }
  EXPECT_EQ(all.size(), 118u);
  for (int i = 0; i < 120; ++i) {
    EXPECT_EQ(std::count(all.begin(), all.end(), StrCat("body-", i)), i == 50 || i == 55 ? 0 : 1) << i;
  }
  CloseStore();
}

TEST_F(MqstoreTest, LastRecordOfAQueueIsCorrupt_RepairsKeepItsEnd) {
  CreateStore();
  for (const size_t number : {117, 118}) {
    OverwriteLog(offsets_[number] + 100, "garble");
    Repair();
  }
  EXPECT_EQ(FindingsText(Verify()), "");
  OpenStore();
  int64_t ends = 0;
  size_t messages = 0;
  for (const QueueKey& queue : store_->Queues()) {
    ends += store_->Range(queue)->max.value;
    messages += Bodies(queue.topic, queue.queue_id).size();
  }
  EXPECT_EQ(ends, 120);
  EXPECT_EQ(messages, 118u);
  CloseStore();
}

TEST_F(MqstoreTest, InterruptedRepair_NextOneKeepsTheQueueEnds) {
  CreateStore();
  OverwriteLog(offsets_[118] + 100, "garble");
  {
    auto directory = OpenDirectory();
    const auto found = VerifyStore(*directory);
    StoreRepair repair(*env_, location_, *found);
    ASSERT_TRUE(repair.Plan(*directory, StoreRepair::Rebuild::kIfNeeded).ok());
    const std::string obstacle = directory->Path(store::StoreFile::kRestoreIncomplete);
    ASSERT_TRUE(env_->files().Open(obstacle, OpenMode::kCreate).ok());
    ASSERT_FALSE(repair.Run(*directory).ok());
    ASSERT_TRUE(env_->files().Remove(obstacle).ok());
  }
  Repair();
  EXPECT_EQ(Repair(), "");
  OpenStore();
  int64_t ends = 0;
  for (const QueueKey& queue : store_->Queues()) ends += store_->Range(queue)->max.value;
  EXPECT_EQ(ends, 120);
  CloseStore();
}

TEST_F(MqstoreTest, CorruptionUpToSegmentEnd_IsSkipped) {
  CreateStore();
  int last = 0;
  while (offsets_[static_cast<size_t>(last) + 1].value < kSegmentBytes) ++last;
  const LogOffset from = offsets_[static_cast<size_t>(last)];
  OverwriteLog(from, std::string(static_cast<size_t>(kSegmentBytes - from.value), 'z'));
  EXPECT_NE(Repair().find("skip the corrupt range"), std::string::npos);
  const VerifyResult after = Verify();
  EXPECT_EQ(after.log_corruption.size(), 0u) << FindingsText(after);
  EXPECT_EQ(after.records, 119);
}

TEST_F(MqstoreTest, TornTail_IsTruncatedAndBackedUp) {
  CreateStore();
  const LogOffset last = offsets_.back();
  OverwriteLog(last + 150, "torn");
  const VerifyResult found = Verify();
  ASSERT_EQ(found.log_corruption.size(), 1u) << FindingsText(found);
  EXPECT_FALSE(found.log_corruption[0].records_follow);
  EXPECT_EQ(found.log_end, last);
  EXPECT_NE(Repair().find("truncate the torn tail"), std::string::npos);
  const VerifyResult after = Verify();
  EXPECT_EQ(after.records, 119);
  EXPECT_EQ(after.log_corruption.size(), 0u) << FindingsText(after);
  const std::string backup =
      StrCat(backup_directory_, "/commitlog-", last.value, "-", found.log_corruption[0].end.value);
  EXPECT_EQ(fs::file_size(backup), static_cast<uintmax_t>(found.log_corruption[0].end - last));
}

TEST_F(MqstoreTest, WrongQueueEntry_IsLocatedAndRebuilt) {
  CreateStore();
  const std::string file = options_.root + "/consumequeue/Beta/1/00000000000000000000";
  Overwrite(file, 5 * 20 + 7, "\x01");
  const VerifyResult found = Verify();
  EXPECT_EQ(found.findings.corruption_count(), 1) << FindingsText(found);
  EXPECT_NE(FindingsText(found).find(file + " byte 100: the entry of queue offset 5"), std::string::npos)
      << FindingsText(found);
  EXPECT_NE(Repair().find("rebuild them from the log"), std::string::npos);
  EXPECT_EQ(FindingsText(Verify()), "");
  EXPECT_TRUE(fs::exists(backup_directory_ + "/consumequeue/Beta/1/00000000000000000000"));
  OpenStore();
  EXPECT_EQ(Bodies("Beta", 1).size(), 40u);
  CloseStore();
}

TEST_F(MqstoreTest, ZeroedEntryOfADeletedMessage_IsRebuiltIfReadersWaitAtIt) {
  CreateStore();
  fs::remove(SegmentPath({0}));
  constexpr int kLastDeleted = 7;
  Overwrite(options_.root + "/consumequeue/Alpha/0/00000000000000000000", kLastDeleted * 20,
            std::string(20, '\0'));
  OpenStore();
  EXPECT_FALSE(store_->Read({"Alpha", 0}, {kLastDeleted}, {}, nullptr).failure.ok());
  CloseStore();
  Repair();
  OpenStore();
  EXPECT_EQ(store_->Range({"Alpha", 0})->min.value, kLastDeleted + 1);
  CloseStore();
}

TEST_F(MqstoreTest, MissingOrExtraEntries_AreCorruptionAfterCleanShutdown) {
  CreateStore();
  const std::string queue = options_.root + "/consumequeue/Alpha/0/00000000000000000000";
  Overwrite(queue, 19 * 20, std::string(20, '\0'));
  EXPECT_NE(FindingsText(Verify()).find("queue offset 19 has no entry"), std::string::npos)
      << FindingsText(Verify());
  std::string unit;
  store::EncodeUnit({{5}, 100, 0}, unit);
  Overwrite(options_.root + "/consumequeue/Alpha/1/00000000000000000000", 20 * 20, unit);
  EXPECT_NE(FindingsText(Verify()).find("the entry of queue offset 20 points to log offset 5"),
            std::string::npos)
      << FindingsText(Verify());
  (void)Repair();
  EXPECT_EQ(FindingsText(Verify()), "");
}

TEST_F(MqstoreTest, WrongIndexEntry_IsLocatedAndRebuilt) {
  CreateStore();
  const std::string file = fs::directory_iterator(options_.root + "/index")->path().string();
  Overwrite(file, 40 + 400 + 20 * 9, "\x7f\x00\x00\x01");
  const VerifyResult found = Verify();
  EXPECT_GT(found.findings.corruption_count(), 0);
  EXPECT_NE(FindingsText(found).find(file + " byte 620: entry 9"), std::string::npos) << FindingsText(found);
  (void)Repair();
  EXPECT_EQ(FindingsText(Verify()), "");
}

TEST_F(MqstoreTest, QueuesDeleted_AreDetectedAndRebuilt) {
  CreateStore();
  fs::remove_all(options_.root + "/consumequeue/Alpha/1");
  EXPECT_GT(Verify().findings.corruption_count(), 0);
  (void)Repair();
  const VerifyResult after = Verify();
  EXPECT_EQ(after.queues, 4);
  EXPECT_EQ(FindingsText(after), "");
}

TEST_F(MqstoreTest, Verify_CorruptHeaderOutsideTheCrcRanges_IsCorruptionAmongValidCrcs) {
  CreateStore();
  ASSERT_TRUE(store::CrcRanges::RemoveFile(env_->files(), options_.root).ok());
  EXPECT_EQ(FindingsText(Verify()), "");
  constexpr int64_t kFlagPosition = 16;
  for (const size_t record : {3, 6, 7}) OverwriteLog(offsets_[record] + kFlagPosition, "flag");
  const VerifyResult result = Verify();
  EXPECT_EQ(result.findings.corruption_count(), 1);
  EXPECT_EQ(result.findings.note_count(), 2) << "stale CRCs can be adjacent";
  EXPECT_NE(FindingsText(result).find(StrCat("log offset ", offsets_[3].value, " does not match")),
            std::string::npos);
}

TEST_F(MqstoreTest, Rebuild_KeepsFilesThatCannotBeDerivedFromTheLog) {
  CreateStore();
  const std::string own = options_.root + "/orbitmq/";
  const char* const names[] = {"restored", "undecided_log", "ended_transactions.json", "leader_claim",
                               "file_of_a_later_version"};
  for (const char* name : names) ASSERT_TRUE(WriteFileAtomically(env_->files(), own + name, "{}").ok());
  Repair(StoreRepair::Rebuild::kAlways);
  for (const char* name : names) EXPECT_TRUE(fs::exists(own + name)) << name;
  EXPECT_TRUE(OpenDirectory()->crc_ranges().Covers(offsets_.front()));
  EXPECT_TRUE(fs::exists(backup_directory_ + "/orbitmq/checkpoint"));
  EXPECT_TRUE(fs::exists(backup_directory_ + "/index"));
  EXPECT_EQ(FindingsText(Verify()), "");
}

TEST_F(MqstoreTest, InvalidUserTable_IsCorruption) {
  CreateStore();
  fs::create_directories(options_.root + "/config");
  ASSERT_TRUE(WriteFileAtomically(env_->files(), options_.root + "/config/orbitmqUsers.json", "{").ok());
  EXPECT_EQ(Verify().findings.corruption_count(), 1);
}

TEST_F(MqstoreTest, ApacheFeaturesThatTheBrokerRejects_AreReported) {
  CreateStore();
  fs::create_directories(options_.root + "/config/topics");
  ASSERT_TRUE(WriteFileAtomically(env_->files(), options_.root + "/config/topics/000004.log", "x").ok());
  ASSERT_TRUE(WriteFileAtomically(env_->files(), options_.root + "/config/topicQueueMapping.json",
                                  R"({"topicQueueMappingInfoMap":{"S":{}}})")
                  .ok());
  const VerifyResult found = Verify();
  EXPECT_EQ(found.findings.corruption_count(), 2);
  EXPECT_TRUE(FindingsText(found).starts_with("UNSUPPORTED ")) << FindingsText(found);
  EXPECT_NE(FindingsText(found).find("the static topic S"), std::string::npos) << FindingsText(found);
  EXPECT_EQ(Repair(), "");
}

TEST_F(MqstoreTest, TopicRecreated_OldRecordsAreNotCorruption) {
  CreateStore();
  OpenStore();
  DeleteTopic("Alpha");
  for (int i = 0; i < 3; ++i) (void)Append("Alpha", 0, "new");
  CloseStore();
  const VerifyResult result = Verify();
  EXPECT_EQ(result.findings.corruption_count(), 0) << FindingsText(result);
}

TEST_F(MqstoreTest, TopicDeleted_StaysDeletedWhenQueuesAreRebuilt) {
  CreateStore();
  OpenStore();
  DeleteTopic("Alpha");
  for (int i = 0; i < 3; ++i) (void)Append("Alpha", 0, "new");
  CloseStore();
  fs::remove_all(options_.root + "/consumequeue/Beta/1");
  EXPECT_GT(Verify().findings.corruption_count(), 0);
  (void)Repair();
  const VerifyResult after = Verify();
  EXPECT_EQ(FindingsText(after), "");
  EXPECT_EQ(after.queues, 3) << "one queue of the re-created Alpha and two of Beta";
}

TEST_F(MqstoreTest, InternalTopicsMissingFromTopicsJson_AreNotReported) {
  OpenStore();
  for (const char* topic :
       {"rmq_sys_ORBITMQ_POP", "rmq_sys_REVIVE_LOG_c", "RMQ_SYS_TRANS_OP_HALF_TOPIC", "Gone"}) {
    Append(topic, 0, "body");
  }
  CloseStore();
  fs::create_directories(options_.root + "/config");
  ASSERT_TRUE(
      WriteFileAtomically(env_->files(), options_.root + "/config/topics.json", R"({"topicConfigTable":{}})")
          .ok());
  const std::string text = FindingsText(Verify());
  EXPECT_NE(text.find("not list topic Gone"), std::string::npos) << text;
  EXPECT_EQ(text.find("not list topic"), text.rfind("not list topic")) << text;
}

TEST_F(MqstoreTest, InvalidConfigJson_IsCorruption_OffsetPastQueueEndIsANote) {
  CreateStore();
  fs::create_directories(options_.root + "/config");
  const auto write = [this](const std::string& name, std::string_view text) {
    ASSERT_TRUE(WriteFileAtomically(env_->files(), options_.root + "/config/" + name, text).ok());
  };
  write("topics.json", "{\"topicConfigTable\":{\"Alpha\":{}, \"Beta\":{}");
  const VerifyResult found = Verify();
  EXPECT_EQ(found.findings.corruption_count(), 1) << FindingsText(found);
  EXPECT_NE(FindingsText(found).find("topics.json"), std::string::npos);
  fs::rename(options_.root + "/config/topics.json", options_.root + "/config/topics.json.bak");
  const VerifyResult earlier = Verify();
  EXPECT_EQ(earlier.findings.corruption_count(), 1) << FindingsText(earlier);
  EXPECT_EQ(FindingsText(earlier).find(".bak.bak"), std::string::npos) << FindingsText(earlier);
  write("topics.json", "{\"topicConfigTable\":{\"Alpha\":{}}}");
  write("consumerOffset.json", "{\"offsetTable\":{\"Beta@group\":{0:40,1:41}}}");
  const VerifyResult noted = Verify();
  EXPECT_EQ(noted.findings.corruption_count(), 0) << FindingsText(noted);
  EXPECT_EQ(noted.findings.note_count(), 2) << FindingsText(noted);
  EXPECT_NE(FindingsText(noted).find("Beta@group queue 1 has committed offset 41"), std::string::npos)
      << FindingsText(noted);
}

TEST_F(MqstoreTest, Findings_BeyondLimitPerKind_AreOnlyCounted) {
  Findings findings;
  for (int i = 0; i < 100; ++i) findings.Add("kind", {Severity::kCorruption, "f", i, "w", "r"});
  findings.Add("other", {Severity::kNote, "g", -1, "w", ""});
  EXPECT_EQ(findings.list().size(), 21u);
  EXPECT_EQ(findings.corruption_count(), 100);
  EXPECT_EQ(findings.note_count(), 1);
  EXPECT_EQ(findings.omitted().at("kind"), 80);
  EXPECT_EQ(FindingJson(findings.list()[1]).text(),
            "{\"severity\":\"corruption\",\"file\":\"f\",\"byte\":1,\"what\":\"w\",\"remedy\":\"r\"}");
}

}  // namespace
}  // namespace orbitmq::tools
