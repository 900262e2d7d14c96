// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "common/base/java_int.h"

// The priority of a message (docs/features/priority.md).
namespace orbitmq {

inline constexpr std::string_view kPriorityProperty = "_SYS_MSG_PRIORITY_";

// Parses the value of kPriorityProperty. As in Apache's broker and Java client, a value that is negative or
// not a 32-bit integer means that the message has no priority (test/interop/suite_priority.py).
inline std::optional<int32_t> ParsePriority(std::string_view value) {
  const std::optional<int32_t> priority = ParseJavaInt<int32_t>(value);
  return priority >= 0 ? priority : std::nullopt;
}

}  // namespace orbitmq
