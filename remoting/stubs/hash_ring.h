// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/cluster/route.h"

namespace orbitmq::net {

// The number of writable queues, by broker name, that replica groups are expected to bring back to a topic.
// The route omits these groups or shows them as read-only, because they have lost their master.
using AwaitedQueues = std::map<std::string, int32_t>;

// The queues 0 to queue_count - 1 of one replica group.
struct RingSegment {
  std::string broker_name;
  int32_t queue_count = 0;  // Positive. It comes from a peer, so check it before allocating memory.
  friend bool operator==(const RingSegment&, const RingSegment&) = default;
};

// Returns the queues over which sharding keys and message groups are hashed (decision 0151). They do not
// depend on which replica groups have a master now, because a failover must not move a key to another queue.
// An orderTopicConf defines the ring and its order. Otherwise the ring has the writable and the awaited
// queues, sorted by broker name.
std::vector<RingSegment> HashRingOf(const proto::TopicRouteData& route, const AwaitedQueues& awaited);

// The position of a message group or lite topic in a ring of `queue_count` (positive) queues, as in Apache's
// proxy (GrpcQueueTest.MessageGroup_MapsToTheSameQueueAsInApachesProxy).
int64_t ConsistentRingIndex(std::string_view key, int64_t queue_count);

}  // namespace orbitmq::net
