// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/admin/diagnose/cluster_findings.h"

// Decides whether the cluster can do without a server. Another server counts only if it has itself confirmed
// that it works, so a failed query or a stale view can turn a yes into a no, but never the reverse. This file
// does no I/O.
namespace orbitmq::tools {

// The answer for one role of a server. A value type.
struct StopVerdict {
  std::string_view role;  // "broker", "controller" or "NameServer".
  bool can_stop = false;
  std::string reason{};
  std::vector<std::string> problems{};  // One line for each other server that does not count.
};
Json::Members ToJson(const StopVerdict& verdict);

struct StoppingBroker {
  std::string group;
  std::string address;  // As the broker advertises it.
};
// Whether the broker's group would still have a master and the replicas that a send needs.
StopVerdict JudgeBrokerStop(const ClusterSnapshot& snapshot, const StoppingBroker& broker);

// Whether a majority of the voters would remain without the controller called `name`.
StopVerdict JudgeControllerStop(std::span<const ControllerState> controllers, std::string_view name);

// Whether another NameServer has the current routes. An address that is not in the snapshot may be an alias
// of any of its NameServers.
StopVerdict JudgeNameServerStop(const ClusterSnapshot& snapshot, std::string_view address);

}  // namespace orbitmq::tools
