// SPDX-License-Identifier: Apache-2.0
// The doctor command (an OrbitMQ extension): checks every server and reports problems with their remedies.
#include <algorithm>

#include "common/base/strings.h"
#include "tools/mqadmin/diagnose/cluster_findings.h"
#include "tools/mqadmin/diagnose/replica_findings.h"
#include "tools/mqadmin/query/access_tables.h"
#include "tools/mqadmin/query/controller_search.h"
#include "tools/mqadmin/query/properties_view.h"
#include "tools/mqadmin/session/session.h"
#include "tools/mqadmin/text/plural.h"

namespace orbitmq::tools {
namespace {

NameServerSnapshot ProbeNameServer(Session& session, const Endpoint& server, proto::ClusterInfo& view,
                                   std::map<std::string, std::string>& lost) {
  NameServerSnapshot snapshot{.address = server.ToString()};
  auto info = session.admin().Call(&net::NamesrvStub::GetClusterInfo, server);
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
  snapshot.write_wiped = info->write_wiped_brokers.value_or(std::set<std::string>());
  const auto config = session.admin().Call(&net::NamesrvStub::GetConfig, server);
  if (config.ok()) snapshot.config = ParseProperties(*config);
  return snapshot;
}

// The first request doubles as a probe. An unresponsive broker gets no further requests, because each would
// wait for the full timeout. A broker may not support the other requests, so their failures are ignored.
void ProbeBrokers(Session& session, std::vector<BrokerSnapshot>& brokers) {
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
  AdminClient& admin = session.admin();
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
  const auto topics = admin.CallAll(&net::AdminStub::GetAllTopics, alive);
  const auto replication = admin.CallAll(&net::AdminStub::GetHaStatus, alive);
  for (size_t i = 0; i < alive.size(); ++i) {
    if (configs[i].ok()) responsive[i]->config = ParseProperties(*configs[i]);
    if (topics[i].ok()) responsive[i]->topics = topics[i]->topic_config_table;
    if (replication[i].ok()) responsive[i]->replication = *replication[i];
  }
}

QuorumSnapshot ProbeQuorum(Session& session, std::vector<ControllerState> controllers,
                           const proto::BrokerNames& listed) {
  QuorumSnapshot quorum{.controllers = std::move(controllers)};
  const ControllerState* leader = LeaderOf(quorum.controllers);
  if (leader == nullptr) return quorum;
  // OrbitMQ's controller also reports groups that no NameServer lists because all their brokers are down or
  // waiting for an election.
  const auto groups = session.admin().Call(&net::AdminStub::GetSyncStateData, leader->address,
                                           leader->is_orbitmq() ? proto::BrokerNames() : listed);
  quorum.groups_status = groups.status();
  if (groups.status().code() == StatusCode::kPermissionDenied)
    session.ReportIncomplete(
        "the elections are not checked, because only a super user can query the controllers");
  if (groups.ok()) quorum.groups = groups->replicas_info_table;
  return quorum;
}

// Queries each controller quorum once, even if brokers are configured with different members of it.
std::vector<QuorumSnapshot> ProbeQuorums(Session& session, const std::vector<BrokerSnapshot>& brokers) {
  proto::BrokerNames listed;
  for (const BrokerSnapshot& broker : brokers) {
    if (listed.empty() || listed.back() != broker.name) listed.push_back(broker.name);
  }
  std::vector<QuorumSnapshot> quorums;
  std::set<Endpoint> queried;
  const auto was_queried = [&queried](const Endpoint& address) { return queried.contains(address); };
  for (const BrokerSnapshot& broker : brokers) {
    const auto text = broker.config.find("controllerAddr");
    if (!InControllerMode(broker.config) || text == broker.config.end()) continue;
    const auto addresses = ParseEndpoints(text->second);
    if (!addresses.ok() || std::ranges::any_of(*addresses, was_queried)) continue;
    std::vector<ControllerState> controllers = QueryControllers(session.admin(), *addresses);
    const bool known = std::ranges::any_of(controllers, was_queried, &ControllerState::address);
    queried.insert(addresses->begin(), addresses->end());
    for (const ControllerState& controller : controllers) queried.insert(controller.address);
    if (!known) quorums.push_back(ProbeQuorum(session, std::move(controllers), listed));
  }
  return quorums;
}

// Queries the servers that have responded so far. Apache's do not support the request.
void ProbeLimits(Session& session, ClusterSnapshot& snapshot) {
  std::vector<Endpoint> servers;
  std::vector<std::string> locations;
  const auto add = [&](const std::string& address, std::string location) {
    const auto server = ParseEndpoint(address);
    if (!server.ok() || session.admin().unreachable(*server)) return;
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
  auto lists = session.admin().CallAll(&net::AdminStub::GetLimits, servers);
  for (size_t i = 0; i < lists.size(); ++i) {
    if (lists[i].ok()) snapshot.limits[locations[i]] = *std::move(lists[i]);
  }
}

// Failures are ignored, because only super users can list users, and only on brokers that have any.
void ProbeAccess(Session& session, ClusterSnapshot& snapshot) {
  std::map<std::string, std::vector<BrokerSnapshot*>> masters_of_cluster;
  for (BrokerSnapshot& broker : snapshot.brokers) {
    if (broker.id == 0 && broker.probe_status.ok()) masters_of_cluster[broker.cluster].push_back(&broker);
  }
  for (const auto& [cluster, masters] : masters_of_cluster) {
    if (masters.size() < 2) continue;
    for (BrokerSnapshot* master : masters) {
      auto users = FetchAccessTable(session.admin(), *ParseEndpoint(master->address));
      if (users.ok()) master->users = *std::move(users);
    }
  }
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    for (const ControllerState& controller : quorum.controllers) {
      if (!controller.is_orbitmq()) continue;
      const auto config = session.admin().Call(&net::AdminStub::GetControllerConfig, controller.address);
      if (config.ok()) snapshot.controller_configs[controller.address.ToString()] = ParseProperties(*config);
    }
  }
}

Status FetchRoutes(Session& session, const Endpoint& server, std::vector<RouteSnapshot>& routes) {
  const auto topics = session.admin().Call(&net::NamesrvStub::GetAllTopics, server);
  if (!topics.ok()) return topics.status();
  std::vector<std::pair<Endpoint, std::string>> requests;
  for (const std::string& topic : topics->topic_list) requests.emplace_back(server, topic);
  const auto responses = session.admin().CallEach(&net::NamesrvStub::GetRoute, requests);
  for (size_t i = 0; i < responses.size(); ++i) {
    if (!responses[i].ok()) continue;  // A topic without a broker has no route.
    RouteSnapshot snapshot{.topic = requests[i].second};
    for (const proto::QueueData& data : responses[i]->queue_datas)
      snapshot.broker_names.insert(data.broker_name);
    routes.push_back(std::move(snapshot));
  }
  return {};
}

Result<ClusterSnapshot> CollectSnapshot(Session& session) {
  ClusterSnapshot snapshot;
  proto::ClusterInfo view;
  const Endpoint* queried = nullptr;
  for (const Endpoint& server : session.admin().name_servers()) {
    snapshot.name_servers.push_back(ProbeNameServer(session, server, view, snapshot.lost));
    if (queried == nullptr && snapshot.name_servers.back().probe_status.ok()) queried = &server;
  }
  if (queried == nullptr) return snapshot.name_servers.front().probe_status;
  for (const auto& [name, broker] : view.broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) {
      snapshot.brokers.push_back({.cluster = broker.cluster, .name = name, .id = id, .address = address});
    }
  }
  ProbeBrokers(session, snapshot.brokers);
  snapshot.quorums = ProbeQuorums(session, snapshot.brokers);
  ProbeLimits(session, snapshot);
  ProbeAccess(session, snapshot);
  const Status routes = FetchRoutes(session, *queried, snapshot.routes);
  if (routes.code() == StatusCode::kPermissionDenied) {
    session.ReportIncomplete("the routes are not checked, because only a super user can list the topics");
  } else if (!routes.ok()) {
    return routes;
  }
  return snapshot;
}

std::string_view LabelOf(Severity severity) {
  if (severity == Severity::kHint) return "HINT     ";
  return severity == Severity::kError ? "ERROR    " : "WARNING  ";
}

void PrintFinding(Session& session, const Finding& finding) {
  session.out().Line(StrCat(LabelOf(finding.severity), finding.where, ": ", finding.what));
  session.out().Line(StrCat("         remedy: ", finding.remedy));
}

std::string FindingJson(const Finding& finding) {
  return StrCat("{\"severity\":\"", AsciiLower(Trim(LabelOf(finding.severity))),
                "\",\"where\":", JsonText(finding.where), ",\"finding\":", JsonText(finding.what),
                ",\"remedy\":", JsonText(finding.remedy), "}");
}

Status RunDoctor(Session& session) {
  const auto snapshot = CollectSnapshot(session);
  if (!snapshot.ok()) return snapshot.status();
  int64_t errors = 0;
  const std::vector<Finding> findings = ExamineCluster(*snapshot);
  std::vector<std::string> json;
  for (const Finding& finding : findings) {
    errors += finding.severity == Severity::kError ? 1 : 0;
    PrintFinding(session, finding);
    json.push_back(FindingJson(finding));
  }
  session.out().JsonField("findings", StrCat("[", Join(json, ","), "]"));
  const int64_t warnings = std::ranges::count(findings, Severity::kWarning, &Finding::severity);
  int64_t controllers = 0;
  for (const QuorumSnapshot& quorum : snapshot->quorums) controllers += std::ssize(quorum.controllers);
  session.out().Line(StrCat("checked ", Pluralize(std::ssize(snapshot->name_servers), "NameServer"), ", ",
                            controllers == 0 ? "" : StrCat(Pluralize(controllers, "controller"), ", "),
                            Pluralize(std::ssize(snapshot->brokers), "broker"), " and ",
                            Pluralize(std::ssize(snapshot->routes), "topic"), ": ",
                            Pluralize(errors, "error"), ", ", Pluralize(warnings, "warning")));
  session.out().JsonField("errors", StrCat(errors));
  session.out().JsonField("warnings", StrCat(warnings));
  if (errors == 0) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat(Pluralize(errors, "error"), errors == 1 ? " was found" : " were found")};
}

constexpr CommandSpec kDoctorCommands[] = {
    {"doctor",
     "Clusters",
     "Check every server for problems and suggest remedies",
     {},
     "mqadmin doctor",
     ServerRequirement::kNameServer,
     RunDoctor},
};

}  // namespace

std::span<const CommandSpec> DoctorCommands() { return kDoctorCommands; }

}  // namespace orbitmq::tools
