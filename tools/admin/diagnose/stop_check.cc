// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/stop_check.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/diagnose/cluster_collector.h"
#include "tools/admin/query/cluster/controller_search.h"
#include "tools/admin/query/cluster/properties_view.h"

namespace orbitmq::tools {
namespace {

using StopVerdicts = std::vector<StopVerdict>;

Result<StopVerdicts> CheckBrokerStop(Cluster& cluster, const ClusterSnapshot& snapshot,
                                     const Endpoint& server) {
  const auto state = cluster.admin().Call(&net::AdminStub::GetHaStatus, server);
  if (!state.ok()) return state.status();
  const auto listed = std::ranges::find(snapshot.brokers, server.ToString(), &BrokerSnapshot::address);
  if (listed != snapshot.brokers.end())
    return StopVerdicts{JudgeBrokerStop(snapshot, {listed->name, listed->address})};
  // The caller used another address of the broker, such as 127.0.0.1.
  return StopVerdicts{JudgeBrokerStop(
      snapshot, {state->broker_name.value_or(""), state->broker_address.value_or(server.ToString())})};
}

Result<StopVerdicts> CheckNameServerStop(Cluster& cluster, const ClusterSnapshot& snapshot,
                                         const Endpoint& server) {
  const auto config = cluster.admin().Call(&net::NamesrvStub::GetConfig, server);
  if (!config.ok()) return config.status();
  StopVerdicts verdicts{JudgeNameServerStop(snapshot, server.ToString())};
  if (const auto embedded = EmbeddedControllerOf(ParseProperties(*config)))
    verdicts.push_back(
        JudgeControllerStop(QueryControllers(cluster.admin(), embedded->peers), embedded->name));
  return verdicts;
}

Result<StopVerdicts> CheckControllerStop(Cluster& cluster, const ClusterSnapshot& snapshot,
                                         const Endpoint& server) {
  const std::vector<ControllerState> controllers = QueryControllers(cluster.admin(), {server});
  const auto own = std::ranges::find(controllers, server, &ControllerState::address);
  if (own == controllers.end()) return StopVerdicts{JudgeControllerStop(controllers, "")};
  if (!own->probe_status.ok()) return own->probe_status;
  StopVerdicts verdicts{JudgeControllerStop(controllers, own->name)};
  const auto host =
      std::ranges::find_if(snapshot.name_servers, [&own](const NameServerSnapshot& name_server) {
        const auto embedded = EmbeddedControllerOf(name_server.config);
        return embedded && embedded->name == own->name;
      });
  if (host != snapshot.name_servers.end()) {
    verdicts.push_back(JudgeNameServerStop(snapshot, host->address));
    return verdicts;
  }
  // A NameServer that answers but withholds its settings may be the one that embeds this controller.
  for (const NameServerSnapshot& name_server : snapshot.name_servers) {
    if (!name_server.config.empty() || AdminConnection::Unreachable(name_server.probe_status)) continue;
    verdicts.push_back(JudgeNameServerStop(snapshot, name_server.address));
  }
  return verdicts;
}

}  // namespace

Result<std::vector<StopVerdict>> CheckStop(Cluster& cluster, const Endpoint& server) {
  const auto snapshot = CollectServers(cluster);
  if (!snapshot.ok()) return snapshot.status();
  // Each check begins with a request that only its kind of server supports.
  for (const auto check : {CheckBrokerStop, CheckNameServerStop, CheckControllerStop}) {
    auto verdicts = check(cluster, *snapshot, server);
    if (verdicts.status().code() != StatusCode::kNotSupported) return verdicts;
  }
  return Status(
      StatusCode::kNotSupported,
      StrCat(server.ToString(), " is not a broker, NameServer or controller that reports its state"));
}

}  // namespace orbitmq::tools
