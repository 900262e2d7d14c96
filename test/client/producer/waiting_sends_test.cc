// SPDX-License-Identifier: Apache-2.0
// What holds and limits a producer's sends: its window, its queues and its budget.
#include <algorithm>
#include <chrono>
#include <deque>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client/producer/async_budget.h"
#include "client/producer/send_record.h"
#include "client/producer/send_window.h"
#include "common/base/strings.h"
#include "test/common/fake_clock.h"

namespace orbitmq::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Sends as fast as the window admits over a simulated link, and reports the worst latency and the share of
// the link's rate that was used.
struct LinkResult {
  Duration latency_max{0};
  double utilization = 0;
};
LinkResult SendOverLink(int64_t bytes_per_second, Duration round_trip, size_t message_bytes) {
  constexpr Duration kTimeout = seconds(3);
  constexpr Duration kLength = seconds(30);
  SendWindow window;
  const Duration transmission = Duration(seconds(1)) * static_cast<int64_t>(message_bytes) / bytes_per_second;
  struct InFlight {
    SendWindow::Slot slot;
    Duration began;
    Duration completes;
  };
  std::deque<InFlight> in_flight;
  LinkResult result;
  // Neither a one-way send nor an earlier, closer broker may pin the estimate of the round trip.
  for (const bool is_round_trip : {true, false})
    window.Close(window.Open(1), {true, Duration(1), kTimeout, is_round_trip});
  for (Duration now{0}, link_free{0}; now < kLength; in_flight.pop_front()) {
    while (window.has_room()) {
      link_free = std::max(link_free, now) + transmission;
      in_flight.push_back({window.Open(message_bytes), now, link_free + round_trip});
    }
    now = in_flight.front().completes;
    const Duration latency = now - in_flight.front().began;
    window.Close(in_flight.front().slot, {latency < kTimeout, latency, kTimeout});
    result.latency_max = std::max(result.latency_max, latency);
    result.utilization += std::chrono::duration<double>(transmission) / kLength;
  }
  return result;
}

TEST(SendWindowTest, AnyLink_UsesItsRateWithinHalfTheTimeout) {
  for (const int64_t rate : {125'000, 10'000'000, 100'000'000}) {
    for (const Duration round_trip : {milliseconds(1), milliseconds(400)}) {
      const LinkResult result = SendOverLink(rate, round_trip, rate < 1'000'000 ? 2'000 : 100'000);
      EXPECT_LT(result.latency_max, milliseconds(1500)) << rate;
      EXPECT_GT(result.utilization, 0.8) << rate;
    }
  }
}

TEST(RecordQueueTest, Restore_InAnyOrder_KeepsTheCallOrder) {
  Random random(1);
  RecordQueue queue;
  std::vector<RecordList> in_flight;
  for (uint64_t serial = 0; serial < 2000;) {
    for (uint64_t count = random.Below(4); count > 0; --count, ++serial)
      queue.Push({.serial = serial}, {0, StrCat(serial), ""});
    if (random.Below(2) == 0 && !queue.empty()) {
      RecordList& request = in_flight.emplace_back();
      for (uint64_t count = 1 + random.Below(8); count > 0 && !queue.empty(); --count) queue.PopInto(request);
    } else if (!in_flight.empty()) {
      std::swap(in_flight[random.Below(in_flight.size())], in_flight.back());
      queue.Restore(in_flight.back().records);
      in_flight.pop_back();
    }
    std::vector<uint64_t> serials;
    queue.ForEach([&serials](const SendRecord& send) {
      serials.push_back(std::stoull(std::string(send.Parts().body)));
    });
    ASSERT_TRUE(std::ranges::is_sorted(serials));
    ASSERT_EQ(serials.size(), queue.size());
  }
}

TEST(AsyncBudgetTest, Acquire_SucceedsUpToLimits) {
  const FakeClock clock;
  AsyncBudget budget(3, 100, clock);
  const auto first = budget.Acquire({.topic = "a"}, {}, 60);
  ASSERT_TRUE(first);
  EXPECT_FALSE(budget.Acquire({.topic = "a"}, {}, 39));  // Would leave next to nothing for other topics.
  EXPECT_TRUE(budget.Acquire({.topic = "b"}, {}, 38));
  EXPECT_TRUE(budget.Acquire({.topic = "c"}, {}, 1));
  EXPECT_FALSE(budget.Acquire({.topic = "d"}, {}, 1));
  budget.Release(*first);
  EXPECT_TRUE(budget.Acquire({.topic = "d"}, {}, 60));
}

// Otherwise such a message could never be sent.
TEST(AsyncBudgetTest, Acquire_LargerThanBudget_SucceedsOnlyWhenItsDestinationIsIdle) {
  const FakeClock clock;
  AsyncBudget budget(3, 100, clock);
  ASSERT_TRUE(budget.Acquire({.topic = "busy"}, {}, 80));
  const auto large = budget.Acquire({}, {}, 1000);
  ASSERT_TRUE(large);
  EXPECT_FALSE(budget.Acquire({}, {}, 1));
  budget.Release(*large);
  EXPECT_TRUE(budget.Acquire({}, {}, 1));
  EXPECT_FALSE(budget.Acquire({}, {}, 1000));
}

}  // namespace
}  // namespace orbitmq::client
