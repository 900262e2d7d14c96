// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "remoting/protocol/headers/admin.h"

// How a client learns that a response to QUERY_MESSAGE may lack older matches.
namespace orbitmq::proto {

// A response with this many records may be truncated. The limits are the defaults of Apache's
// defaultQueryMaxNum and maxMsgsNumBatch. Apache's brokers give no other sign.
inline int32_t FullKeyQueryCount(const QueryMessageRequestHeader& request) {
  return request.unique_key_query.value_or(false) ? 32 : std::clamp(request.max_num, 1, 64);
}

// A field that OrbitMQ's broker adds to a truncated response with fewer records.
inline constexpr std::string_view kQueryTruncatedField = "orbitmqTruncated";

}  // namespace orbitmq::proto
