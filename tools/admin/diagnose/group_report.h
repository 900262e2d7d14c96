// SPDX-License-Identifier: Apache-2.0
// Collects the state of a consumer group and explains why it lags.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/cluster_findings.h"
#include "tools/admin/diagnose/groups/group_diagnosis.h"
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
  GroupSnapshot snapshot{};
  InvisibleMessages invisible{};
  GroupDiagnosis diagnosis{};
};
Json::Members ToJson(const GroupReport& report);

// kState omits what cannot change the diagnosed state: scheduled retries, quotas and open transactions.
enum class ReportDetail : uint8_t { kState, kEverything };
// Fails like CollectGroupSnapshot. kEverything turns on AdminConnection::CacheUnreachableServers.
Result<GroupReport> ExplainGroup(Cluster& cluster, const std::string& group,
                                 ReportDetail detail = ReportDetail::kEverything);
// The states of many groups. Results and failures are as for SumUpGroups.
std::vector<std::optional<GroupReport>> ExplainGroups(Cluster& cluster,
                                                      const std::vector<std::string>& groups);

}  // namespace orbitmq::tools
