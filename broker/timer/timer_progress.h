// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/message/timer_messages.h"

namespace orbitmq::broker {

// Times in this file are epoch milliseconds, and offsets are offsets in the timer queue.

// The set of finished records of the timer queue, stored as a few ranges of the form "all records below this
// offset and before this time". One range would suffice if time were monotonic. After the clock is set back,
// new records can be due before finished ones and need a range of their own.
//
// Format: docs/internals/store-format/timers.md.
// Invariant: no range contains another.
class TimerProgress final {
 public:
  enum class Scope : uint8_t {
    // Compares the final due time only. For progress from brokers that roll at different times, or never.
    kDeliveries,
    kDeliveriesAndRolls,
  };
  struct FinishedRange {
    int64_t offset_end = 0;  // Exclusive.
    TimerKey key_end;        // Exclusive.
    Scope scope = Scope::kDeliveriesAndRolls;
  };

  bool Covers(const TimerEntry& entry) const;
  // Both return whether the set grew.
  bool Add(const FinishedRange& range);
  bool Add(const TimerProgress& other);
  // All records below this offset are finished, regardless of their due time.
  int64_t floor() const;
  // Returns the progress restricted to offsets below `end`.
  TimerProgress Below(int64_t end) const;
  // Returns the progress that still holds if rolls happen at other times and due times differ by up to
  // `margin_ms`.
  TimerProgress DeliveriesOnly(int64_t margin_ms) const;

  std::string Encode() const;  // Never empty.
  static std::optional<TimerProgress> Decode(std::string_view text);

 private:
  std::vector<FinishedRange> ranges_;
};

// Builds a record for the progress queue. The result points into `encoded`.
PutMessage TimerProgressMessage(std::string_view encoded, const TimerWheel& wheel,
                                const HostAddress& store_host, WallTime now);
// Reads the last valid record of the progress queue. Errors: disk errors. Blocks.
Result<TimerProgress> ReadTimerProgress(store::MessageStore& store, const TimerWheel& wheel);
// Whether that record covers every timer record below `end`; false after a read error. Blocks.
bool TimersFinishedBelow(store::MessageStore& store, const TimerWheel& wheel, LogOffset end);

}  // namespace orbitmq::broker
