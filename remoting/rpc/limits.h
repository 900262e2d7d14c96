// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>

#include "remoting/protocol/limits.h"

// Limits of a single connection or client. common/limits/limit_table.cc has those that connections share.
namespace orbitmq::limits {

// Grace period before a connection is closed for its backlog.
inline constexpr int32_t kPeerTimeoutMs = 2000;
// Above this, the server pauses reading from the connection.
inline constexpr size_t kConnectionBytesInFlightMax = size_t{32} << 20;
// The same before the connection has authenticated. A larger request is admitted if it is the only one.
inline constexpr size_t kUnauthenticatedBytesInFlightMax = size_t{64} << 10;
// Small requests are charged so that a connection has at most this many in progress. One connection can then
// fill only a fraction of the queues that are limited by count.
inline constexpr size_t kConnectionRequestsInFlightMax = 8192;
inline constexpr size_t kPendingCallsPerConnectionMax = 65536;        // Further calls fail with kBusy.
inline constexpr size_t kClientBytesInFlightMax = size_t{256} << 20;  // Further calls fail with kBusy.

static_assert(kConnectionBytesInFlightMax >= kFrameBytesMax, "one frame must always fit the budget");

}  // namespace orbitmq::limits
