// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/raise_format_level.h"

#include <algorithm>
#include <map>

#include "common/base/strings.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/diagnose/cluster_collector.h"
#include "tools/admin/diagnose/replica_findings.h"

namespace orbitmq::tools {
namespace {

// Several times the default periods of a broker's controller poll and of a master's heartbeat.
constexpr Duration kLevelSpreadTimeout = std::chrono::seconds(30);
constexpr Duration kLevelPollInterval = std::chrono::milliseconds(200);

// A broker that is too old appears to be down, because it registers nowhere.
void FindOutdatedBrokers(Cluster& cluster, ClusterSnapshot& snapshot) {
  std::vector<ServerVersion> unregistered;
  for (const ServerVersion& server : snapshot.versions) {
    if (server.kind == ServerVersion::Kind::kBroker && !server.status.ok() &&
        std::ranges::count(snapshot.brokers, server.address, &BrokerSnapshot::address) == 0)
      unregistered.push_back({server.kind, server.name, server.address});
  }
  FetchVersions(cluster, unregistered);
  for (const ServerVersion& server : unregistered) {
    ServerVersion& listed = *std::ranges::find(snapshot.versions, server.address, &ServerVersion::address);
    if (!server.reported.problem.empty()) listed = server;
    // Without the cluster's users, it accepts only the recovery account.
    if (server.status.wire_code() > 0)
      listed.status = {StatusCode::kFailedPrecondition,
                       "the broker is running, but has not joined; see its log"};
  }
}

std::string WhyLevelIsImpossible(const ServerVersion& server, int32_t level) {
  if (std::string problem = VersionProblemOf(server); !problem.empty()) return problem;
  const proto::ServerVersionHeader& version = server.reported;
  // A higher level includes the lower ones, but asking for the first is an attempt to go back.
  if (level == kBaseFormatLevel && version.format_level > level)
    return StrCat("level ", version.format_level, " cannot be lowered");
  if (version.format_level_max >= level) return {};
  return StrCat(version.release.empty() ? "Apache RocketMQ" : "OrbitMQ ", Printable(version.release),
                " supports at most level ", version.format_level_max);
}

void PlanStaticGroup(const std::vector<const BrokerSnapshot*>& replicas, LevelRaisePlan& plan) {
  const BrokerSnapshot& master = *replicas.front();  // The snapshot is sorted by id.
  const std::string group = StrCat("replica group ", Printable(master.name));
  if (master.id != 0 || !master.replication || !master.replication->master) {
    plan.obstacles.push_back(StrCat(group, ": no master reports its slaves"));
  } else if (master.replication->ha_connection_info.size() >= replicas.size()) {
    plan.obstacles.push_back(StrCat(group, ": a slave is replicating, but no NameServer lists it"));
  } else {
    plan.static_masters.push_back(*ParseEndpoint(master.address));
  }
}

Status AwaitLevel(Cluster& cluster, LevelRaisePlan& plan) {
  const MonoTime deadline = cluster.env().clock().Monotonic() + kLevelSpreadTimeout;
  for (;;) {
    cluster.admin().ClearUnreachable();
    for (ServerVersion& server : plan.servers) server.status = {};
    FetchVersions(cluster, plan.servers);
    const std::vector<std::string> pending = plan.Pending();
    if (pending.empty()) return {};
    if (cluster.observer().Interrupted()) return InterruptedError();
    if (cluster.env().clock().Monotonic() >= deadline) {
      return {StatusCode::kFailedPrecondition,
              StrCat("these servers have not stored the level; check their logs and disks: ",
                     Join(pending, ", "))};
    }
    cluster.observer().ReportProgress(StrCat("servers that have yet to store the level: ", pending.size()));
    cluster.admin().Pause(kLevelPollInterval);
  }
}

}  // namespace

Result<ClusterSnapshot> CollectVersions(Cluster& cluster) {
  auto snapshot = CollectServers(cluster);
  if (!snapshot.ok()) return snapshot;
  snapshot->versions = ListServers(*snapshot);
  FetchVersions(cluster, snapshot->versions);
  FindOutdatedBrokers(cluster, *snapshot);
  return snapshot;
}

std::vector<std::string> LevelRaisePlan::Pending() const {
  std::vector<std::string> pending;
  for (const ServerVersion& server : servers) {
    if (server.kind != ServerVersion::Kind::kNameServer && ActiveLevelOf(server).value_or(0) < level)
      pending.push_back(LocationOf(server));
  }
  return pending;
}

LevelRaisePlan PlanLevelRaise(const ClusterSnapshot& snapshot, int32_t level) {
  LevelRaisePlan plan{.level = level, .servers = snapshot.versions};
  for (const ServerVersion& server : plan.servers) {
    if (const std::string why = WhyLevelIsImpossible(server, level); !why.empty())
      plan.obstacles.push_back(StrCat(LocationOf(server), ": ", why));
  }
  if (snapshot.brokers.empty()) plan.obstacles.emplace_back("no broker is registered");
  if (!plan.obstacles.empty()) return plan;
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    const ControllerState* leader = LeaderOf(quorum.controllers);
    if (leader == nullptr) {
      plan.obstacles.emplace_back(WhyNoLeader(quorum.controllers));
    } else if (!quorum.groups_status.ok()) {
      plan.obstacles.emplace_back(quorum.groups_status.text());
    } else {
      for (const std::string& problem : ControllerProblems(quorum.controllers, *leader))
        plan.obstacles.push_back(problem);
      plan.controller_leaders.push_back(leader->address);
    }
  }
  std::map<std::string, std::vector<const BrokerSnapshot*>> static_groups;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    const auto manages = [&broker](const QuorumSnapshot& quorum) {
      return quorum.groups.contains(broker.name);
    };
    if (broker.config.empty()) {
      plan.obstacles.push_back(StrCat("broker ", LocationOf(broker), ": cannot read its configuration"));
    } else if (!HasController(broker)) {
      static_groups[broker.name].push_back(&broker);
    } else if (std::ranges::none_of(snapshot.quorums, manages)) {
      plan.obstacles.push_back(
          StrCat("broker ", LocationOf(broker),
                 ": no reachable controller lists it; run this in the servers' network"));
    }
  }
  for (const auto& [name, replicas] : static_groups) PlanStaticGroup(replicas, plan);
  return plan;
}

Status RaiseFormatLevel(Cluster& cluster, LevelRaisePlan& plan) {
  // The controllers come first, because they may still object.
  for (const auto* servers : {&plan.controller_leaders, &plan.static_masters}) {
    for (const Endpoint& server : *servers) {
      const auto raised = cluster.Change(StrCat("start the raise to format level ", plan.level),
                                         &net::AdminStub::RaiseFormatLevel, server, plan.level);
      if (!raised.ok()) return raised.status();
    }
  }
  return cluster.dry_run() ? Status() : AwaitLevel(cluster, plan);
}

}  // namespace orbitmq::tools
