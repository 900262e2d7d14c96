// SPDX-License-Identifier: Apache-2.0
// The key index is derived from the log, so a file that the disk cannot read is rebuilt.
#include <chrono>
#include <string>

#include "store/api/self_repair.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

// The parameter is the number of the bad file, of three.
class UnreadableIndexTest : public StoreTest, public testing::WithParamInterface<size_t> {
 protected:
  UnreadableIndexTest() {
    options.index_entries = 100;
    Open();
    AppendKeys(120);
    bad_path_ = "/store/index/" + files().List("/store/index")->at(GetParam()).name;
  }
  // Two keys each, so that a message has entries in two files.
  void AppendKeys(int count) {
    for (int i = 0; i < count; ++i, ++key_count_) Append({.keys = StrCat("a", key_count_, " b", key_count_)});
    WaitForDispatch();
  }
  Result<QueryReply> Find(const std::string& key) {
    return store().Query({.topic = "T", .key = key, .begin = WallTime{}, .end = WallTime::max()});
  }
  void ExpectEveryKey() {
    for (int i = 0; i < 2 * key_count_; ++i) {
      const auto found = Find(StrCat(i % 2 == 0 ? "a" : "b", i / 2));
      ASSERT_TRUE(found.ok()) << found.status().ToString();
      ASSERT_EQ(found->records.partial().size(), 1U) << i;
    }
  }
  const std::string& bad_path() const { return bad_path_; }

 private:
  int key_count_ = 0;
  std::string bad_path_;
};

TEST_P(UnreadableIndexTest, AfterACleanShutdown_TheStartupRebuildsIt) {
  ASSERT_TRUE(Close().ok());
  disk().MakeUnreadable(bad_path());
  ASSERT_NO_FATAL_FAILURE(Open());
  EXPECT_TRUE(Logged("unreadable", bad_path()));
  ExpectEveryKey();
}

TEST_P(UnreadableIndexTest, AfterACrash_TheStartupRebuildsIt) {
  RunFor(std::chrono::seconds(10));
  Crash(Loss::kProcess);
  disk().MakeUnreadable(bad_path());
  ASSERT_NO_FATAL_FAILURE(Open());
  ExpectEveryKey();
}

TEST_P(UnreadableIndexTest, InARunningStore_ALookupNamesItAndItIsRebuilt) {
  RunFor(std::chrono::seconds(10));
  disk().MakeUnreadable(bad_path());
  EXPECT_TRUE(Find(StrCat("a", 10 + (50 * GetParam()))).status().text().contains(bad_path()));
  AppendKeys(60);
  RunFor(std::chrono::seconds(1));
  EXPECT_EQ(store().self_repair().summaries()[static_cast<size_t>(RepairKind::kQueue)].count, 1);
  EXPECT_FALSE(files().Exists("/store/orbitmq/new_index"));
  ExpectEveryKey();
  Crash(Loss::kProcess);
  ASSERT_NO_FATAL_FAILURE(Open());
  ExpectEveryKey();
}

TEST_P(UnreadableIndexTest, PowerLossDuringTheRebuild_LosesNoKey) {
  RunFor(std::chrono::seconds(10));
  disk().MakeUnreadable(bad_path());
  uint64_t images = 0;
  disk().SetObserver([&](const sim::SimDisk::Operation&) {
    StoreHarness restarted(++images);
    restarted.options = options;
    restarted.SetClockSkew(std::chrono::minutes(1));
    restarted.disk().CloneFrom(disk());
    restarted.disk().Crash();
    ASSERT_NO_FATAL_FAILURE(restarted.Open());
    for (int i = 0; i < 120; ++i) {
      const auto found = restarted.store().Query(
          {.topic = "T", .key = StrCat("b", i), .begin = WallTime{}, .end = WallTime::max()});
      ASSERT_EQ(found->records.partial().size(), 1U) << "image " << images << ", key " << i;
    }
  });
  EXPECT_FALSE(Find(StrCat("a", 10 + (50 * GetParam()))).ok());
  RunFor(std::chrono::seconds(1));
  disk().SetObserver({});
  EXPECT_GT(images, 10U);
}

INSTANTIATE_TEST_SUITE_P(File, UnreadableIndexTest, testing::Values(0, 1, 2));

}  // namespace
}  // namespace orbitmq::store
