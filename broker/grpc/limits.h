// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>

// Limits of the gRPC endpoint. A call that exceeds one gets a status that names it.
namespace orbitmq::limits {

// These four match the defaults of Apache's proxy.
inline constexpr size_t kGrpcUserPropertiesMax = 128;
inline constexpr size_t kGrpcUserPropertyBytesMax = size_t{16} << 10;  // Including the tag and the keys.
inline constexpr size_t kGrpcMessageGroupBytesMax = 63;
inline constexpr int kGrpcInvisibleHoursMax = 12;

inline constexpr int kGrpcLongPollMsMax = 20'000;  // A longer wait is shortened.
inline constexpr size_t kGrpcAcksPerCallMax = 1024;
// The topics that one client may subscribe to, or announce as a producer.
inline constexpr size_t kGrpcTopicsPerClientMax = 1024;
// The total size of one consumer's filter expressions.
inline constexpr size_t kGrpcFilterBytesPerClientMax = size_t{256} << 10;
// The pairs of a subscription and a master that one simple consumer watches, and the size of their filters.
// Beyond either, a receive waits only at the master that it names.
inline constexpr size_t kGrpcWatchesPerClientMax = 4096;
inline constexpr size_t kGrpcWatchedFilterBytesMax = size_t{16} << 10;
// gRPC's default limit for a received message, which some clients keep. A larger message travels alone.
inline constexpr size_t kGrpcClientReceiveBytesMax = size_t{4} << 20;
// The messages of Apache's brokers that the endpoint keeps invisible for one push consumer.
inline constexpr size_t kGrpcRenewalsPerClientMax = 32768;
// The total size of a request's endpoints, which a route repeats for every queue.
inline constexpr size_t kGrpcEndpointBytesMax = 512;
// Cached routes and group settings per I/O thread. A cache that is full of existing ones is emptied.
inline constexpr size_t kGrpcCacheEntriesMax = 10'000;
// Lookups in flight per cache. A call that needs another one gets TOO_MANY_REQUESTS.
inline constexpr size_t kGrpcLookupsMax = 512;

}  // namespace orbitmq::limits
