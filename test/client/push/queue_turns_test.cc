// SPDX-License-Identifier: Apache-2.0
// How a push consumer divides its threads among queues, against the real broker in virtual time.
#include <algorithm>
#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

#include "test/sim/order_cluster.h"

namespace orbitmq::sim {
namespace {

// The parameter is PushConsumerOptions::ordered.
class QueueTurnsTest : public testing::TestWithParam<bool> {};

TEST_P(QueueTurnsTest, BacklogInOneQueue_DoesNotDelayAnother) {
  constexpr size_t kBacklog = 200;
  constexpr size_t kCallsBeforeSend = 40;
  OrderCluster cluster(1, 2);
  for (size_t i = 0; i < kBacklog; ++i) cluster.Send(0);
  PushConsumerOptions options = cluster.MemberOptions();
  options.ordered = GetParam();
  options.consume_threads = 1;
  std::vector<int64_t> backlog_offsets;
  size_t calls_before_other = 0;
  const auto listener = [&](std::span<const ReceivedMessage> messages, ConsumeContext& context) {
    if (context.queue.queue_id == 1) {
      calls_before_other = backlog_offsets.size();
      return ConsumeResult::kSuccess;
    }
    backlog_offsets.push_back(messages.front().queue_offset());
    if (backlog_offsets.size() == kCallsBeforeSend) cluster.Send(1);
    cluster.RunFor(Millis(50));
    return ConsumeResult::kSuccess;
  };
  cluster.AddMember(options, listener).Start();
  cluster.RunFor(Millis(20'000));
  EXPECT_GE(calls_before_other, kCallsBeforeSend);
  EXPECT_LE(calls_before_other, kCallsBeforeSend + 1);
  EXPECT_EQ(backlog_offsets.size(), kBacklog);
  EXPECT_TRUE(std::ranges::is_sorted(backlog_offsets));
}

INSTANTIATE_TEST_SUITE_P(Ordered, QueueTurnsTest, testing::Bool());

}  // namespace
}  // namespace orbitmq::sim
