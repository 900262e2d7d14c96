// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/cluster/broker_runtime.h"

#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {

Result<std::vector<BrokerRuntime>> FetchBrokerRuntimes(Cluster& cluster, const std::string& wanted) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  std::vector<BrokerRuntime> replicas;
  std::vector<Endpoint> addresses;
  for (const auto& [cluster_name, brokers] : view->cluster_addr_table) {
    if (!wanted.empty() && cluster_name != wanted) continue;
    for (const std::string& name : brokers) {
      const auto broker = view->broker_addr_table.find(name);
      if (broker == view->broker_addr_table.end()) continue;
      for (const auto& [id, address] : broker->second.broker_addrs) {
        auto endpoint = ParseEndpoint(address);
        if (!endpoint.ok()) continue;
        replicas.push_back({cluster_name, name, id, address, std::nullopt});
        addresses.push_back(*std::move(endpoint));
      }
    }
  }
  auto stats = cluster.admin().CallAll(&net::AdminStub::GetRuntimeStats, addresses);
  for (size_t i = 0; i < replicas.size(); ++i) {
    replicas[i].status = stats[i].status();
    if (stats[i].ok()) replicas[i].stats = std::move(stats[i]->table);
  }
  return replicas;
}

Result<std::vector<Endpoint>> BrokersAndNameServers(Cluster& cluster) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  std::vector<Endpoint> servers;
  for (const auto& [name, broker] : view->broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) {
      if (auto server = ParseEndpoint(address); server.ok()) servers.push_back(*std::move(server));
    }
  }
  for (const Endpoint& server : cluster.admin().name_servers()) servers.push_back(server);
  return servers;
}

Json::Members ToJson(const BrokerRuntime& broker) {
  const auto known = [&broker](Json value) { return broker.stats ? value : Json(); };
  return {{"address", broker.address},
          {"brokerName", broker.broker},
          {"brokerId", broker.id},
          {"cluster", broker.cluster},
          {"role", broker.id == 0 ? "master" : "slave"},
          {"version", known(broker.Get("brokerVersionDesc"))},
          {"inPerSecond", known(broker.FirstTps("putTps"))},
          {"outPerSecond", known(broker.FirstTps("getTransferredTps"))},
          {"diskUsedRatio", known(broker.Real("commitLogDiskRatio"))},
          {"oldestMessageMs", Json::Time(broker.Number("earliestMessageTimeStamp"))},
          {"startedMs", Json::Time(broker.Number("bootTimestamp"))},
          {"problem", broker.stats ? Json() : broker.status.text()}};
}

}  // namespace orbitmq::tools
