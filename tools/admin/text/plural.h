// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/strings.h"
#include "tools/admin/text/java_format.h"

namespace orbitmq::tools {

// Returns "1 message" or "2 messages". `noun` is in the singular.
inline std::string Pluralize(int64_t count, std::string_view noun) {
  return StrCat(count, " ", noun, count == 1 ? "" : "s");
}

// Returns "512 bytes". From 10 KiB upwards, appends a binary unit: "89562100 bytes (85.4 MiB)".
inline std::string FormatByteCount(int64_t bytes) {
  constexpr std::string_view kUnits[] = {"KiB", "MiB", "GiB", "TiB"};
  std::string text = Pluralize(bytes, "byte");
  double amount = static_cast<double>(bytes) / 1024;
  if (amount < 10) return text;
  size_t unit = 0;
  for (; amount >= 1024 && unit + 1 < std::size(kUnits); ++unit) amount /= 1024;
  return StrCat(text, " (", JavaFixed(amount, 1), " ", kUnits[unit], ")");
}

}  // namespace orbitmq::tools
