// SPDX-License-Identifier: Apache-2.0
// Recovery must not take a read error in the log for a change that another process has made.
#include <chrono>
#include <map>
#include <string>

#include "store/log/segment_file.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

class UnreadableLogTest : public StoreTest {
 protected:
  void SetUp() override {
    Open();
    AppendMany(300, {.keys = "k"});
    RunFor(2 * options.checkpoint_interval);
    const int64_t end = store().watermarks().appended.value;
    ASSERT_GT(end, options.segment_bytes);
    last_segment_ = "/store/commitlog/" + OffsetFileName(end - (end % options.segment_bytes));
  }
  std::map<std::string, std::string> OtherFiles() {
    std::map<std::string, std::string> contents;
    for (const std::string& path : disk().Files()) {
      if (path != last_segment_ && !path.ends_with("/lock")) contents[path] = ReadFile(path);
    }
    return contents;
  }
  void ExpectStartFailsAndChangesNothing() {
    StartProcess();
    const auto before = OtherFiles();
    disk().MakeUnreadable(last_segment_);
    const std::string error = TryOpen().ToString();
    EXPECT_PRED_FORMAT2(testing::IsSubstring, last_segment_ + ": EIO", error);
    EXPECT_PRED_FORMAT2(testing::IsSubstring, "Replace this replica", error);
    EXPECT_FALSE(Logged("the store has changed"));
    EXPECT_FALSE(Logged("rewritten by another process"));
    auto after = OtherFiles();
    EXPECT_EQ(after.size(), before.size());
    for (const auto& [path, content] : before) EXPECT_TRUE(after[path] == content) << path;
  }

 private:
  std::string last_segment_;
};

TEST_F(UnreadableLogTest, AfterAShutdown_StartNamesTheFileAndChangesNothing) {
  ASSERT_TRUE(Close().ok());
  ExpectStartFailsAndChangesNothing();
}

TEST_F(UnreadableLogTest, AfterACrash_StartNamesTheFileAndChangesNothing) {
  Crash(Loss::kProcess);
  ExpectStartFailsAndChangesNothing();
}

}  // namespace
}  // namespace orbitmq::store
