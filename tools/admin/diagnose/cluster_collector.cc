// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/cluster_collector.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/stubs/archive_stub.h"
#include "remoting/stubs/stub_call.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/diagnose/lag_findings.h"
#include "tools/admin/diagnose/replica_findings.h"
#include "tools/admin/diagnose/retention_findings.h"
#include "tools/admin/diagnose/server_versions.h"
#include "tools/admin/diagnose/unsaved_settings.h"
#include "tools/admin/query/cluster/controller_search.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/security/access_queries.h"
#include "tools/admin/query/topics/topic_retention.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools {
namespace {

// Returns whether the query succeeded. A server may lack an optional query or reserve it for super users, but
// if it fails to answer, the check is incomplete.
template <class T>
bool Answered(Cluster& cluster, const Result<T>& result) {
  if (AdminConnection::Unreachable(result.status()) || result.status().code() == StatusCode::kBusy)
    cluster.observer().ReportIncomplete(StrCat("some checks were skipped: ", result.status().text()));
  return result.ok();
}

NameServerSnapshot ProbeNameServer(Cluster& cluster, const Endpoint& server, proto::ClusterInfo& view,
                                   std::map<std::string, std::string>& lost) {
  NameServerSnapshot snapshot{.address = server.ToString()};
  auto info = cluster.admin().Call(&net::NamesrvStub::GetClusterInfo, server);
  snapshot.probe_status = info.ok() ? Status() : info.status();
  if (!info.ok()) return snapshot;
  for (const auto& [name, broker] : info->broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) snapshot.brokers[{name, id}] = address;
    proto::BrokerData& known = view.broker_addr_table.emplace(name, broker).first->second;
    known.broker_addrs.insert(broker.broker_addrs.begin(), broker.broker_addrs.end());
  }
  if (info->lost_broker_table) {
    for (const auto& [name, broker] : *info->lost_broker_table) {
      if (!broker.broker_addrs.empty()) lost.emplace(name, broker.broker_addrs.begin()->second);
    }
  }
  snapshot.name_conflicts = info->name_conflicts.value_or(std::vector<proto::BrokerData>());
  snapshot.write_wiped = info->write_wiped_brokers.value_or(std::set<std::string>());
  const auto config = cluster.admin().Call(&net::NamesrvStub::GetConfig, server);
  if (Answered(cluster, config)) snapshot.config = ParseProperties(*config);
  return snapshot;
}

// The first request doubles as a probe. An unresponsive broker gets no further requests, because each would
// wait for the full timeout.
void ProbeBrokers(Cluster& cluster, std::vector<BrokerSnapshot>& brokers) {
  std::vector<Endpoint> servers;
  std::vector<BrokerSnapshot*> queried;
  for (BrokerSnapshot& broker : brokers) {
    auto server = ParseEndpoint(broker.address);
    if (!server.ok()) {
      broker.probe_status = server.status();
      continue;
    }
    servers.push_back(*std::move(server));
    queried.push_back(&broker);
  }
  AdminConnection& admin = cluster.admin();
  const auto runtime = admin.CallAllTimed(&net::AdminStub::GetRuntimeStats, servers);
  std::vector<Endpoint> alive;
  std::vector<BrokerSnapshot*> responsive;
  for (size_t i = 0; i < queried.size(); ++i) {
    BrokerSnapshot& snapshot = *queried[i];
    if (!runtime[i].response.ok()) {
      snapshot.probe_status = runtime[i].response.status();
      continue;
    }
    snapshot.runtime = runtime[i].response->table;
    if (const auto clock = BrokerClock(snapshot.runtime)) {
      snapshot.clock_ahead_ms = MinClockSkewMs(*clock, runtime[i].sent_ms, runtime[i].received_ms);
    }
    alive.push_back(servers[i]);
    responsive.push_back(&snapshot);
  }
  const auto configs = admin.CallAll(&net::AdminStub::GetConfig, alive);
  const auto replication = admin.CallAll(&net::AdminStub::GetHaStatus, alive);
  for (size_t i = 0; i < alive.size(); ++i) {
    if (Answered(cluster, configs[i])) responsive[i]->config = ParseProperties(*configs[i]);
    if (Answered(cluster, replication[i])) responsive[i]->replication = *replication[i];
  }
}

void ProbeTopicsAndArchives(Cluster& cluster, std::vector<BrokerSnapshot>& brokers) {
  std::vector<Endpoint> alive;
  std::vector<BrokerSnapshot*> responsive;
  for (BrokerSnapshot& broker : brokers) {
    if (!broker.probe_status.ok()) continue;
    alive.push_back(*ParseEndpoint(broker.address));
    responsive.push_back(&broker);
  }
  auto topics = cluster.admin().CallAll(&net::AdminStub::GetAllTopics, alive);
  const auto archives = cluster.admin().CallAll(&net::ArchiveStub::GetReport, alive,
                                                proto::GetArchiveReportRequestHeader{.topics_max = 0});
  for (size_t i = 0; i < alive.size(); ++i) {
    if (Answered(cluster, topics[i])) responsive[i]->topics = std::move(topics[i]->topic_config_table);
    if (Answered(cluster, archives[i])) responsive[i]->archive = *archives[i];
  }
}

void ProbeLiteGroups(Cluster& cluster, std::vector<BrokerSnapshot>& brokers) {
  const auto is_lite = [](const auto& attribute) { return attribute.first.starts_with("lite."); };
  for (BrokerSnapshot& broker : brokers) {
    if (broker.id != 0 || broker.topics.empty()) continue;
    const auto groups = cluster.admin().Call(&net::AdminStub::GetAllGroups, *ParseEndpoint(broker.address));
    if (!Answered(cluster, groups)) continue;
    for (const auto& [name, group] : groups->subscription_group_table) {
      if (std::ranges::any_of(group.attributes, is_lite))
        broker.lite_groups[name] = proto::LiteSettingsOf(group).value_or(proto::LiteGroupSettings{}).parent;
    }
  }
}

QuorumSnapshot ProbeQuorum(Cluster& cluster, std::vector<ControllerState> controllers,
                           const proto::BrokerNames& listed) {
  QuorumSnapshot quorum{.controllers = std::move(controllers)};
  const ControllerState* leader = LeaderOf(quorum.controllers);
  if (leader == nullptr) return quorum;
  // OrbitMQ's controller also reports groups that no NameServer lists because all their brokers are down or
  // waiting for an election.
  const auto groups = cluster.admin().Call(&net::AdminStub::GetSyncStateData, leader->address,
                                           leader->is_orbitmq() ? proto::BrokerNames() : listed);
  quorum.groups_status = groups.status();
  if (groups.status().code() == StatusCode::kPermissionDenied)
    cluster.observer().ReportIncomplete(
        "the elections are not checked, because the controllers deny this user");
  if (groups.ok()) quorum.groups = groups->replicas_info_table;
  return quorum;
}

// Controllers have no external addresses, and know the brokers only by their internal ones.
bool IsSeenFromOutside(const BrokerSnapshot& broker) {
  const auto external = broker.config.find("externalAddress");
  return external != broker.config.end() && external->second == broker.address;
}

// Queries each controller quorum once, even if brokers are configured with different members of it.
std::vector<QuorumSnapshot> ProbeQuorums(Cluster& cluster, const std::vector<BrokerSnapshot>& brokers) {
  proto::BrokerNames listed;
  for (const BrokerSnapshot& broker : brokers) {
    if (listed.empty() || listed.back() != broker.name) listed.push_back(broker.name);
  }
  std::vector<QuorumSnapshot> quorums;
  std::set<Endpoint> queried;
  bool warned = false;
  const auto was_queried = [&queried](const Endpoint& address) { return queried.contains(address); };
  for (const BrokerSnapshot& broker : brokers) {
    const auto text = broker.config.find("controllerAddr");
    if (!InControllerMode(broker.config) || text == broker.config.end()) continue;
    if (IsSeenFromOutside(broker)) {
      if (!std::exchange(warned, true))
        cluster.observer().Warn("the controllers are not checked from an external network");
      continue;
    }
    const auto addresses = ParseEndpoints(text->second);
    if (!addresses.ok() || std::ranges::any_of(*addresses, was_queried)) continue;
    std::vector<ControllerState> controllers = QueryControllers(cluster.admin(), *addresses);
    const bool known = std::ranges::any_of(controllers, was_queried, &ControllerState::address);
    queried.insert(addresses->begin(), addresses->end());
    for (const ControllerState& controller : controllers) queried.insert(controller.address);
    if (!known) quorums.push_back(ProbeQuorum(cluster, std::move(controllers), listed));
  }
  return quorums;
}

// While all brokers are down, only the NameServers can tell where the controllers are.
std::vector<QuorumSnapshot> ProbeQuorumOfNameServers(Cluster& cluster, const ClusterSnapshot& snapshot) {
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    std::map<std::string, std::string> config = server.config;
    auto listed = ParseEndpoints(config["controllerAddr"]);
    std::vector<Endpoint> addresses = listed.ok() ? *std::move(listed) : std::vector<Endpoint>();
    if (auto embedded = EmbeddedControllerOf(config)) addresses = std::move(embedded->peers);
    if (!addresses.empty()) return {ProbeQuorum(cluster, QueryControllers(cluster.admin(), addresses), {})};
  }
  return {};
}

// Queries the servers that have responded so far for their limits, cluster tables and unsaved settings.
// Apache's servers support none of these requests.
void ProbeExtensions(Cluster& cluster, ClusterSnapshot& snapshot) {
  std::vector<Endpoint> servers;
  std::vector<std::string> locations;
  const auto add = [&](const std::string& address, std::string location) {
    const auto server = ParseEndpoint(address);
    if (!server.ok() || cluster.admin().unreachable(*server)) return;
    servers.push_back(*server);
    locations.push_back(std::move(location));
  };
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    if (server.probe_status.ok()) add(server.address, server.address);
  }
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (broker.probe_status.ok()) add(broker.address, LocationOf(broker));
  }
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    for (const ControllerState& controller : quorum.controllers) {
      if (controller.is_orbitmq()) add(controller.address.ToString(), controller.address.ToString());
    }
  }
  auto lists = cluster.admin().CallAll(&net::AdminStub::GetLimits, servers);
  auto copies = cluster.admin().CallAll(&net::AuthStub::GetTableCopies, servers);
  for (size_t i = 0; i < lists.size(); ++i) {
    if (Answered(cluster, copies[i])) snapshot.table_copies[locations[i]] = *std::move(copies[i]);
    if (Answered(cluster, lists[i])) snapshot.limits[locations[i]] = *std::move(lists[i]);
  }
  for (const UnsavedSettingWarning& warning : FindUnsavedSettings(cluster, servers)) {
    snapshot.unsaved_settings.push_back(
        {Severity::kWarning, locations[warning.server], warning.what, warning.remedy});
  }
}

// Failures are ignored, because only super users can list users, and only on brokers that have any.
void ProbeAccess(Cluster& cluster, ClusterSnapshot& snapshot) {
  std::map<std::string, std::vector<BrokerSnapshot*>> masters_of_cluster;
  for (BrokerSnapshot& broker : snapshot.brokers) {
    if (broker.id == 0 && broker.probe_status.ok()) masters_of_cluster[broker.cluster].push_back(&broker);
  }
  for (const auto& [name, masters] : masters_of_cluster) {
    if (masters.size() < 2) continue;
    for (BrokerSnapshot* master : masters) {
      const Endpoint address = *ParseEndpoint(master->address);
      auto users = FetchAccessTable(cluster.admin(), address);
      if (Answered(cluster, users)) master->users = *std::move(users);
      const auto reply =
          CallExtension(cluster.admin(), address, net::BareRequest(proto::RequestCode::kGetQuotas), "quotas");
      if (!reply.ok()) continue;
      const auto listed = proto::DecodeBody<proto::QuotaStatusList>(reply->JoinedBody().view());
      if (!listed.ok()) continue;
      master->quotas.emplace();
      for (const proto::QuotaStatus& status : listed->quotas) {
        if (!status.inherited) master->quotas->push_back(status.quota);
      }
    }
  }
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    for (const ControllerState& controller : quorum.controllers) {
      if (!controller.is_orbitmq()) continue;
      const auto config = cluster.admin().Call(&net::AdminStub::GetControllerConfig, controller.address);
      if (config.ok()) snapshot.controller_configs[controller.address.ToString()] = ParseProperties(*config);
    }
  }
}

// Failures are ignored, because Apache's brokers do not support the request.
void ProbeTopicRetention(Cluster& cluster, ClusterSnapshot& snapshot) {
  const auto has_time = [](const auto& topic) {
    return proto::ReserveTimeOf(topic.second) || proto::IsLiteParent(topic.second);
  };
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (std::ranges::none_of(broker.topics, has_time)) continue;
    const auto retention = QueryTopicRetention(cluster, *ParseEndpoint(broker.address));
    if (!Answered(cluster, retention)) continue;
    ExamineLiteExpiration(broker, *retention, snapshot.topic_retention);
    for (const auto& [at_risk, what, remedy] : ExamineTopicRetention(*retention)) {
      snapshot.topic_retention.push_back(
          {at_risk ? Severity::kWarning : Severity::kHint, LocationOf(broker), what, remedy});
    }
  }
}

Status FetchRoutes(Cluster& cluster, std::vector<RoutedTopic>& routes) {
  const auto topics = cluster.admin().FetchTopics();
  if (!topics.ok()) return topics.status();
  const auto responses = cluster.admin().FetchRoutes(topics->topic_list);
  for (size_t i = 0; i < responses.size(); ++i) {
    if (!responses[i].ok()) continue;  // A topic without a broker has no route.
    RoutedTopic snapshot{.topic = topics->topic_list[i]};
    for (const proto::QueueData& data : responses[i]->queue_datas)
      snapshot.broker_names.insert(data.broker_name);
    const auto is_application_topic = [&snapshot](const proto::BrokerData& broker) {
      return IsApplicationTopic(snapshot.topic, broker);
    };
    snapshot.rejects_producers = std::ranges::none_of(responses[i]->queue_datas, AcceptsSends) &&
                                 std::ranges::all_of(responses[i]->broker_datas, is_application_topic);
    const auto deduplicates = [](const proto::QueueData& queues) {
      return (queues.topic_sys_flag & proto::kRouteFlagDeduplicates) != 0;
    };
    snapshot.partly_deduplicates = std::ranges::any_of(responses[i]->queue_datas, deduplicates) &&
                                   !std::ranges::all_of(responses[i]->queue_datas, deduplicates);
    routes.push_back(std::move(snapshot));
  }
  return {};
}

}  // namespace

std::optional<EmbeddedController> EmbeddedControllerOf(std::map<std::string, std::string> config) {
  if (config["enableControllerInNamesrv"] != "true") return std::nullopt;
  EmbeddedController controller{.name = config["controllerDLegerSelfId"]};
  for (const std::string_view peer : Split(config["controllerDLegerPeers"], ';')) {
    if (auto address = ParseEndpoint(Trim(peer.substr(peer.find('-') + 1))); address.ok())
      controller.peers.push_back(*std::move(address));
  }
  return controller;
}

Result<ClusterSnapshot> CollectServers(Cluster& cluster) {
  ClusterSnapshot snapshot{.collected_ms = cluster.env().clock().WallMillis()};
  proto::ClusterInfo view;
  bool responded = false;
  for (const Endpoint& server : cluster.admin().name_servers()) {
    snapshot.name_servers.push_back(ProbeNameServer(cluster, server, view, snapshot.lost));
    responded = responded || snapshot.name_servers.back().probe_status.ok();
  }
  if (!responded) return snapshot.name_servers.front().probe_status;
  for (const auto& [name, broker] : view.broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) {
      snapshot.brokers.push_back({.cluster = broker.cluster, .name = name, .id = id, .address = address});
    }
  }
  ProbeBrokers(cluster, snapshot.brokers);
  const bool all_down =
      std::ranges::all_of(snapshot.brokers, AdminConnection::Unreachable, &BrokerSnapshot::probe_status);
  snapshot.quorums =
      all_down ? ProbeQuorumOfNameServers(cluster, snapshot) : ProbeQuorums(cluster, snapshot.brokers);
  return snapshot;
}

Result<ClusterSnapshot> CollectSnapshot(Cluster& cluster) {
  auto servers = CollectServers(cluster);
  if (!servers.ok()) return servers;
  ClusterSnapshot snapshot = *std::move(servers);
  ProbeTopicsAndArchives(cluster, snapshot.brokers);
  ProbeLiteGroups(cluster, snapshot.brokers);
  snapshot.group_findings = ExamineGroups(cluster, snapshot);
  ProbeExtensions(cluster, snapshot);
  snapshot.versions = ListServers(snapshot);
  FetchVersions(cluster, snapshot.versions);
  ProbeAccess(cluster, snapshot);
  ProbeTopicRetention(cluster, snapshot);
  const Status routes = FetchRoutes(cluster, snapshot.routes);
  if (routes.code() == StatusCode::kPermissionDenied) {
    cluster.observer().ReportIncomplete(StrCat("the routes are not checked: ", routes.text()));
  } else if (!routes.ok()) {
    return routes;
  }
  return snapshot;
}

}  // namespace orbitmq::tools
