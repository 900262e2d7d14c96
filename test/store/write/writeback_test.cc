// SPDX-License-Identifier: Apache-2.0
// Between syncs, the log is written back to disk in small ranges (decision 0110).
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

class WritebackTest : public StoreTest {
 protected:
  static constexpr int64_t kMiB = int64_t{1} << 20;
  WritebackTest() {
    options.segment_bytes = kMiB;
    options.flush_interval = options.checkpoint_interval = std::chrono::hours(1);
  }
  // Appends at 16 MB per second.
  void AppendMiB(int count) {
    for (int i = 0; i < 64 * count; ++i) {
      Append({.body = std::string(16'000, 'x')});
      RunFor(std::chrono::milliseconds(1));
    }
  }
  // Returns the writeback ranges as (begin, end) log offsets.
  std::vector<std::pair<int64_t, int64_t>> WritebackRanges() {
    std::vector<std::pair<int64_t, int64_t>> ranges;
    for (const auto& hint : disk().hints()) {
      if (hint.access != Access::kWillSync) continue;
      const int64_t begin =
          std::stoll(hint.path.substr(hint.path.rfind('/') + 1)) + static_cast<int64_t>(hint.offset);
      ranges.emplace_back(begin, begin + static_cast<int64_t>(hint.count));
    }
    return ranges;
  }
};

TEST_F(WritebackTest, GrowingLog_WritesBackSmallContiguousRangesWithoutFlushing) {
  Open();
  RunFor(std::chrono::seconds(1));  // Wait for the startup checkpoint.
  AppendMiB(3);
  int64_t reached = 0;
  for (const auto& [begin, end] : WritebackRanges()) {
    EXPECT_EQ(begin, reached);
    EXPECT_LE(end - begin, kMiB / 2);
    reached = end;
  }
  const Watermarks watermarks = store().watermarks();
  EXPECT_GT(reached, watermarks.appended.value - kMiB / 2);
  EXPECT_LT(reached, watermarks.appended.value - 4096) << "the partially filled page must be skipped";
  EXPECT_EQ(watermarks.flushed.value, 0);
}

TEST_F(WritebackTest, SyncedRange_IsNotWrittenBackAgain) {
  Open();
  AppendMiB(1);
  ASSERT_TRUE(Await(Send({}, Durability::kFlushed)).ok());
  const size_t before = WritebackRanges().size();
  AppendMiB(1);
  ASSERT_GT(WritebackRanges().size(), before);
  EXPECT_EQ(WritebackRanges()[before].first, store().watermarks().flushed.value);
}

TEST_F(WritebackTest, SmallAmountOfData_IsNotWrittenBack) {
  Open();
  AppendMany(100, {});
  RunFor(std::chrono::seconds(1));
  EXPECT_TRUE(WritebackRanges().empty());
}

TEST_F(WritebackTest, SyncFlush_NeedsNoWriteback) {
  options.flush_mode = FlushMode::kSync;
  Open();
  // Smaller syncs would make the store write back the blocks that it prepares.
  for (int i = 0; i < 32; ++i) Append({.body = std::string(32'000, 'x')});
  EXPECT_TRUE(WritebackRanges().empty());
}

}  // namespace
}  // namespace orbitmq::store
