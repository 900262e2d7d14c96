// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tools/admin/diagnose/drain_status.h"

namespace orbitmq::tools {

// A timer that became due during its move would be delivered by both groups, so nearer ones are never moved.
inline constexpr Duration kMoveTimersAfterMin = std::chrono::seconds(60);

struct TimerDestination {
  std::string name;  // Of the replica group.
  Endpoint master;
  int32_t queue_count = 0;
};
// The replica groups to which the topic's timer messages can move, or the reason why they must stay.
Result<std::vector<TimerDestination>> FindTimerDestinations(Cluster& cluster, const DrainTarget& source,
                                                            const std::string& topic);

struct MovedTimers {
  std::map<std::string, int64_t> by_destination{};  // By the name of the replica group.
  struct Left {
    int64_t count = 0;
    std::string first_error{};
  };
  std::map<std::string, Left> left_by_topic{};  // Timers that could not be moved.
  Status error{};                               // Why the move ended early, if it did.
};

// Moves the timer messages that are due more than `after` from now to other replica groups of the cluster
// (decision 0135). Can be repeated after any failure: it reuses the copies of an earlier run.
// Invariant: an original is cancelled only after another group has reported a durable, pending copy.
MovedTimers MoveTimers(Cluster& cluster, const DrainTarget& source, Duration after);

}  // namespace orbitmq::tools
