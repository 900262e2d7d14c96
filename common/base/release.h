// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string_view>

#include "orbitmq/status.h"

namespace orbitmq {

// The format level of Apache's servers, and of anything that does not state one.
inline constexpr int32_t kBaseFormatLevel = 1;

// A version of OrbitMQ, and the format levels that it can read and write (decision 0171).
struct Release {
  std::string_view name;  // Such as "0.1.0". Has static storage.
  int32_t level_min = kBaseFormatLevel;
  int32_t level_max = kBaseFormatLevel;

  // kNotSupported, with the remedy, if `level` is outside the range. `holder` names what has that level.
  Status CheckLevel(std::string_view holder, int32_t level) const;
};

// Servers use Env::identity() instead, so that one simulation can mix releases.
Release ThisRelease();

}  // namespace orbitmq
