// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "common/base/release.h"

namespace orbitmq::sim {

// Two releases for upgrade tests. The second has a format level that no real program supports.
inline constexpr Release kOldRelease{.name = "old", .level_max = 1};
inline constexpr Release kNextRelease{.name = "next", .level_max = 2};

}  // namespace orbitmq::sim
