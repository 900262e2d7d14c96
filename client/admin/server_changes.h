// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

#include "client/admin/admin_rpc.h"
#include "orbitmq/message_queue.h"

// Administrative changes to one server that take more than one request. The SDK's AdminClient and the tools
// both use them, and decide for themselves which servers to change and how to report the outcome. Each needs
// rights only on the topic and the group that it names. All functions block.
namespace orbitmq::client {

struct TopicInCluster {
  std::string topic;
  std::string cluster_name;
};

// How often to check whether a NameServer reflects a change.
inline constexpr Duration kRouteCheckInterval = Millis(20);

// Returns the replica groups of the cluster to which one NameServer routes the topic, with the number of
// their writable queues.
Result<std::map<std::string, int32_t>> RoutedQueuesAt(AdminRpc& rpc, const Endpoint& namesrv,
                                                      const TopicInCluster& target);

// Removes the cluster from the topic's route on one NameServer. Call it only once every master has deleted
// the topic, or it hides queues that still exist. A registration that a broker sent before its deletion can
// restore the route, so this repeats until the route stays away, and fails with kUnavailable after `timeout`.
Status DeleteRouteAt(AdminRpc& rpc, const Endpoint& namesrv, const TopicInCluster& target, Duration timeout);

// The retry and dead-letter topics, which are deleted with their group.
std::array<std::string, 2> TopicsOfGroup(const std::string& group);
// Whether `failure` only denies access to a dead-letter topic that no NameServer routes. That topic has
// rights of its own, which deleting the group needs only if it exists.
bool IsHarmlessDenial(AdminRpc& rpc, const std::vector<Endpoint>& namesrvs, const TopicInCluster& target,
                      const Status& failure);

inline constexpr int64_t kResetToEnd = -1;  // The timestamp that brokers interpret as the end of a queue.

struct OffsetReset {
  std::string group;
  std::string topic;
  int64_t timestamp = kResetToEnd;  // Epoch milliseconds.
  bool force = true;                // Also move offsets forward.
};

// What a reset does to one queue.
struct QueueReset {
  MessageQueue queue;
  int64_t broker_offset = 0;
  int64_t committed = 0;
  int64_t at_time = 0;  // The offset for the requested time.
  int64_t target = 0;   // `at_time`, or `committed` if the offset must not move forward.
};

// The results of a reset on any number of brokers.
struct OffsetResetResult {
  bool by_brokers = false;  // Some brokers performed the reset themselves.
  std::map<MessageQueue, int64_t> queues{};
  bool by_offsets = false;  // Some brokers had no members online, so the offsets were committed directly.
  std::vector<QueueReset> rows{};  // The queues of those brokers.
};

// Returns the queue offset that corresponds to `timestamp`.
Result<int64_t> OffsetAtTime(AdminRpc& rpc, const Endpoint& broker, const MessageQueue& queue,
                             int64_t timestamp);

Status CommitOffsetAt(AdminRpc& rpc, const Endpoint& broker, const std::string& group,
                      const MessageQueue& queue, int64_t offset);

// Computes the new offset of each queue on `broker`, and changes nothing. As in Apache's mqadmin, an offset
// moves forward only with `force`.
Result<std::vector<QueueReset>> PlanOffsetReset(AdminRpc& rpc, const Endpoint& broker,
                                                const OffsetReset& reset);

// Requests a master to reset the offsets and notify the members. With useServerSideResetOffset=false, a
// master without members refuses, and this commits the offsets instead. Adds what was reset to `moved`, even
// after a failure.
Status ResetOffsetsAt(AdminRpc& rpc, const Endpoint& master, const OffsetReset& reset,
                      OffsetResetResult& moved);

}  // namespace orbitmq::client
