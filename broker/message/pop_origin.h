// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

namespace orbitmq::broker {

// Set on a copy to identify the expired pop delivery that produced it: "TOPIC QUEUE_ID OFFSET POP_TIME".
inline constexpr std::string_view kPopOriginProperty = "ORBITMQ_POP_ORIGIN";

}  // namespace orbitmq::broker
