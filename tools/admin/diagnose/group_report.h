// SPDX-License-Identifier: Apache-2.0
// Collects the state of a consumer group and explains why it lags.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/cluster_findings.h"
#include "tools/admin/diagnose/group_diagnosis.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// Messages in the group's topics that are not visible to consumers yet.
struct InvisibleMessages {
  int64_t uncommitted = 0;
  int64_t timers_pending = 0;
  std::vector<Finding> timer_findings{};  // From the brokers that hold the timer messages.
};

struct GroupReport {
  std::string group;
  GroupSnapshot snapshot;
  InvisibleMessages invisible;
  GroupDiagnosis diagnosis;
};
Json::Members ToJson(const GroupReport& report);

// Fails like CollectGroupSnapshot. Turns on AdminConnection::CacheUnreachableServers.
Result<GroupReport> ExplainGroup(Cluster& cluster, const std::string& group);

}  // namespace orbitmq::tools
