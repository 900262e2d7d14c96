// SPDX-License-Identifier: Apache-2.0
// The topic attribute dedup.window, an OrbitMQ extension (docs/features/idempotent-sends.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::proto {

inline constexpr std::string_view kDedupWindowAttribute = "dedup.window";
inline constexpr std::chrono::seconds kDedupWindowMax = std::chrono::hours(24);

// Set in the topicSysFlag that a broker registers for a topic with a window. Routes carry no attributes, but
// every NameServer passes this field on, and Apache's clients ignore the bit. It is never stored.
inline constexpr int32_t kRouteFlagDeduplicates = 1 << 16;
// The 14 bits above it hold the window in seconds, or their maximum if it is longer.
inline constexpr int32_t kRouteFlagsOfDedup = 0x7FFF << 16;
// The flags for a positive window.
int32_t RouteFlagsOf(std::chrono::seconds window);
// The inverse, which never overstates the window.
std::chrono::seconds DedupWindowOfRoute(int32_t topic_sys_flag);

// At most kDedupWindowMax. Zero if the topic does not deduplicate or the attribute is not a number.
std::chrono::seconds DedupWindowOf(const TopicConfig& topic);

}  // namespace orbitmq::proto
