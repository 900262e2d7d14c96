// SPDX-License-Identifier: Apache-2.0
// Finds timer messages by key and cancels their delivery.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

struct RecallableTimer {
  int64_t due_ms = 0;            // Epoch milliseconds.
  std::optional<bool> recalled;  // Unknown if the lookup by its id was incomplete.
  std::string handle;
};

// Lists each message once, although it and its recall can appear in the timer topic several times.
Result<std::vector<RecallableTimer>> FindRecallableTimers(Cluster& cluster, const std::string& topic,
                                                          const std::string& key);

Status RecallTimer(Cluster& cluster, const std::string& topic, const std::string& handle);

}  // namespace orbitmq::tools
