// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "remoting/protocol/limits.h"

// Limits of gRPC connections.
namespace orbitmq::limits {

// A larger request message ends its call with RESOURCE_EXHAUSTED before it is buffered.
inline constexpr size_t kGrpcMessageBytesMax = kFrameBytesMax;
// The size of a call's metadata, counted as in HTTP/2. A call with more ends with RESOURCE_EXHAUSTED.
inline constexpr size_t kGrpcMetadataBytesMax = size_t{8} << 10;
// A connection is closed once its calls have exceeded that limit by this much in total. One byte of HPACK can
// stand for 4 KiB of metadata, which nghttp2 must scan.
inline constexpr size_t kGrpcExcessMetadataBytesMax = size_t{256} << 10;
// Messages that one stream may send in one piece of input. More end the call with RESOURCE_EXHAUSTED.
inline constexpr size_t kGrpcMessageBurstMax = 128;
// While a client has this much unsent output, responses with messages wait. The second limit bounds the
// data of a client's responses that are not written yet.
inline constexpr size_t kGrpcCongestionBytes = size_t{4} << 20;
inline constexpr size_t kGrpcHeldResponseBytesMax = size_t{32} << 20;
// The same for all clients of one connection together.
inline constexpr size_t kGrpcConnectionCongestionBytes = size_t{32} << 20;
inline constexpr size_t kGrpcConnectionHeldResponseBytesMax = size_t{64} << 20;
// Concurrent calls on one connection. Clients queue further calls.
inline constexpr uint32_t kGrpcStreamsMax = 4096;
// What a call counts against the memory budgets in addition to its metadata and messages.
inline constexpr size_t kGrpcCallOverheadBytes = 2048;

// The memory that the elements of repeated fields may need when a message of `encoded_bytes` is decoded. A
// call whose request needs more ends with RESOURCE_EXHAUSTED.
constexpr size_t GrpcListBytesMax(size_t encoded_bytes) {
  return std::min(size_t{8} << 20, (size_t{16} << 10) + 16 * encoded_bytes);
}

}  // namespace orbitmq::limits
