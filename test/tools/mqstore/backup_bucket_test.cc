// SPDX-License-Identifier: Apache-2.0
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "test/remoting/s3/stepped_env.h"
#include "tools/mqstore/backup_bucket.h"

namespace orbitmq::tools {
namespace {

// Lists one key per page, and fails every change of the key "chunks/bad".
class MapObjectStore final : public ObjectStore {
 public:
  explicit MapObjectStore(std::map<std::string, Bytes>& objects) : objects_(objects) {}
  void Put(std::string key, Bytes content, Completion<Done> done) override {
    if (key == "chunks/bad") return done(Status(StatusCode::kUnknown, "timed out"));
    objects_[key] = content;
    done(Done{});
  }
  void Get(std::string key, ByteRange range, Completion<Bytes> done) override {
    if (!objects_.contains(key)) return done(Status(StatusCode::kNotFound, key));
    done(objects_[key].Slice(range.offset, range.bytes));
  }
  void List(ObjectListing listing, Completion<ObjectPage> done) override {
    const auto next =
        listing.after.empty() ? objects_.lower_bound(listing.prefix) : objects_.upper_bound(listing.after);
    if (next == objects_.end() || !next->first.starts_with(listing.prefix)) return done(ObjectPage{});
    done(ObjectPage{{{next->first, std::ssize(next->second)}}, true});
  }
  void Delete(std::string key, Completion<Done> done) override {
    if (key == "chunks/bad") return done(Status(StatusCode::kUnknown, "timed out"));
    objects_.erase(key);
    done(Done{});
  }

 private:
  std::map<std::string, Bytes>& objects_;
};

class BackupBucketTest : public testing::Test {
 protected:
  Result<std::unique_ptr<BackupMedium>> Open() {
    return OpenBackupBucket(env_, std::make_unique<MapObjectStore>(objects_), {"b", BackupUse::kCreate});
  }

  net::SteppedEnv env_;
  std::map<std::string, Bytes> objects_{{"chunks/a", Bytes::Static("a")}};
  std::unique_ptr<BackupMedium> first_ = *Open();
};

TEST_F(BackupBucketTest, LongCommand_KeepsItsLock) {
  for (int i = 0; i < 5; ++i) {
    env_.Step(std::chrono::minutes(4));
    EXPECT_EQ(Open().status().code(), StatusCode::kAlreadyExists);
    EXPECT_TRUE(i % 2 == 0 ? *first_->HasChunk({"chunks/a", 1}) : first_->Read({"chunks/a", 1}).ok());
  }
  first_.reset();
  EXPECT_TRUE(Open().ok());
}

TEST_F(BackupBucketTest, PausedCommand_AnotherRanMeanwhile_NeitherRemovesNorCommits) {
  env_.Step(std::chrono::minutes(6));
  EXPECT_TRUE(Open().ok());
  EXPECT_EQ(first_->Remove({"chunks/a"}).code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(first_->Sync("chunks", {}).code(), StatusCode::kAlreadyExists);
  EXPECT_TRUE(objects_.contains("chunks/a"));
}

TEST_F(BackupBucketTest, Sync_ChunkDisappearedOrUploadFailed_Fails) {
  objects_.erase("chunks/a");
  EXPECT_EQ(first_->Sync("chunks", {{"chunks/a", 1}}).code(), StatusCode::kUnavailable);
  ASSERT_TRUE(first_->Write("chunks/bad", "x").ok());
  EXPECT_EQ(first_->Sync("chunks", {}).code(), StatusCode::kUnknown);
}

TEST_F(BackupBucketTest, Remove_OutcomeUnknown_LeavesTheLock) {
  EXPECT_FALSE(first_->Remove({"chunks/bad"}).ok());
  first_.reset();
  EXPECT_EQ(Open().status().code(), StatusCode::kAlreadyExists);
}

TEST_F(BackupBucketTest, Read_LargeManifest_IsComplete) {
  const Bytes manifest = objects_["manifests/1"] = Bytes(std::string(16 << 20, 'a') + "b");
  EXPECT_TRUE(*first_->Read({"manifests/1", 1 << 30}) == manifest.view());
}

}  // namespace
}  // namespace orbitmq::tools
