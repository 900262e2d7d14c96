// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "tools/admin/query/messages/message_view.h"
#include "tools/admin/query/messages/queue_reading.h"

namespace orbitmq::tools {

struct LastMessages {
  int64_t count = 0;
  std::string group;       // Reads as this group, and commits nothing.
  std::string expression;  // The brokers' tag filter.
  std::function<bool(const ShownMessage&)> matches;
};

// Raises the `begin` of each span, so that together they hold only the newest matching messages, by store
// time. Reads the queues backwards, in memory that does not depend on the count.
Status NarrowToLastMessages(Cluster& cluster, const LastMessages& wanted, std::span<QueueSpan* const> spans);

}  // namespace orbitmq::tools
