// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>

#include "remoting/protocol/limits.h"

// Fixed limits of the broker. common/limits/limit_table.cc has those that clients share.
namespace orbitmq::limits {

// The properties of a message, without those that brokers and consumers add (broker/message/admission.h).
// Larger ones are rejected with MESSAGE_ILLEGAL.
inline constexpr size_t kProducerPropertiesBytesMax = 31'000;
// The same if they contain a NUL byte.
inline constexpr size_t kBinaryPropertiesBytesMax = 30'000;
// Compiled filters cached per handler. When it is exceeded, the cache is cleared and refilled on demand.
inline constexpr size_t kFilterCacheBytesMax = size_t{16} << 20;
// A parked request counts once more against Limit::kParkedRequests for this much filter memory.
inline constexpr size_t kFilterBytesPerParkedRequest = 2048;
// Topic and group pairs with a consume mode, sized to fit into one frame. Further pairs are rejected.
inline constexpr size_t kRequestModesMax = 20000;
// Heartbeats from further clients are rejected with an error message.
inline constexpr size_t kClientsPerGroupMax = 65536;
// Forwarded replies that one requester has not confirmed yet. Further replies get SYSTEM_BUSY.
inline constexpr size_t kRepliesPerRequesterBytesMax = kFrameBytesMax;
// The longest producer group of a half message. Apache's clients allow 120 or 255 bytes, depending on
// version.
inline constexpr size_t kGroupsPerHeartbeatMax = 10'000;  // A heartbeat is processed on an I/O thread.
inline constexpr size_t kTransactionGroupBytesMax = 255;
inline constexpr size_t kPullMessagesMax = 1024;  // A higher maxMsgNums is reduced to this.
// Epochs kept in a log's history, the most that an Apache master can send. Older epochs are dropped.
inline constexpr size_t kEpochsMax = 1000;

// Sends to topics with dedup.window get SYSTEM_BUSY while this many bytes of sends wait for their check, or
// while this many ids are appended but not indexed yet.
inline constexpr int64_t kDedupQueueBytesMax = int64_t{64} << 20;
inline constexpr size_t kUnindexedDedupIdsMax = 100'000;

// Requests whose user is remembered. A reply to an older one fails if several users have its client id.
inline constexpr size_t kRememberedRequestsMax = 32'768;

}  // namespace orbitmq::limits
