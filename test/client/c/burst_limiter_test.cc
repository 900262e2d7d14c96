// SPDX-License-Identifier: Apache-2.0
#include <memory>

#include <gtest/gtest.h>

#include "client/c/burst_limiter.h"

namespace orbitmq::client::c {
namespace {

class BurstLimiterTest : public ::testing::Test {
 protected:
  // Paces a send while the producer holds `excess` bytes too many, and releases `drain` bytes per poll.
  // Returns how often the caller waited.
  int Waits(int excess, int drain = 0) {
    int polls = 0;
    limiter_->Pace([&] { return BurstLimiter::kPacedBytes - 1 + excess - drain * polls++; });
    return polls - 1;
  }

  const std::shared_ptr<BurstLimiter> limiter_ = std::make_shared<BurstLimiter>();
};

TEST_F(BurstLimiterTest, Pace_BacklogDrains_WaitsUntilItIsBelowTheLimit) {
  EXPECT_EQ(Waits(0), 0);
  EXPECT_EQ(Waits(30, 1), 30);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Waits(50, 1), 40);  // No call waits for long.
}

TEST_F(BurstLimiterTest, Pace_BacklogIsStuck_WaitsOncePerOutage) {
  EXPECT_EQ(Waits(1), 40);
  EXPECT_EQ(Waits(3, 1), 0);
  EXPECT_EQ(Waits(0), 0);
  EXPECT_EQ(Waits(3, 1), 3);
}

TEST_F(BurstLimiterTest, Pace_AfterAStall_ResumesOnlyWhenAnEarlierSendSucceeds) {
  const SendCallback failing = limiter_->Track({});
  const SendCallback succeeding = limiter_->Track({});
  Waits(1);
  failing(SendOutcome(Status(StatusCode::kTimeout, "timed out")));
  limiter_->Track({})(SendOutcome(SendResult()));
  EXPECT_EQ(Waits(3, 1), 0);
  succeeding(SendOutcome(SendResult()));
  EXPECT_EQ(Waits(3, 1), 3);
}

TEST_F(BurstLimiterTest, Pace_InsideASendCallback_DoesNotWait) {
  int waits = 1;
  limiter_->Track([&](SendOutcome&&) { waits = Waits(3, 1); })(SendOutcome(SendResult()));
  EXPECT_LE(waits, 0);
}

}  // namespace
}  // namespace orbitmq::client::c
