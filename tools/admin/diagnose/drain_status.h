// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// A replica group as the NameServers know it.
struct DrainTarget {
  std::string name{};
  std::string cluster{};
  std::optional<Endpoint> master{};
  std::vector<Endpoint> replicas{};  // The master comes last.
};
// Returns kNotFound if no broker of that name is registered.
Result<DrainTarget> FindDrainTarget(Cluster& cluster, const std::string& broker_name);

// Whether the broker with this runtime information is Apache's.
inline bool IsApacheBroker(const std::map<std::string, std::string>& runtime) {
  return !runtime.contains("haRole");
}

// The replica's current brokerPermission.
Result<int32_t> FetchBrokerPermission(Cluster& cluster, const Endpoint& replica);

// Messages that would be unavailable if the replica group stopped now.
struct DrainItem {
  // "unread", "no group", "retries", "delayed", "timers", "transactions", "in flight", "dead letters" or
  // "discarded transactions".
  std::string kind{};
  std::string topic{};  // Both empty if they do not apply.
  std::string group{};
  int64_t count = 0;
  bool blocks = true;  // False for messages that no consumer is waiting for.
};

struct DrainStatus {
  std::vector<DrainItem> items{};
  // Other reasons not to stop, including every source of information that could not be read.
  std::vector<std::string> obstacles{};
  // Differs between two inspections if a message was stored or the master changed in between.
  std::string write_marker{};

  // Whether nothing was found that has to be waited for. This alone does not make it safe to stop, because
  // the sources are read one after another and producers may still send; see AwaitDrained.
  bool clear() const;
};
Json::Members ToJson(const DrainStatus& status);
// Reads what is left on a replica group. Changes nothing.
DrainStatus InspectDrain(Cluster& cluster, const std::string& broker_name);
// The same for one master, whether or not it still accepts sends.
DrainStatus InspectMaster(Cluster& cluster, const Endpoint& master);

}  // namespace orbitmq::tools
