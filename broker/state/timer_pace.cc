// SPDX-License-Identifier: Apache-2.0
#include "broker/state/timer_pace.h"

#include <algorithm>
#include <utility>

namespace orbitmq::broker {
namespace {

// So much delay is made up for, so that timers of the system that fire late do not lower the rate.
constexpr Duration kCatchUpMax = std::chrono::milliseconds(1);

}  // namespace

Duration TimerPace::Pause(MonoTime now, const Situation& situation) {
  if (std::exchange(send_count_, situation.send_count) != situation.send_count)
    senders_until_ = now + kSendersStay;
  const bool burst = situation.due_per_second > kBurstFactor * situation.rate;
  rate_ = burst && situation.late < kLateMax && now < senders_until_ ? situation.rate : 0;
  return rate_ > 0 && next_ > now ? next_ - now : Duration{};
}

void TimerPace::Delivered(MonoTime now, size_t count) {
  if (rate_ == 0) return;
  next_ = std::max(next_, now - kCatchUpMax) + Duration(std::chrono::seconds(count)) / rate_;
}

}  // namespace orbitmq::broker
