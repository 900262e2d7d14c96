// SPDX-License-Identifier: Apache-2.0
#include <cstdint>

#include <gtest/gtest.h>

#include "store/api/disk_state.h"

namespace orbitmq::store {
namespace {

class DiskStateTest : public testing::Test {
 protected:
  static constexpr double kGiB = 1 << 30;
  DiskStateTest() {
    options_.disk_ratio_base_bytes = int64_t{20} << 30;
    options_.keep_room_for_copies = true;
  }
  DiskState Judge(double total_gib, double free_gib, int64_t log_bytes = INT64_MAX) const {
    return JudgeDisk(DiskLimits(options_),
                     {static_cast<uint64_t>(total_gib * kGiB), static_cast<uint64_t>(free_gib * kGiB)},
                     log_bytes);
  }
  StoreOptions options_;
};

TEST_F(DiskStateTest, LargeDisk_GivesUpUnreadMessagesWellBeforeItRejectsSends) {
  EXPECT_EQ(Judge(1000, 5.1).leader_short_bytes, 0);
  EXPECT_NEAR(static_cast<double>(Judge(1000, 4).leader_short_bytes), kGiB, 1000);
  EXPECT_EQ(Judge(1000, 3.6).follower_short_bytes, 0);
  EXPECT_GT(Judge(1000, 3.4).follower_short_bytes, 0);
  EXPECT_FALSE(Judge(1000, 2.1).full);
  EXPECT_TRUE(Judge(1000, 1.9).full);
  EXPECT_FALSE(Judge(1000, 0).must_force);
}

TEST_F(DiskStateTest, SmallDisk_KeepsRoomToCopyASegment) {
  EXPECT_FALSE(Judge(5, 1.3).full);
  EXPECT_GT(Judge(5, 1.3).follower_short_bytes, 0);
  EXPECT_TRUE(Judge(5, 1.2).full);
  EXPECT_FALSE(Judge(5, 1.2).exhausted);
  EXPECT_FALSE(Judge(5, 0.6, 1000).full) << "a short log has little to copy";
  EXPECT_FALSE(Judge(1, 0.9).full) << "and so has one that consists of padding";
  options_.keep_room_for_copies = false;
  EXPECT_FALSE(Judge(5, 0.6).full);
}

TEST_F(DiskStateTest, RejectRatioBelowTheOthers_UnreadMessagesStillGoFirst) {
  options_.disk_ratio_reject = 0.5;
  const DiskState state = Judge(20, 10.2);
  EXPECT_FALSE(state.full);
  EXPECT_GT(state.follower_short_bytes, 0);
}

}  // namespace
}  // namespace orbitmq::store
