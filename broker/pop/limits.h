// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>

// Limits for pop consumption.
namespace orbitmq::limits {

// Total size of the replies waiting for a journal write. Exceeding it delays further requests.
inline constexpr size_t kPopRepliesBytesMax = size_t{64} << 20;
// How many groups may hold records from the disk for a reply, and how many for retry copies. Each holds about
// one reply's worth. Further groups wait for their turn.
inline constexpr size_t kPopReadingGroupsMax = 16;
// How many expired deliveries still accept a late ack, newest first. Older ones are redelivered regardless.
inline constexpr size_t kPopLateAcksMax = 100'000;
// How many failed deliveries keep their reason until they are retried. Further retries have no reason.
inline constexpr size_t kPopFailuresMax = 20'000;
// How many messages of one queue may wait behind their message groups. Pops do not pass a further one.
inline constexpr size_t kPopWaitingPerQueueMax = 1024;
// Exceeding either of these returns INVALID_PARAMETER.
inline constexpr int64_t kPopInvisibleMsMax = int64_t{365} * 86'400'000;
inline constexpr size_t kPopAttemptBytesMax = 256;
// Entries in one LITE_SUBSCRIPTION_CTL request.
inline constexpr size_t kLiteChangesPerRequestMax = 1000;
// Subscribers of one lite topic in one group. Each message wakes all of them.
inline constexpr size_t kLiteSubscribersMax = 1000;
// Clients enforce their quota of lite topics. Like Apache's proxy, the broker allows this many more, because
// it may have missed some removals.
inline constexpr int64_t kLiteClientQuotaMargin = 300;

}  // namespace orbitmq::limits
