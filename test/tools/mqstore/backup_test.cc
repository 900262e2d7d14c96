// SPDX-License-Identifier: Apache-2.0
// Tests backup and restore on real files. The progress callback changes the store between a backup's stages.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/transport/real_env.h"
#include "store/api/message_store.h"
#include "store/lifecycle/checkpoint.h"
#include "store/log/segment_file.h"
#include "test/common/temp_directory.h"
#include "tools/mqstore/backup.h"
#include "tools/mqstore/restore.h"
#include "tools/mqstore/verify.h"

namespace orbitmq::tools {
namespace {

class BackupTest : public testing::Test {
 protected:
  static constexpr int64_t kSegment = 8192;
  static constexpr std::string_view kQueueStage = "copying queues and index";
  static constexpr std::string_view kTableStage = "copying topics and groups";

  void SetUp() override { ASSERT_TRUE(Open(source_).ok()); }

  Status Open(const std::string& root) {
    store_.reset();
    store::StoreOptions options;
    options.root = root;
    options.segment_bytes = kSegment;
    options.queue_file_units = 30;
    options.index_slots = 100;
    options.index_entries = 400;
    options.disk_ratio_reject = options.disk_ratio_force = options.disk_ratio_max = 1.0;
    auto opened = store::MessageStore::Open(*env_, options, nullptr);
    if (opened.ok()) store_ = *std::move(opened);
    return opened.status();
  }
  void Close() {
    EXPECT_TRUE(store_->Close(std::chrono::seconds(60)).ok());
    store_.reset();
  }
  void Checkpoint() {
    Close();
    ASSERT_TRUE(Open(source_).ok());
  }
  void Append(const std::string& topic, int count, char fill = 'x') {
    const std::string body(300, fill);
    for (int i = 0; i < count; ++i) {
      RecordFields fields;
      fields.topic = topic;
      fields.born_host = fields.store_host = *ParseHostAddress("127.0.0.1", 10911);
      fields.body = body;
      RecordDraft draft;
      ASSERT_TRUE(AppendRecord(fields, draft).ok());
      auto done = std::make_shared<std::promise<bool>>();
      store_->Append({.queue = {topic, 0}, .draft = std::move(draft), .done = [done](auto result) {
                        done->set_value(result.ok());
                      }});
      ASSERT_TRUE(done->get_future().get());
    }
  }
  void DeleteTopic(const std::string& topic) {
    auto done = std::make_shared<std::promise<bool>>();
    store_->DeleteTopic(topic, [done](const Result<Done>& result) { done->set_value(result.ok()); });
    EXPECT_TRUE(done->get_future().get());
  }
  // The first byte of each body in the topic's queue.
  std::string Fills(const std::string& topic) {
    std::string fills;
    const auto range = store_->Range({topic, 0});
    for (QueueOffset at = range ? range->min : QueueOffset{0}; range && at < range->max;) {
      const auto slice = store_->Read({topic, 0}, at, {}, nullptr);
      for (const auto& record : slice.records) {
        fills += DecodeMessage(record.view(), BodyCheck::kVerifyCrc)->body[0];
      }
      at = std::max(slice.next_begin, at + 1);
    }
    return fills;
  }
  // Runs `event` once, at the start of `stage`.
  BackupResult BackUp(std::string_view stage = "", std::function<void()> event = nullptr) {
    BackupOptions options{.root = source_, .backups = backups_, .rewrite_chunks = rewrite_chunks_};
    options.progress = [&](std::string_view current, int64_t, int64_t) {
      if (event && current == stage) std::exchange(event, nullptr)();
    };
    auto result = BackUpStore(*env_, options);
    EXPECT_TRUE(result.ok()) << result.status().ToString();
    EXPECT_FALSE(event) << "the backup never reached " << stage;
    return result.ok() ? *result : BackupResult();
  }
  Status Restore(int64_t id = 0) {
    auto restore = StoreRestore::Plan(*env_, {.backups = backups_, .id = id, .root = target_});
    return restore.ok() ? (*restore)->Run() : restore.status();
  }
  // Leaves the restored store open, after checking its queues and index against its log.
  void RestoreAndOpen(int64_t id = 0) {
    store_.reset();
    ASSERT_EQ(Restore(id).ToString(), Status().ToString());
    ASSERT_EQ(Open(target_).ToString(), Status().ToString());
    Close();
    StoreLocation location;
    location.root = target_;
    EXPECT_EQ(VerifyStore(**StoreDirectory::Open(env_->files(), NullLogger(), location))
                  ->findings.corruption_count(),
              0);
    ASSERT_TRUE(Open(target_).ok());
  }
  static std::string SegmentName(int64_t number) {
    return "commitlog/" + store::OffsetFileName(number * kSegment);
  }
  std::string ChunkOfSegment(const BackupResult& backup, int64_t number) const {
    const std::string& hash = backup.manifest.files.at(SegmentName(number)).extents.at(0).sha256;
    return StrCat(backups_, "/chunks/", hash.substr(0, 2), "/", hash);
  }
  static void Overwrite(const std::string& path) {
    std::fstream(path, std::ios::in | std::ios::out) << "junk";
  }

  TempDirectory directory_;
  const std::string source_ = directory_ / "source";
  const std::string target_ = directory_ / "target";
  const std::string backups_ = directory_ / "backups";
  const std::unique_ptr<Env> env_ = net::NewRealEnv(NullLogger());
  std::unique_ptr<store::MessageStore> store_;
  bool rewrite_chunks_ = false;
};

TEST_F(BackupTest, SecondBackup_StoresOnlyAppendedLogBytes_AndBothRestore) {
  Append("T", 30, 'a');
  Checkpoint();
  const BackupResult first = BackUp();
  Append("T", 2, 'b');
  const BackupResult second = BackUp();
  const auto& extents = second.manifest.files.at(SegmentName(1)).extents;
  ASSERT_EQ(extents.size(), 2U);
  EXPECT_EQ(extents[1].bytes, second.manifest.log_end - first.manifest.log_end);
  EXPECT_LT(second.written_bytes, first.manifest.log_end.value / 2);
  ASSERT_NO_FATAL_FAILURE(RestoreAndOpen(first.id));
  EXPECT_EQ(Fills("T"), std::string(30, 'a'));
  ASSERT_NO_FATAL_FAILURE(RestoreAndOpen());
  EXPECT_EQ(Fills("T"), std::string(30, 'a') + "bb");
}

TEST_F(BackupTest, Restore_WritesAValidCheckpoint) {
  Append("T", 30);
  Close();
  BackUp();
  ASSERT_TRUE(Restore().ok());
  const auto load = [this](const std::string& root) {
    return *store::LoadApacheCheckpoint(env_->files(), NullLogger(), env_->clock().Wall(), root);
  };
  EXPECT_GT(load(target_).physic_time_ms, 0);
  EXPECT_EQ(load(target_), load(source_));
}

TEST_F(BackupTest, StoreOfAnotherReplicaGroup_IsRejected) {
  Close();
  const auto name_broker = [this](std::string_view name) {
    std::filesystem::create_directories(source_ + "/config");
    std::ofstream(source_ + "/config/topics.json")
        << R"({"topicConfigTable":{"rmq_sys_REVIVE_LOG_c":{},"rmq_sys_SYNC_BROKER_MEMBER_)" << name
        << R"(":{}}})";
  };
  name_broker("a");
  EXPECT_EQ(BackUp().manifest.GroupText(), "c/a");
  Overwrite(StrCat(backups_, "/manifests/", BackUp().id));
  name_broker("b");
  const auto result = BackUpStore(*env_, {.root = source_, .backups = backups_});
  EXPECT_EQ(result.status().code(), StatusCode::kInvalidArgument);
}

TEST_F(BackupTest, FencesAreNotSavedYet_MarkerIsRestored) {
  Checkpoint();
  std::ofstream(source_ + "/orbitmq/reuse-100").close();
  BackUp();
  ASSERT_TRUE(Restore().ok());
  EXPECT_TRUE(env_->files().Exists(target_ + "/orbitmq/reuse-100"));
}

TEST_F(BackupTest, FileChangedWithSameSizeAndTime_IsStoredAgain) {
  Checkpoint();
  const std::string path = source_ + "/orbitmq/unknown_state";
  std::ofstream(path) << "old!";
  BackUp();
  const auto time = std::filesystem::last_write_time(path);
  Overwrite(path);
  std::filesystem::last_write_time(path, time);
  BackUp();
  ASSERT_TRUE(Restore().ok());
  EXPECT_EQ(*ReadWholeFile(env_->files(), target_ + "/orbitmq/unknown_state", 100), "junk");
}

TEST_F(BackupTest, TopicRecreatedDuringBackup_RestoresOnlyItsNewMessages) {
  Append("T", 40, 'a');
  Checkpoint();
  BackUp(kQueueStage, [this] {
    DeleteTopic("T");
    Append("T", 3, 'b');
  });
  ASSERT_NO_FATAL_FAILURE(RestoreAndOpen());
  EXPECT_EQ(Fills("T"), "bbb");
}

TEST_F(BackupTest, LogReplacedAboveAnOffsetDuringBackup_RestoresTheNewLog) {
  Append("T", 10, 'a');
  Close();
  const std::string other = directory_ / "other";
  std::filesystem::copy(source_, other, std::filesystem::copy_options::recursive);
  ASSERT_TRUE(Open(other).ok());
  Append("T", 50, 'c');
  ASSERT_TRUE(Open(source_).ok());
  Append("T", 50, 'b');
  store_.reset();
  // Only the segments change, so the backup has to notice it in the log itself.
  BackUp(kTableStage, [&] {
    std::filesystem::remove_all(source_ + "/commitlog");
    std::filesystem::rename(other + "/commitlog", source_ + "/commitlog");
  });
  ASSERT_NO_FATAL_FAILURE(RestoreAndOpen());
  EXPECT_EQ(Fills("T"), std::string(10, 'a') + std::string(50, 'c'));
}

TEST_F(BackupTest, SegmentExpiresDuringBackup_QueueKeepsItsOffsets) {
  Append("Old", 5);
  Append("T", 50);
  Close();
  BackUp(kQueueStage, [this] { std::filesystem::remove(source_ + "/" + SegmentName(0)); });
  ASSERT_NO_FATAL_FAILURE(RestoreAndOpen());
  EXPECT_EQ(store_->Range({"Old", 0})->min.value, 5);
  EXPECT_EQ(store_->Range({"Old", 0})->max.value, 5);
  EXPECT_EQ(store_->Range({"T", 0})->max.value, 50);
}

TEST_F(BackupTest, LogShorterThanCheckpoint_IsRejected) {
  Append("T", 30);
  Close();
  std::filesystem::remove(source_ + "/" + SegmentName(1));
  const auto result = BackUpStore(*env_, {.root = source_, .backups = backups_});
  EXPECT_EQ(result.status().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Restore().code(), StatusCode::kNotFound);
}

TEST_F(BackupTest, CorruptOrMissingChunk_IsRejectedBeforeAnyChange_AndRewriteRepairsIt) {
  Append("T", 30);
  Close();
  const std::string chunk = ChunkOfSegment(BackUp(), 1);
  Overwrite(chunk);
  EXPECT_EQ(Restore().code(), StatusCode::kCorrupt);
  EXPECT_FALSE(std::filesystem::exists(target_));
  rewrite_chunks_ = true;
  BackUp();
  EXPECT_TRUE(Restore(1).ok());
  std::filesystem::remove(chunk);
  EXPECT_EQ(Restore().code(), StatusCode::kCorrupt);
  ASSERT_TRUE(Open(target_).ok());
  EXPECT_EQ(Fills("T").size(), 30U);
}

TEST_F(BackupTest, InterruptedRestore_DoesNotOpen_AndRerunKeepsThePreviousStore) {
  Append("T", 30);
  Close();
  const std::string chunk = ChunkOfSegment(BackUp(), 1);
  ASSERT_TRUE(Open(target_).ok());
  Append("Previous", 1, 'p');
  EXPECT_EQ(Restore().code(), StatusCode::kAlreadyExists);
  Close();
  auto restore = *StoreRestore::Plan(*env_, {.backups = backups_, .root = target_});
  ASSERT_TRUE(restore->replaces_store());
  const std::string previous = restore->ReplacedDirectories().at(0);
  std::filesystem::rename(chunk, chunk + ".away");
  EXPECT_FALSE(restore->Run().ok());
  restore.reset();
  EXPECT_EQ(Open(target_).code(), StatusCode::kFailedPrecondition);
  std::filesystem::rename(chunk + ".away", chunk);
  ASSERT_NO_FATAL_FAILURE(RestoreAndOpen());
  EXPECT_EQ(Fills("T").size(), 30U);
  ASSERT_TRUE(Open(previous).ok());
  EXPECT_EQ(Fills("Previous"), "p");
}

TEST_F(BackupTest, Prune_KeepsSharedChunks_AndIsExcludedDuringABackup) {
  Append("T", 30);
  Checkpoint();
  BackUp();
  Append("T", 30);
  Close();
  const auto open = [this] { return BackupDirectory::Open(*env_, {backups_}, BackupUse::kModify); };
  BackUp(kQueueStage, [&] { EXPECT_EQ(open().status().code(), StatusCode::kAlreadyExists); });
  Overwrite(StrCat(backups_, "/manifests/", BackUp().id));
  {
    const auto backups = *open();
    const auto plan = *backups->PlanPrune(1);
    EXPECT_EQ(plan.ids, (std::vector<int64_t>{1, 3}));
    EXPECT_GT(plan.bytes, 0);
    ASSERT_TRUE(backups->Prune(plan, [](auto...) {}).ok());
  }
  ASSERT_NO_FATAL_FAILURE(RestoreAndOpen());
  EXPECT_EQ(Fills("T").size(), 60U);
}

TEST(BackupManifestTest, HostileOrTruncatedManifest_IsRejected) {
  const auto encode = [](const std::string& path, const BackupFile& file) {
    return BackupManifest{
        .files = {{"commitlog/" + store::OffsetFileName(0), {}}, {"config/a", {}}, {path, file}}}
        .Encode();
  };
  const std::string hash = Sha256Hex("");
  const std::string valid = encode("config/b c", {10, {{2, 8, hash}}});
  EXPECT_EQ(BackupManifest::Decode(valid)->Encode(), valid);
  for (size_t size = 0; size < valid.size(); ++size) {
    EXPECT_EQ(BackupManifest::Decode(valid.substr(0, size)).status().code(), StatusCode::kCorrupt);
  }
  for (const char* path : {"../x", "/etc/x", "config/../../x", "config//x", "config", "config/a/b",
                           "commitlog/x", "brokerIdentity", "broker.conf", "orbitmq/leader_claim.bak", ""}) {
    EXPECT_EQ(BackupManifest::Decode(encode(path, {})).status().code(), StatusCode::kCorrupt) << path;
  }
  for (const BackupFile& file : std::vector<BackupFile>{{10, {{3, 8, hash}}},
                                                        {10, {{INT64_MAX, 1, hash}}},
                                                        {10, {{0, 5, hash}, {4, 1, hash}}},
                                                        {10, {{0, 5, "../" + hash.substr(3)}}},
                                                        {INT64_MAX, {}}}) {
    EXPECT_EQ(BackupManifest::Decode(encode("config/b", file)).status().code(), StatusCode::kCorrupt);
  }
}

}  // namespace
}  // namespace orbitmq::tools
