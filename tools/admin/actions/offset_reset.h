// SPDX-License-Identifier: Apache-2.0
// Changes the offsets of consumer groups.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "orbitmq/message_queue.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

inline constexpr int64_t kResetToEnd = -1;  // Timestamp value that selects the end of the queue.

// The parameters of a reset.
struct OffsetReset {
  std::string group;
  std::string topic;
  std::string cluster;  // The cluster whose route is used; may be empty.
  std::string given{};  // The time as the user entered it.
  int64_t timestamp = kResetToEnd;
  bool force = true;  // Also move offsets forward.
};

// What a reset does to one queue.
struct QueueReset {
  MessageQueue queue;
  int64_t broker_offset = 0;
  int64_t committed = 0;
  int64_t at_time = 0;  // The offset for the requested time.
  int64_t target = 0;   // `at_time`, or `committed` if the offset must not move forward.
};

// The results of a reset on all brokers.
struct OffsetResetResult {
  bool by_brokers = false;  // Some brokers performed the reset themselves.
  std::map<MessageQueue, int64_t> queues{};
  bool by_offsets = false;  // Some brokers had no members online, so the offsets were committed directly.
  std::vector<QueueReset> rows{};  // The queues of those brokers.
};

// Returns the queue offset that corresponds to `timestamp`.
Result<int64_t> OffsetAtTime(Cluster& cluster, const Endpoint& broker, const MessageQueue& queue,
                             int64_t timestamp);

// Computes the new offset of each queue on `broker`, and changes nothing. As in Apache's mqadmin, an offset
// moves forward only with `force`.
Result<std::vector<QueueReset>> PlanOffsetReset(Cluster& cluster, const OffsetReset& reset,
                                                const Endpoint& broker);

// Requests each master to reset the offsets and notify the members. If a master has no members to notify,
// commits the offsets directly instead. After a failure, `moved` holds what was reset nevertheless.
Status ApplyOffsetReset(Cluster& cluster, const OffsetReset& reset, OffsetResetResult& moved);

// Resets one queue in two steps:
//   1. Sends a reset request. The broker validates it, notifies the members and replaces any pending reset.
//   2. Commits the offset, for brokers that notify no members or can only reset entire topics.
// Such brokers must not change the other queues, so the request is not forced and its timestamp is the end of
// the queue. (Apache's mqadmin commits first and then sends timestamp 0, which causes them to rewind every
// queue to the beginning.)
Status SetQueueOffset(Cluster& cluster, const OffsetReset& reset, const Endpoint& broker,
                      const MessageQueue& queue, int64_t offset);

// Commits the offsets in `stats` for the group `to`, on each master of `route`.
ChangeOutcomes CloneOffsets(Cluster& cluster, const proto::TopicRouteData& route,
                            const proto::ConsumeStats& stats, const std::string& to);

}  // namespace orbitmq::tools
