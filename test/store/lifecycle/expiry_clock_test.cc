// SPDX-License-Identifier: Apache-2.0
// A clock that jumps forward must not expire messages immediately.
#include <chrono>

#include "store/api/store_files.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

using std::chrono::hours;
using std::chrono::minutes;

class ExpiryClockTest : public StoreTest {
 protected:
  ExpiryClockTest() {
    options.clock_jump_delay = hours(1);
    options.delete_when = "0;1;2;3;4;5;6;7;8;9;10;11;12;13;14;15;16;17;18;19;20;21;22;23";
    Open();
    for (int i = 0; i < 40; ++i) Append({.body = std::string(1000, 'x')});
    RunFor(minutes(1));
  }
  bool HasAll() { return Bodies("T", 0).size() == 40; }
  void RollSegment() {
    const auto active = [this] { return store().watermarks().appended.value / options.segment_bytes; };
    for (const int64_t before = active(); active() == before;)
      Append({.topic = "Filler", .body = std::string(1000, 'x')});
  }
  std::string FilePath() const { return PathOf(options.root, StoreFile::kExpiryClock); }
};

TEST_F(ExpiryClockTest, Jump_DeletesOnlyAfterAnHour) {
  SetClockSkew(hours(100));
  store().DeleteExpired();
  RunFor(minutes(59));
  EXPECT_TRUE(HasAll());
  EXPECT_TRUE(store().stats().clock.jumped);
  RunFor(minutes(2));
  EXPECT_FALSE(HasAll());
  EXPECT_EQ(store().ExpiryTime(), env().clock().Wall());
  EXPECT_FALSE(store().stats().clock.jumped);
  EXPECT_FALSE(files().Exists(FilePath()));
}

TEST_F(ExpiryClockTest, JumpIsCorrected_DeletesNothing) {
  for (int i = 0; i < 2; ++i) {
    SetClockSkew(hours(100));
    RunFor(minutes(50));
    SetClockSkew({});
    RunFor(minutes(1));
  }
  RunFor(hours(1));
  EXPECT_TRUE(HasAll());
}

TEST_F(ExpiryClockTest, SegmentBeginsWhileTheClockIsAhead_TheLogStillExpires) {
  SetClockSkew(hours(24 * 365));
  RollSegment();
  SetClockSkew({});
  RollSegment();
  SetClockSkew(hours(100));
  RunFor(minutes(70));
  EXPECT_EQ(Bodies("T", 0).size(), 0U);
}

TEST_F(ExpiryClockTest, SegmentBeginsWhileTheClockIsBehind_ThePreviousOneDoesNotExpire) {
  SetClockSkew(hours(50));
  Append({.topic = "Fresh"});
  SetClockSkew(hours(-24 * 30));
  RollSegment();
  SetClockSkew(hours(80));
  RunFor(minutes(70));
  EXPECT_FALSE(HasAll());
  EXPECT_EQ(Bodies("Fresh", 0).size(), 1U);
}

TEST_F(ExpiryClockTest, SecondJump_WaitsItsOwnHour) {
  SetClockSkew(hours(2));
  RunFor(minutes(55));
  SetClockSkew(hours(100));
  RunFor(minutes(59));
  EXPECT_TRUE(HasAll());
  RunFor(minutes(10));
  EXPECT_FALSE(HasAll());
}

TEST_F(ExpiryClockTest, JumpWhileStopped_DeletesOnlyAfterAnHour) {
  ASSERT_TRUE(Close().ok());
  SetClockSkew(hours(100));
  Open();
  RunFor(minutes(59));
  EXPECT_TRUE(HasAll());
  EXPECT_FALSE(store().stats().clock.jumped) << "it may have been downtime";
  RunFor(minutes(2));
  EXPECT_FALSE(HasAll());
}

TEST_F(ExpiryClockTest, RestartsDuringAJump_NeitherEndNorRepeatTheWait) {
  SetClockSkew(hours(100));
  for (int i = 0; i < 2; ++i) {
    Append({.topic = "Stamped"});
    RunFor(minutes(26));
    Crash(Loss::kPower);
    Open();
  }
  RunFor(minutes(5));
  EXPECT_TRUE(HasAll());
  RunFor(minutes(7));
  EXPECT_FALSE(HasAll());
}

TEST_F(ExpiryClockTest, CorruptFile_WaitsForAnHour) {
  ASSERT_TRUE(Close().ok());
  StartProcess();
  Overwrite(FilePath(), 0, "9 garbage");
  SetClockSkew(hours(100));
  Open();
  RunFor(minutes(59));
  EXPECT_TRUE(HasAll());
  RunFor(minutes(2));
  EXPECT_FALSE(HasAll());
}

TEST_F(ExpiryClockTest, Jump_HidesNothingByReserveTimeForAnHour) {
  store().topic_retention().Start({{"T", hours(2)}});
  SetClockSkew(hours(3));
  RunFor(minutes(59));
  EXPECT_TRUE(HasAll());
  RunFor(minutes(2));
  EXPECT_TRUE(Bodies("T", 0).empty());
}

}  // namespace
}  // namespace orbitmq::store
