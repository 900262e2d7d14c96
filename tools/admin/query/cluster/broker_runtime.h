// SPDX-License-Identifier: Apache-2.0
// Lists the servers of all clusters and their load.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/strings.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// One broker and its runtime statistics. `stats` is nullopt if the broker did not respond.
struct BrokerRuntime {
  std::string cluster;
  std::string broker;
  BrokerId id = 0;
  std::string address;
  std::optional<std::map<std::string, std::string>> stats;
  Status status{};  // Why `stats` is missing.

  std::string Get(const std::string& key, std::string_view fallback = {}) const {
    if (!stats) return std::string(fallback);
    const auto at = stats->find(key);
    return at == stats->end() ? std::string(fallback) : at->second;
  }
  int64_t Number(const std::string& key) const { return ParseInt<int64_t>(Get(key)).value_or(0); }
  double Real(const std::string& key) const { return ParseDouble(Get(key)).value_or(0); }
  // Parses the first of three space-separated rates.
  double FirstTps(const std::string& key) const {
    const std::string text = Get(key);
    return ParseDouble(text.substr(0, text.find(' '))).value_or(0);
  }
};

// Returns every replica of the cluster `wanted`, or of all clusters if it is empty.
Result<std::vector<BrokerRuntime>> FetchBrokerRuntimes(Cluster& cluster, const std::string& wanted);

// Returns all masters and slaves, followed by the NameServers.
Result<std::vector<Endpoint>> BrokersAndNameServers(Cluster& cluster);

// The statistics are null if the broker did not respond.
Json::Members ToJson(const BrokerRuntime& broker);

}  // namespace orbitmq::tools
