// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "orbitmq/result.h"
#include "orbitmq/time.h"

namespace orbitmq::tools {

// Parses epoch milliseconds, any format of ParseTimeText, or a local time in the format of Apache's tools,
// "yyyy-MM-dd#HH:mm:ss:SSS". Returns kInvalidArgument, listing the accepted formats, otherwise.
Result<int64_t> ParseToolTime(std::string_view text);

// Parses a non-negative integer followed by ms, s, m, h or d.
std::optional<Millis> ParseToolDuration(std::string_view text);

}  // namespace orbitmq::tools
