// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "client/group/group_member.h"
#include "orbitmq/client_state.h"

namespace orbitmq::client {

// Collects the statistics of a consumer, querying the brokers for the ends of its queues. The last pull does
// not tell the lag, because a consumer that falls behind stops pulling.
// Threads: call on the loop, where `done` also runs.
void CollectStatistics(GroupMember& member, GroupConsumer& consumer, Completion<ConsumerStatistics> done);

// Asks for the end of a queue, and tells the broker that no seek follows (proto::kLagQueryField).
void ObserveQueueEnd(ClientInstance& instance, const Endpoint& broker, const MessageQueue& queue,
                     Completion<int64_t> done);

}  // namespace orbitmq::client
