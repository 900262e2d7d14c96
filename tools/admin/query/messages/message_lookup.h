// SPDX-License-Identifier: Apache-2.0
// Finds messages by id or offset, reads their traces, and browses queues. Nothing here commits an offset.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/query/messages/message_search.h"
#include "tools/admin/query/messages/queue_reading.h"
#include "tools/admin/text/trace_record.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// The maximum number of messages that a lookup by unique key returns per broker.
inline constexpr int32_t kUniqueKeyMax = 32;

struct IdQuery {
  std::string topic;
  std::string cluster;  // The cluster whose route is used; may be empty.
  std::string id;
};

// A trace record and the client that wrote it.
struct TraceEvent {
  TraceRecord record;
  std::string client_host;
};

// Finds a message by its offset id, at the brokers in the topic's route, or at all of them if the
// topic is empty; it never contacts the address in the
// id. Returns nullopt if the text is no offset id, or no broker that responds has the message.
Result<std::optional<ShownMessage>> FindByOffsetId(Cluster& cluster, const IdQuery& query);

// Finds a message by its offset id (assigned by the broker) or its unique key (assigned by the client).
Result<ShownMessage> FindById(Cluster& cluster, const IdQuery& query);

// Looks up the broker in the route of `route_topic`, usually the topic of `queue`.
Result<ShownMessage> FindByOffset(Cluster& cluster, const MessageQueue& queue, int64_t offset,
                                  const std::string& route_topic);

// Returns the trace records of the message whose id is `query.key`. `query.topic` is the trace topic.
Result<Capped<std::vector<TraceEvent>>> FindTrace(Cluster& cluster, const KeyQuery& query);

// Pulls all messages in the range. Calls on_messages(messages) for each pull that returns messages, and
// on_empty(status, next_offset) for each pull that returns none. Stops when a pull does not advance.
Status ScanQueue(Cluster& cluster, const QueueSpan& span, const std::string& expression,
                 const std::function<void(const std::vector<ShownMessage>&)>& on_messages,
                 const std::function<void(net::PullStatus, int64_t)>& on_empty);

Json::Members ToJson(const TraceEvent& event);

}  // namespace orbitmq::tools
