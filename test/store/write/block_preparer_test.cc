// SPDX-License-Identifier: Apache-2.0
// Under a light load, the blocks that the next records need are written in advance (decision 0019).
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "store/write/block_preparer.h"
#include "test/store/faulty_harness.h"
#include "test/store/log_shipping.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kPreparedSegmentBytes = int64_t{4} << 20;

void UseSyncFlush(StoreHarness& harness) {
  harness.options.flush_mode = FlushMode::kSync;
  harness.options.segment_bytes = kPreparedSegmentBytes;
}

// The end of the last range of zeros that was sent to the disk, or 0.
int64_t PreparedEndOf(StoreHarness& harness) {
  int64_t end = 0;
  for (const auto& hint : harness.disk().hints()) {
    if (hint.access != Access::kWillSync) continue;
    end = std::stoll(hint.path.substr(hint.path.rfind('/') + 1)) +
          static_cast<int64_t>(hint.offset + hint.count);
  }
  return end;
}

class BlockPreparerTest : public StoreTest {
 protected:
  BlockPreparerTest() { UseSyncFlush(*this); }
  void AppendOneByOne(int count, size_t bytes = 1000) {
    for (int i = 0; i < count; ++i) {
      sent_.push_back(StrCat(sent_.size(), std::string(bytes, 'x')));
      Append({.body = sent_.back()});
    }
  }
  int64_t PreparedBytes() { return PreparedEndOf(*this) - store().watermarks().appended.value; }

  std::vector<std::string> sent_;
};

TEST_F(BlockPreparerTest, LightLoad_StaysALittleAheadOfTheLog_AcrossSegments) {
  Open();
  AppendOneByOne(BlockPreparer::kLightAfter + 1);
  while (store().watermarks().appended.value < kPreparedSegmentBytes + BlockPreparer::kStepBytesMax) {
    AppendOneByOne(2, 7000);
    ASSERT_GE(PreparedBytes(), 0);
    ASSERT_LE(PreparedBytes(), BlockPreparer::kStepBytesMax * 3 / 2);
  }
  Crash(Loss::kPower);
  Open();
  ExpectQueue("T", 0, sent_);
}

TEST_F(BlockPreparerTest, LargeSyncsAmongSmallOnes_PrepareNothing) {
  Open();
  for (int round = 0; round < 5; ++round) {
    AppendOneByOne(BlockPreparer::kLightAfter - 1);
    AppendOneByOne(1, BlockPreparer::kSmallSyncBytes);
  }
  EXPECT_EQ(PreparedEndOf(*this), 0);
}

TEST_F(BlockPreparerTest, AsyncFlush_PreparesNothing) {
  options.flush_mode = FlushMode::kAsync;
  Open();
  for (int i = 0; i < 2 * BlockPreparer::kLightAfter; ++i)
    ASSERT_TRUE(Await(Send({}, Durability::kFlushed)).ok());
  EXPECT_EQ(PreparedEndOf(*this), 0);
}

TEST_F(BlockPreparerTest, PowerLossAfterAnySend_KeepsExactlyTheAcknowledgedMessages) {
  for (int extra = 0; extra < 4; ++extra) {
    Open();
    ExpectQueue("T", 0, sent_);
    AppendOneByOne(BlockPreparer::kLightAfter + extra);
    RunFor(std::chrono::milliseconds(1));
    ASSERT_GT(PreparedBytes(), 0);
    Crash(Loss::kPower);
  }
  Open();
  ExpectQueue("T", 0, sent_);
  EXPECT_FALSE(Logged("corrupt"));
}

// Returns the status of the first append after a write of zeros has failed.
Status AppendAfterFailedPreparation(Fault::Error error) {
  const auto plan = std::make_shared<FaultyFiles::Plan>();
  FaultyHarness harness(plan);
  UseSyncFlush(harness);
  harness.Open();
  for (int i = 1; i < BlockPreparer::kLightAfter; ++i) harness.Append({});
  harness.RunFor(std::chrono::milliseconds(1));
  // The zeros are written right after the flush mark.
  harness.disk().SetObserver([&](const sim::SimDisk::Operation& operation) {
    if (plan->fault.at == 0 && operation.path.ends_with("orbitmq/flushed"))
      plan->fault = {.at = plan->calls + 1, .error = error};
  });
  harness.Append({});
  harness.disk().SetObserver({});
  EXPECT_TRUE(plan->first_failure.starts_with("write /store/commitlog/")) << plan->first_failure;
  return harness.Await(harness.Send({})).status();
}

TEST_F(BlockPreparerTest, NoSpaceForZeros_SendsContinue) {
  EXPECT_TRUE(AppendAfterFailedPreparation(Fault::Error::kSpace).ok());
}

TEST_F(BlockPreparerTest, WriteErrorInZeros_StopsTheStore) {
  EXPECT_TRUE(AppendAfterFailedPreparation(Fault::Error::kIo).fatal());
}

TEST_F(BlockPreparerTest, Follower_PreparesToo_AndKeepsItsLeadersRecords) {
  Open();
  StoreHarness follower(2);
  UseSyncFlush(follower);
  follower.options.follower = true;
  follower.Open();
  for (int i = 0; i < 400; ++i) {
    AppendOneByOne(1);
    ReplicateLog(*this, follower);
  }
  EXPECT_GT(PreparedEndOf(follower), follower.store().watermarks().appended.value);
  follower.Crash(Loss::kPower);
  follower.Open();
  follower.ExpectQueue("T", 0, sent_);
}

}  // namespace
}  // namespace orbitmq::store
