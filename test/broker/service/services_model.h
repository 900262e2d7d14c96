// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "common/base/clock.h"
#include "common/base/strings.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {

// The model of one message in services_model_test.cc. It records the producer's requests and their results,
// which determine when and how often the message may be delivered. Wall times use the broker's clock.
struct ModelMessage {
  enum class Wait { kNone, kLevel, kTimer };
  enum class State { kOpen, kExpected, kRolledBack, kRecalled, kUncertain };

  Wait wait = Wait::kNone;
  State state = State::kUncertain;
  std::optional<HalfMessage> half{};  // Set for a transactional message.
  std::optional<Millis> delay{};      // nullopt if the producer specified `due` directly.
  WallTime due{};                     // For a relative delay, a lower bound.
  std::string handle{};
  bool was_due = false;  // The message was already due before the clock was set back.
  int copies = 0;
  int copies_max = 1;
  MonoTime seen_at{};

  bool missing() const { return state == State::kExpected && copies == 0; }

  void Commit(WallTime now) {
    state = State::kExpected;
    if (delay) due = now + *delay;
  }

  void SetClockBack(WallTime from, Millis step) {
    was_due = was_due || (state != State::kOpen && due <= from);
    if (wait == Wait::kLevel) due -= step;  // A delay level is relative, so it follows the clock step.
    // The delay begins with the commit, which may not have reached the broker yet.
    if (half && delay) due = std::min(due, from - step + *delay);
  }

  // A crash allows one more duplicate if the broker may not have persisted the delivery by `lost_from`.
  void Crash(WallTime wall, MonoTime lost_from) {
    if (wait == Wait::kNone || state == State::kOpen || (!was_due && wall < due)) return;
    const Duration persisted_after = std::chrono::seconds(wait == Wait::kTimer ? 1 : 15);
    if (copies < copies_max || lost_from - seen_at < persisted_after) ++copies_max;
  }

  void RewindDelayLevels() {
    if (wait == Wait::kLevel) ++copies_max;
  }

  // Records a delivery. Returns a description of the violation, or an empty string if there is none.
  std::string RecordDelivery(WallTime stored, MonoTime now) {
    seen_at = now;
    if (state == State::kOpen || state == State::kRolledBack) return "was delivered but not committed";
    if (state == State::kRecalled) return "was delivered after its recall";
    if (++copies > copies_max)
      return StrCat("was delivered ", copies, " times; at most ", copies_max, " allowed");
    if (was_due || stored >= due) return {};
    return StrCat("was delivered ", ToEpochMillis(due) - ToEpochMillis(stored), " ms early");
  }
};

}  // namespace orbitmq::broker
