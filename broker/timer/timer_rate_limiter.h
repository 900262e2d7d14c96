// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/base/clock.h"

namespace orbitmq::broker {

// Decides when the next batch of timer messages may be delivered. Delivering a burst at full speed takes CPU
// away from producers' sends, so bursts are throttled while producers are busy (decision 0093).
//
// Threads: one. This class does not read a clock.
class TimerRateLimiter final {
 public:
  struct Load {
    int64_t rate = 0;  // The limit for a burst, in messages per second. Must be positive.
    // The number of messages due in the same second as the oldest overdue message (0 if none is overdue), and
    // in the second that starts two seconds later.
    int64_t due_in_oldest_second = 0;
    int64_t due_two_seconds_later = 0;
    Duration overdue_by{};    // How far the oldest message is overdue.
    uint64_t send_count = 0;  // Total producer sends since startup.
  };
  // Returns how long the next batch must wait, or zero.
  Duration DelayBeforeNextBatch(MonoTime now, const Load& load);
  // Records that a batch of `count` messages has started. 0 means that nothing was due.
  void RecordBatch(MonoTime now, size_t count);
  // The limit chosen by the last DelayBeforeNextBatch, in messages per second; 0 if unthrottled.
  int64_t rate() const { return rate_; }
  // The maximum size of the next batch; SIZE_MAX if unthrottled or catching up.
  size_t batch_max() const;

 private:
  void SampleSends(MonoTime now, uint64_t send_count);

  uint64_t send_count_ = 0;
  MonoTime sends_sampled_at_{};
  bool producers_busy_ = false;
  MonoTime steady_flow_until_{};  // Until then, high volume is treated as a steady flow, not a burst.
  int64_t rate_ = 0;
  MonoTime next_batch_at_{};
  bool behind_rate_ = false;
  bool idle_ = false;  // Nothing was due, so the time until the next batch earns no credit.
};

}  // namespace orbitmq::broker
