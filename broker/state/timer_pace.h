// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/clock.h"

namespace orbitmq::broker {

// Decides when the next batch of timer messages may be delivered. A burst at full speed takes the processors
// from producers' sends, so it is spread out while somebody sends (decision 0104).
//
// Threads: one. This class reads no clock.
class TimerPace final {
 public:
  // More than this many times the rate is a burst. A steady flow that the broker can keep up with is less,
  // and must never be held back: it would stay late for good.
  static constexpr int64_t kBurstFactor = 3;
  // What is this late goes at full speed.
  static constexpr Duration kLateMax = std::chrono::seconds(18);
  // So long after the last send a producer counts as active.
  static constexpr Duration kSendersStay = std::chrono::seconds(1);

  struct Situation {
    int64_t rate = 0;            // Of a burst, messages a second; above 0.
    int64_t due_per_second = 0;  // At the time of the oldest message that is not delivered.
    Duration late{};             // Of that message.
    uint64_t send_count = 0;     // Of producers, since the start.
  };
  // How long the next batch has to wait; zero: not at all.
  Duration Pause(MonoTime now, const Situation& situation);
  // A batch of so many messages has begun.
  void Delivered(MonoTime now, size_t count);

 private:
  uint64_t send_count_ = 0;
  MonoTime senders_until_{};
  int64_t rate_ = 0;  // 0: at full speed.
  MonoTime next_{};
};

}  // namespace orbitmq::broker
