// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/cluster/replica_groups.h"

#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

Status UnknownGroup(const std::string& name) {
  return {StatusCode::kNotFound, StrCat("the controllers have no replica group named '", Printable(name),
                                        "'; see mqadmin getSyncStateSet")};
}

// Returns the replica groups that the NameServers list, restricted to `cluster_name` unless it is empty.
Result<proto::BrokerNames> ListedNames(Cluster& cluster, const std::string& cluster_name) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  proto::BrokerNames names;
  for (const auto& [name, broker] : view->broker_addr_table) {
    if (cluster_name.empty() || broker.cluster == cluster_name) names.push_back(name);
  }
  if (!names.empty()) return names;
  return Status(StatusCode::kNotFound,
                StrCat("the NameServer lists no broker",
                       cluster_name.empty() ? "" : StrCat(" in cluster '", Printable(cluster_name), "'"),
                       "; specify one with -b"));
}

// An empty list selects all groups.
Result<proto::BrokerNames> NamesToShow(Cluster& cluster, const ControllerState& leader,
                                       const ReplicaGroupFilter& filter) {
  if (filter.broker_name) return proto::BrokerNames{*filter.broker_name};
  if (filter.cluster_name) return ListedNames(cluster, *filter.cluster_name);
  if (leader.is_orbitmq()) return proto::BrokerNames();
  if (!cluster.admin().options().name_servers.empty()) return ListedNames(cluster, "");
  return UsageError(
      "Apache's controller cannot list its replica groups; specify one with -b, or a NameServer with -n");
}

}  // namespace

Result<proto::BrokerReplicasInfo> FetchReplicaGroups(Cluster& cluster, const std::vector<Endpoint>& addresses,
                                                     const ReplicaGroupFilter& filter) {
  proto::BrokerReplicasInfo groups;
  const Status status = WithLeader(cluster, addresses, [&](const ControllerState& leader) -> Status {
    const auto names = NamesToShow(cluster, leader, filter);
    if (!names.ok()) return names.status();
    auto response = cluster.admin().Call(&net::AdminStub::GetSyncStateData, leader.address, *names);
    if (!response.ok()) return response.status();
    groups = *std::move(response);
    return {};
  });
  if (!status.ok()) return status;
  if (filter.broker_name && groups.replicas_info_table.empty()) return UnknownGroup(*filter.broker_name);
  return groups;
}

std::map<std::string, proto::ReplicasInfo> ControlledGroups(Cluster& cluster,
                                                            const ReplicaGroupFilter& filter) {
  const auto addresses = ControllerAddresses(cluster, filter);
  const auto groups = addresses.ok() ? FetchReplicaGroups(cluster, *addresses, {}) : addresses.status();
  if (groups.ok()) return groups->replicas_info_table;
  // Apache's controllers cannot list their groups, which is a usage error.
  if (addresses.ok() && !IsUsageError(groups.status()))
    cluster.observer().ReportIncomplete(
        StrCat("stopped brokers may have been missed: ", groups.status().text()));
  return {};
}

Result<proto::ReplicasInfo> FetchReplicaGroup(Cluster& cluster, const std::vector<Endpoint>& addresses,
                                              const std::string& name) {
  const auto groups = FetchReplicaGroups(cluster, addresses, {.broker_name = name});
  if (!groups.ok()) return groups.status();
  const auto group = groups->replicas_info_table.find(name);
  if (group == groups->replicas_info_table.end()) return UnknownGroup(name);
  return group->second;
}

std::string ClusterFor(Cluster& cluster, const ControllerState& leader, const ReplicaGroupFilter& filter) {
  const std::string given = filter.cluster_name.value_or("");
  if (!given.empty() || leader.is_orbitmq() || cluster.admin().options().name_servers.empty()) return given;
  const auto view = cluster.View();
  if (!view.ok()) return {};
  const auto group = view->broker_addr_table.find(filter.broker_name.value_or(""));
  return group == view->broker_addr_table.end() ? std::string() : group->second.cluster;
}

}  // namespace orbitmq::tools
