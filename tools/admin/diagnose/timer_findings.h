// SPDX-License-Identifier: Apache-2.0
// Timer statistics from a broker's runtime table and the checks on them, shared by `timers`, `why` and
// `doctor`.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

struct TimerStats {
  int64_t pending = 0;
  int64_t unindexed = 0;  // Stored, but not counted as pending yet.
  int64_t behind_ms = 0;  // How overdue the oldest due message is. Apache reports whole seconds.
  double in_per_second = 0;
  double out_per_second = 0;
  // Only OrbitMQ brokers report the remaining fields.
  std::string problem{};  // Why the broker cannot deliver timer messages; empty if it can.
  int64_t lost = 0;
  int64_t rate_limit = 0;  // Messages per second, while the broker is throttling a burst.
  int64_t delay_levels_behind_ms = 0;
};

TimerStats ParseTimerStats(const std::map<std::string, std::string>& runtime);
std::vector<Finding> ExamineTimers(const TimerStats& stats, const std::string& where);
// Reports overdue delay levels, and messages that the broker has set aside.
std::vector<Finding> ExamineDelayedDelivery(const BrokerSnapshot& broker, const std::string& where);

}  // namespace orbitmq::tools
