// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// Traffic summed over all masters.
struct Traffic {
  double tps = 0;  // The average of the last minute.
  int64_t daily_total = 0;
  bool denied = false;  // A broker has refused to tell, so the numbers are unknown.
};
struct GroupTraffic {
  std::string name;
  Traffic out;
  std::optional<int64_t> lag{};  // In messages; never negative. nullopt if a broker did not tell.
};
struct TopicTraffic {
  std::string topic;
  Traffic in;
  std::vector<GroupTraffic> groups;  // The groups that have offsets in the topic, by name.
};

// Returns the total for the last day, or for the last hour or minute if there is no daily total yet.
int64_t DailyTotal(const proto::BrokerStatsData& stats);

// A broker without statistics for a topic or group returns an error, which is treated as zero traffic.
// Unresponsive brokers are reported through AdminObserver::ReportServerFailure and omitted from the totals.
Result<TopicTraffic> TrafficOfTopic(Cluster& cluster, const std::string& topic);

Json::Members ToJson(const GroupTraffic& group);
Json::Members ToJson(const TopicTraffic& traffic);

}  // namespace orbitmq::tools
