// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

namespace orbitmq::broker {

// Set on a copy to identify the expired pop delivery that produced it: "TOPIC QUEUE_ID OFFSET POP_TIME".
inline constexpr std::string_view kPopOriginProperty = "ORBITMQ_POP_ORIGIN";
// The group whose pop retry or resent dead letter this is. Apache's broker also sets it on pop retries.
inline constexpr std::string_view kOriginGroupProperty = "ORIGIN_GROUP";
// Marks the copy of a resent dead letter, and the record of a discard.
// Format: docs/internals/decisions/0134-resend-history.md "Decision".
inline constexpr std::string_view kResentProperty = "ORBITMQ_RESENT";

}  // namespace orbitmq::broker
