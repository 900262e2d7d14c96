// SPDX-License-Identifier: Apache-2.0
#pragma once

// Queries for the offsets of any queue, whether or not it is assigned to the member.
//
// Threads: the coroutines run on the loop, and the member must outlive them. They fail if the member stops.

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "client/group/group_member.h"
#include "common/env/async.h"
#include "orbitmq/pull_consumer.h"

namespace orbitmq::client {

enum class QueueEdge : uint8_t { kBegin, kEnd };
using SeekTarget = std::variant<int64_t, QueueEdge, WallTime>;

// Names the queue in an error text.
std::string DescribeQueue(const MessageQueue& queue);

// An Await that fails if the member has stopped in the meantime.
template <class T, class Begin>
Async<T> AwaitWhileRunning(GroupMember& member, Begin start) {
  Result<T> result = co_await Await<T>(start);
  if (result.ok() && !member.running()) co_return member.CheckOpen();
  co_return result;
}

Async<std::vector<MessageQueue>> FetchReadableQueues(GroupMember& member, std::string topic);
// Returns kNotFound if the route has no such readable queue.
Async<Endpoint> FindQueueBroker(GroupMember& member, MessageQueue queue);
// After a query for kMove, the broker accepts any offset in the range from this client, even a stale one.
enum class RangeUse : uint8_t { kReport, kMove };
Async<OffsetRange> FetchOffsetRange(GroupMember& member, MessageQueue queue, RangeUse use);
Async<std::optional<int64_t>> FetchCommittedOffset(GroupMember& member, MessageQueue queue);
// Returns kInvalidArgument for an offset outside the queue's range.
Async<int64_t> ResolveSeekTarget(GroupMember& member, MessageQueue queue, SeekTarget target);

}  // namespace orbitmq::client
