// SPDX-License-Identifier: Apache-2.0
#include <string>

#include <gtest/gtest.h>

#include "common/env/fair_queue.h"
#include "test/common/fake_clock.h"
#include "test/common/manual_executor.h"

namespace orbitmq {
namespace {

class FairQueueTest : public testing::Test {
 protected:
  // Posts a task that records `name` and takes `cost` of the fake time.
  void Post(uint64_t client, char name, Duration cost = {}) {
    queue_->Post(client, [this, name, cost] {
      order_ += name;
      clock_.mono += cost;
    });
  }

  FakeClock clock_;
  ManualExecutor executor_;
  std::string order_;
  std::unique_ptr<FairQueue> queue_ = std::make_unique<FairQueue>(executor_, clock_);
};

TEST_F(FairQueueTest, Clients_TakeTurnsAndKeepTheirOwnOrder) {
  for (const char name : {'a', 'b', 'c', 'd'}) Post(1, name);
  Post(2, 'X');
  Post(2, 'Y');
  Post(3, '1');
  executor_.RunAll();
  EXPECT_EQ(order_, "aX1bYcd");
}

// A controller's Raft messages are such direct tasks.
TEST_F(FairQueueTest, Flood_DirectTaskWaitsForOneSliceOnly) {
  for (int i = 0; i < 2000; ++i) Post(1, '.', FairQueue::kTimeSlice / 4);
  executor_.RunOne();
  const size_t before = order_.size();
  executor_.Post([this] { order_ += 'R'; });
  executor_.RunAll();
  EXPECT_EQ(order_.find('R'), before + 4);
  EXPECT_EQ(order_.size(), 2001u);
}

TEST_F(FairQueueTest, Task_DoesNotOvertakeAnEarlierDirectTask) {
  Post(1, 'a');
  executor_.Post([this] { order_ += 'R'; });
  Post(1, 'b');
  executor_.RunAll();
  EXPECT_EQ(order_, "aRb");
}

TEST_F(FairQueueTest, QueueDestroyed_QueuedTasksStillRun) {
  Post(1, 'a', FairQueue::kTimeSlice);
  Post(1, 'b', FairQueue::kTimeSlice);
  queue_.reset();
  executor_.RunAll();
  EXPECT_EQ(order_, "ab");
}

TEST_F(FairQueueTest, ExecutorStopped_TaskIsDestroyed) {
  executor_.Stop();
  const auto captured = std::make_shared<int>();
  queue_->Post(1, [captured] {});
  EXPECT_EQ(captured.use_count(), 1);
}

}  // namespace
}  // namespace orbitmq
