// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "orbitmq/result.h"
#include "orbitmq/time.h"

namespace orbitmq::tools {

// Formats text exactly like Java's Formatter, because scripts parse the output by column. Widths are in
// characters.

// `format` may contain %s, %d, %n and %%, each with an optional '-', '0' and width. All arguments are
// strings. Passing fewer arguments than conversions is a programming error.
std::string JavaFormat(std::string_view format, std::span<const std::string> arguments);

// Like Java's "%.<digits>f": rounds the decimal digits of Double.toString half up.
std::string JavaFixed(double value, int digits);

// Returns the first `characters_max` characters (UtilAll.frontStringAtLeast).
std::string TruncateToCharacters(std::string_view text, size_t characters_max);

// Local time: "2026-01-31 13:45:10,123" (UtilAll.timeMillisToHumanString2), and without milliseconds.
std::string HumanMillis(int64_t epoch_ms);
std::string HumanSeconds(int64_t epoch_ms);

}  // namespace orbitmq::tools
