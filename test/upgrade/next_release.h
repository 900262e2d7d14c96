// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "common/base/release.h"

namespace orbitmq::sim {

// Two releases for upgrade tests. The first has the level of 0.1.0, and the second also one that no real
// program supports.
inline constexpr Release kOldRelease{.name = "old", .level_max = 1};
inline constexpr Release kNextRelease{.name = "next", .level_max = 4};

}  // namespace orbitmq::sim
