// SPDX-License-Identifier: Apache-2.0
// Arguments and results of the system calls that both threads and sockets use on Linux and macOS.
#pragma once

#include <sys/resource.h>

#include <chrono>
#include <cstdint>
#include <ctime>
#include <string>

#include "common/base/strings.h"

namespace orbitmq::net {

inline timespec TimespecOf(std::chrono::nanoseconds span) {
  constexpr int64_t kNanosPerSecond = 1'000'000'000;
  const auto nanos = span.count();
  return {static_cast<time_t>(nanos / kNanosPerSecond), static_cast<long>(nanos % kNanosPerSecond)};
}

// Formats the current soft limit: "now 1024" or "now unlimited".
inline std::string CurrentLimit(decltype(RLIMIT_NOFILE) which, rlim_t unit = 1) {
  rlimit limit{};
  if (getrlimit(which, &limit) != 0) return "now unknown";
  return limit.rlim_cur == RLIM_INFINITY ? "now unlimited" : StrCat("now ", limit.rlim_cur / unit);
}

}  // namespace orbitmq::net
