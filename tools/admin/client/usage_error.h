// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "orbitmq/status.h"

namespace orbitmq::tools {

// Invalid input from the user, as opposed to a request that a server rejected. mqadmin exits with code 2.
inline Status UsageError(std::string_view text) { return {StatusCode::kInvalidArgument, text}; }
inline bool IsUsageError(const Status& status) {
  return status.code() == StatusCode::kInvalidArgument && status.wire_code() < 0;
}

}  // namespace orbitmq::tools
