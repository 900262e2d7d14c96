// SPDX-License-Identifier: Apache-2.0
#include <vector>

#include <gtest/gtest.h>

#include "tools/admin/query/cluster/stats_history.h"

namespace orbitmq::tools {
namespace {

TEST(MergeHistories, LostMaster_LeavesTheLagAndMarksTheRatesAsPartial) {
  ReplicaHistories groups;
  groups["a"].resize(2);
  groups["b"].resize(1);
  for (int64_t age_ms = 31'000; age_ms > 0; age_ms -= 10'000) {
    groups["a"][0].push_back({.age_ms = age_ms, .in_per_second = 0, .lag = 7});
    groups["a"][1].push_back({.age_ms = age_ms, .in_per_second = 1, .lag = 5, .master = true});
    groups["b"][0].push_back({.age_ms = age_ms, .in_per_second = 10, .lag = 50, .master = age_ms < 20'000});
  }
  const std::vector<HistoryPoint> points = MergeHistories(groups, 100'000);
  ASSERT_EQ(points.size(), 4u);
  EXPECT_EQ(points.front().time_ms, 70'000);
  for (const HistoryPoint& point : points) {
    EXPECT_EQ(point.lag, 55);
    EXPECT_EQ(point.partial, point.time_ms < 90'000);
    EXPECT_EQ(point.in_per_second, point.partial ? 1 : 11);
  }
  groups["down"];
  EXPECT_TRUE(MergeHistories(groups, 100'000).back().partial);
}

}  // namespace
}  // namespace orbitmq::tools
