// SPDX-License-Identifier: Apache-2.0
// Consumer support for light message queues (docs/features/lite-topics.md).
#pragma once

#include <string>
#include <string_view>

#include "client/message/received_rep.h"
#include "client/runtime/route_cache.h"
#include "common/message/names.h"

namespace orbitmq::client {

// Returns the error for a light queue whose parent topic was not specified.
Status MissingParentTopicError(std::string_view light_queue);

// The route of a light queue has queue 0 on each broker where the parent topic is readable, and no writable
// queues.
Result<TopicRoute> BuildLmqRoute(const std::string& light_queue, const proto::TopicRouteData& parent);

// Like DecodePulled. A record's header holds its offset in the parent topic, so the offset in the light queue
// is read from the properties. A record without that offset is treated as undecodable.
PulledRecords DecodePulledLmq(const Bytes& body, const MessageQueue& queue);

}  // namespace orbitmq::client
