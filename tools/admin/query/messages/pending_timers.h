// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/messages/timer_bodies.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// Requests one page from a master. The error explains it if the broker is not an OrbitMQ broker.
Result<proto::PendingTimerPage> FetchTimerPage(Cluster& cluster, const Endpoint& master,
                                               const proto::PendingTimersRequestHeader& header);

// Calls `visit` for each page, starting at `header`, until it returns false or the pages end. Returns
// kCancelled if the user interrupts.
Status ForEachTimerPage(Cluster& cluster, const Endpoint& master, proto::PendingTimersRequestHeader header,
                        const std::function<bool(const proto::PendingTimerPage&)>& visit);

// Timers are ordered by these values.
struct TimerPosition {
  int64_t due_ms = 0;  // Epoch milliseconds.
  std::string broker_name{};
  int64_t queue_offset = 0;
};
struct PendingTimerQuery {
  std::string topic{};
  TimerPosition from{};
  size_t count_max = 100;  // At least 1.
};
struct PendingTimerList {
  struct Entry {
    std::string broker_name;
    proto::PendingTimer timer;
  };
  std::vector<Entry> entries{};
  std::optional<TimerPosition> next{};  // Of the first timer beyond count_max.
};
Json::Members ToJson(const PendingTimerList::Entry& entry);
// Lists the earliest pending timer messages of a topic on all of its replica groups. Reports a group that
// cannot be queried to the observer as a server failure.
Result<PendingTimerList> ListPendingTimers(Cluster& cluster, const PendingTimerQuery& query);

// Counts the messages that wait at `broker` for a delay level, and will then go to `topic`. `runtime` has its
// statistics. Brokers keep no such count, so this reads the first `scanned_max` waiting messages.
struct DelayedCount {
  int64_t count = 0;
  Status failure{};
  bool capped = false;
};
DelayedCount CountDelayedMessages(Cluster& cluster, const Endpoint& broker, const proto::KVTable& runtime,
                                  const std::string& topic, int64_t scanned_max);

}  // namespace orbitmq::tools
