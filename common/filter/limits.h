// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>

// Limits of subscriptions and filters.
namespace orbitmq::limits {

inline constexpr size_t kTagsPerSubscriptionMax = 1024;
inline constexpr size_t kExpressionBytesMax = size_t{64} << 10;
// SQL92 filters. A condition that exceeds one of these three limits is rejected like a syntax error.
inline constexpr size_t kSqlDepthMax = 100;
inline constexpr size_t kSqlNodesMax = 4096;  // Operators and operands, excluding IN lists.
inline constexpr size_t kSqlPropertiesMax = 128;
// Maximum bytes that filters may examine in one operation (MessageFilter::MaxBytesExamined). Beyond this, a
// read returns early, and a new message wakes the remaining parked requests without evaluating their filters.
inline constexpr size_t kFilterWorkMax = size_t{8} << 20;
// Maximum bytes that one request's filter may examine on a thread that all clients depend on: an I/O thread,
// or the dispatcher while the request is parked. More expensive work moves to the read executors.
inline constexpr size_t kSharedThreadFilterWorkMax = size_t{512} << 10;

}  // namespace orbitmq::limits
