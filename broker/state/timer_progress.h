// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"

namespace orbitmq::broker {

// Which records of the timer queue are finished. Times are epoch milliseconds, offsets are queue offsets.

// The order in which records are worked off.
struct TimerKey {
  int64_t at_ms = 0;
  int64_t offset = 0;
  friend auto operator<=>(const TimerKey&, const TimerKey&) = default;
};
inline constexpr TimerKey kLastTimerKey{std::numeric_limits<int64_t>::max(), 0};

// What has to be done with one record of the timer queue, and when.
struct TimerEntry {
  enum class Kind : uint8_t {
    kMessage,
    kRecall,  // Withdraws a message that is due in the same slot.
    kVoid,    // The record has expired or is damaged.
  };
  int64_t at_ms = 0;
  int64_t offset = 0;
  LogOffset log_offset{};
  int32_t topic_hash = 0;  // Java's hash of its destination.
  // Above 0: it is due so many seconds after at_ms. At at_ms it is only appended again ("rolled").
  int32_t later_s = 0;
  Kind kind = Kind::kVoid;

  TimerKey key() const { return {at_ms, offset}; }
  TimerKey due() const { return {at_ms + int64_t{later_s} * 1000, offset}; }
  bool rolls() const { return later_s > 0; }
  // What it adds to the number of pending messages.
  int64_t weight() const { return kind == Kind::kRecall ? -1 : 1; }
  friend bool operator==(const TimerEntry&, const TimerEntry&) = default;
};

// A set of finished records, as a few statements of the form "all below this offset and before that time".
// One statement would do if time never went back. After the clock was set back, new records are due before
// finished ones, and get a statement of their own.
//
// Format: docs/STORE_FORMAT.md "Timers".
// Invariant: no step follows from another one.
class TimerProgress final {
 public:
  enum class Scope : uint8_t {
    // Compares the time when a message is due. For brokers that roll at other times than this one, or never.
    kDeliveries,
    kRollsToo,
  };
  struct Step {
    int64_t below = 0;  // Exclusive.
    TimerKey before;    // Exclusive.
    Scope scope = Scope::kRollsToo;
  };

  bool Covers(const TimerEntry& entry) const;
  // Both return whether they added anything new.
  bool Add(const Step& step);
  bool Add(const TimerProgress& other);
  // All records below this offset are finished, whenever they are due.
  int64_t floor() const;
  // The same, but about the offsets below `end` only.
  TimerProgress Below(int64_t end) const;
  // What remains true if rolls happen at other times, and due times differ by up to `doubt_ms`.
  TimerProgress OfDeliveries(int64_t doubt_ms) const;

  std::string Encode() const;  // Never empty.
  static std::optional<TimerProgress> Decode(std::string_view text);

 private:
  std::vector<Step> steps_;
};

}  // namespace orbitmq::broker
