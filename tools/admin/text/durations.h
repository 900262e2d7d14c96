// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "orbitmq/result.h"
#include "orbitmq/time.h"

namespace orbitmq::tools {

// Parses a non-negative integer followed by ms, s, m, h or d, of at most 3650 days.
std::optional<Millis> ParseToolDuration(std::string_view text);

// The unit in which a setting counts its duration.
struct DurationUnit {
  Millis length;
  std::string_view plural;
};
inline constexpr DurationUnit kInMillis = {Millis(1), "milliseconds"};
inline constexpr DurationUnit kInSeconds = {std::chrono::seconds(1), "seconds"};
inline constexpr DurationUnit kInMinutes = {std::chrono::minutes(1), "minutes"};
inline constexpr DurationUnit kInHours = {std::chrono::hours(1), "hours"};

// Converts a duration such as "7d" to a count of `unit`. An integer is such a count already. Returns
// kInvalidArgument for other text, and for a duration that would have to be rounded.
Result<int64_t> ParseDurationIn(DurationUnit unit, std::string_view text);

}  // namespace orbitmq::tools
