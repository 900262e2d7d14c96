// SPDX-License-Identifier: Apache-2.0
// The limits of the console. docs/operating/console.md lists those that users can meet.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace orbitmq::limits {

// A new connection beyond this closes the oldest one of the address that has the most, unless it is waiting
// for a response.
inline constexpr size_t kConsoleConnectionsMax = 128;
// A larger request is rejected. The head includes the cursor of a topic, which grows with its queues.
inline constexpr size_t kConsoleHeadBytesMax = 32 * 1024;
inline constexpr size_t kConsoleBodyBytesMax = size_t{1} << 20;
// A connection is closed unless it has completed its TLS handshake and sent a request within this time.
inline constexpr std::chrono::seconds kConsoleFirstRequestTimeout{10};
// A connection that makes no progress for this long is closed.
inline constexpr std::chrono::seconds kConsoleIdleTimeout{60};

// API requests and jobs each have their own threads. A request that finds the queue full gets status 503.
inline constexpr size_t kConsoleRequestThreadsMax = 8;
inline constexpr size_t kConsoleJobThreadsMax = 4;
inline constexpr size_t kConsoleQueuedMax = 64;

// A further user cannot log in. A user's further session ends their oldest one.
inline constexpr size_t kConsoleUsersMax = 32;
inline constexpr size_t kConsoleSessionsPerUserMax = 16;
// Logins from one address that are queued or in progress, so that they cannot fill the queue.
inline constexpr size_t kConsoleLoginsPerAddressMax = 32;
// Pairs of an address and a user name whose failed logins are remembered. A new pair replaces another one.
inline constexpr size_t kConsoleFailingLoginsMax = 4096;

// A user's further job replaces their oldest finished one, or is rejected.
inline constexpr size_t kConsoleJobsPerUserMax = 8;
// A job counts further outcomes, but keeps only those of failures, up to the same number again.
inline constexpr size_t kConsoleJobOutcomesMax = 10'000;
// A response omits further warnings and steps.
inline constexpr size_t kConsoleReportLinesMax = 50;

// Of more open transactions on one broker, only the oldest are listed.
inline constexpr int64_t kConsoleTransactionsMax = 20'000;

// A replica that is no longer registered is shown as down for this long, unless controllers know better.
// Further replicas are not remembered.
inline constexpr std::chrono::hours kConsoleReplicaMemory{24};
inline constexpr size_t kConsoleKnownReplicasMax = 4096;

// The lag history covers this many groups, and this many of a group's queues, by lag.
inline constexpr size_t kConsoleWatchedGroupsMax = 16;
inline constexpr size_t kConsoleWatchedQueuesMax = 8;

}  // namespace orbitmq::limits
