// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

namespace orbitmq::proto {

// Marks a GET_MAX_OFFSET whose sender only computes its lag. Otherwise the broker must assume that a consumer
// is about to continue at or below the result, and no longer stops its stale offset (decision 0182).
inline constexpr std::string_view kLagQueryField = "orbitmqLagQuery";

}  // namespace orbitmq::proto
