// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <map>

#include <gtest/gtest.h>

#include "broker/pop/lease_window.h"
#include "common/base/random.h"

namespace orbitmq::broker {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

// A push consumer with an endless backlog, which fetches whatever its window allows.
class ModelPushConsumer final {
 public:
  explicit ModelPushConsumer(size_t threads) : threads_(threads) {}

  // Returns the share of the time in which its threads were busy.
  double Run(Duration span, const std::function<Duration()>& job_time) {
    Duration busy{};
    for (const MonoTime end = now_ + span; now_ < end;) {
      // Like the official clients, it caches at most 1024 messages.
      while (const size_t count = std::min({window_.Available(now_), size_t{32}, 1024 - held()})) {
        window_.AddHeld(now_, static_cast<int64_t>(count));
        waiting_.insert(waiting_.end(), count, now_);
      }
      for (; running_.size() < threads_ && !waiting_.empty(); waiting_.pop_front())
        running_.emplace(now_ + job_time(), waiting_.front());
      const MonoTime next = std::min(running_.empty() ? kNever : running_.begin()->first, now_ + seconds(5));
      busy += (next - now_) * static_cast<int64_t>(running_.size());
      now_ = next;
      if (running_.empty() || running_.begin()->first > now_) continue;
      const MonoTime popped_at = running_.extract(running_.begin()).mapped();
      window_.RecordCompleted(popped_at, 1, now_);
      window_.AddHeld(popped_at, -1);
    }
    return std::chrono::duration<double>(busy) / span / static_cast<double>(threads_);
  }
  void LoseResponse() { window_.AddHeld(now_, 32); }
  size_t held() const { return waiting_.size() + running_.size(); }

 private:
  const size_t threads_;
  LeaseWindow window_;
  MonoTime now_ = MonoTime{} + minutes(60);
  std::deque<MonoTime> waiting_;
  std::multimap<MonoTime, MonoTime> running_;  // The times of their pops, by their ends.
};

std::function<Duration()> JobsOf(Duration time) {
  return [time] { return time; };
}

TEST(LeaseWindowTest, SlowConsumer_HoldsAFewJobsPerThread_AndKeepsAllThreadsBusy) {
  for (const Duration job : {seconds(10), seconds(600)}) {
    for (const size_t threads : {1, 20, 200}) {
      ModelPushConsumer consumer(threads);
      consumer.Run(6 * job, JobsOf(job));
      for (int round = 0; round < 10; ++round) {
        EXPECT_GT(consumer.Run(10 * job, JobsOf(job)), 0.95) << threads << " threads, round " << round;
        EXPECT_LE(consumer.held(), 3 * threads + 80) << threads << " threads, round " << round;
      }
    }
  }
}

TEST(LeaseWindowTest, FastConsumer_FillsItsCache_UntilItsJobsBecomeSlow) {
  ModelPushConsumer consumer(20);
  consumer.Run(Millis(10), JobsOf(Millis(1)));
  EXPECT_GT(consumer.held(), 1000u);
  EXPECT_GT(consumer.Run(minutes(20), JobsOf(seconds(10))), 0.95);
  EXPECT_LE(consumer.held(), 140u);
}

TEST(LeaseWindowTest, JobsBecomeSlow_TheWaitsInTheFullCacheAreNotTakenForTheirTime) {
  for (const size_t threads : {4, 20}) {
    ModelPushConsumer consumer(threads);
    consumer.Run(Millis(50), JobsOf(Millis(1)));
    consumer.Run(minutes(60), JobsOf(seconds(10)));
    EXPECT_GT(consumer.Run(minutes(10), JobsOf(seconds(10))), 0.95) << threads << " threads";
    EXPECT_LE(consumer.held(), 3 * threads + 64) << threads << " threads";
  }
}

TEST(LeaseWindowTest, FastConsumerStopsCompleting_GetsNoMoreThanTheMinimum) {
  LeaseWindow window;
  MonoTime now = MonoTime{} + minutes(60);
  window.AddHeld(now, 32);
  window.RecordCompleted(now, 32, now + Millis(2));
  window.AddHeld(now, -32);
  now += Millis(100);
  window.AddHeld(now, 32);
  EXPECT_GT(window.Available(now), 1000u);
  EXPECT_EQ(window.Available(now + seconds(1)), 0u);
}

TEST(LeaseWindowTest, FastConsumerHasBeenIdle_MustShowItsPaceAgain) {
  LeaseWindow window;
  MonoTime now = MonoTime{} + minutes(60);
  for (int burst = 0; burst < 2; ++burst, now += seconds(3)) {
    window.AddHeld(now, 32);
    EXPECT_EQ(window.Available(now), 0u);
    window.RecordCompleted(now, 32, now + Millis(2));
    window.AddHeld(now, -32);
    EXPECT_GT(window.Available(now + Millis(2)), 1000u);
  }
}

TEST(LeaseWindowTest, JobsOfDifferentLengths_LeaveNoThreadIdle) {
  Random random(1);
  const std::function<Duration()> mixes[] = {
      [&] { return random.Chance(1, 20) ? Millis(1) : Millis(random.Between(50'000, 70'000)); },
      [&] { return random.Chance(9, 10) ? Millis(10) : Millis(minutes(1)); }};
  for (const auto& job_time : mixes) {
    ModelPushConsumer consumer(200);
    consumer.Run(minutes(10), job_time);
    EXPECT_GT(consumer.Run(minutes(60), job_time), 0.95);
  }
}

TEST(LeaseWindowTest, LostResponse_StopsTheConsumerOnlyBriefly) {
  ModelPushConsumer consumer(20);
  consumer.LoseResponse();
  EXPECT_EQ(consumer.Run(seconds(20), JobsOf(seconds(1))), 0);
  consumer.Run(seconds(15), JobsOf(seconds(1)));
  EXPECT_GT(consumer.Run(minutes(1), JobsOf(seconds(1))), 0.95);
}

}  // namespace
}  // namespace orbitmq::broker
