// SPDX-License-Identifier: Apache-2.0
// Queries about the topic attribute reserve.time.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

// Returns all of the broker's topics that have their own retention time. For an Apache broker, the error has
// the wire code REQUEST_CODE_NOT_SUPPORTED.
Result<proto::TopicRetentionBody> QueryTopicRetention(Cluster& cluster, const Endpoint& broker);

// Like QueryTopicRetention, but first waits until the broker, which scans its topics in the background, has
// caught up with their attributes. If that takes longer than the timeout, reports the result as incomplete.
Result<proto::TopicRetentionBody> QueryCurrentTopicRetention(Cluster& cluster, const Endpoint& broker);

struct ReserveTimeChange {
  std::vector<Endpoint> brokers;
  std::string topic;
  std::chrono::hours time{};
};
// Returns the number of visible messages that the change would hide. Warns about brokers that ignore the
// attribute, and does not count their messages.
Result<int64_t> CountMessagesToHide(Cluster& cluster, const ReserveTimeChange& change);

}  // namespace orbitmq::tools
