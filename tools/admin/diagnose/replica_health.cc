// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/replica_health.h"

#include <algorithm>
#include <string_view>

#include "common/base/strings.h"
#include "tools/admin/client/admin_connection.h"
#include "tools/admin/diagnose/controller_findings.h"
#include "tools/admin/diagnose/replica_findings.h"

namespace orbitmq::tools {
namespace {

using Health = ReplicaHealth::State;

constexpr std::string_view kNotRegistered = "not registered with the NameServers";

std::string Reported(const std::map<std::string, std::string>& table, const std::string& key) {
  const auto found = table.find(key);
  return found == table.end() ? std::string() : found->second;
}

void Worsen(ReplicaHealth& replica, Health state, std::string_view problem) {
  if (state <= replica.state) return;
  replica.state = state;
  replica.problem = Printable(problem, 1024);
}

void AddOwnReport(const BrokerSnapshot& broker, ReplicaHealth& replica) {
  if (const Status& probe = broker.probe_status; !probe.ok())
    return Worsen(replica, AdminConnection::Unreachable(probe) ? Health::kDown : Health::kUnknown,
                  probe.text());
  if (broker.runtime.contains("haIsolated"))
    Worsen(replica, Health::kDisconnected, "out of touch with its replica group, and rejecting clients");
  const std::string state = Reported(broker.runtime, "haState");
  if (state == "connecting" || state == "waiting for an address") {
    Worsen(replica, Health::kDisconnected, "not connected to a master's replication port");
  } else if (!state.empty() && state != "following") {
    Worsen(replica, Health::kOutOfSync, StrCat("its replication state is ", state));
  }
  if (Reported(broker.runtime, "storeWritable") == "false")
    Worsen(replica, Health::kFailing,
           StrCat("rejecting writes: ", Reported(broker.runtime, "storeWriteRejection")));
}

void AddControllersReport(const proto::ReplicasInfo& record, ReplicaGroupHealth& group) {
  group.epoch = record.master_epoch;
  for (const ReplicaState& state : ReplicasOf(record)) {
    // A broker that has lost its disk has several ids at one address.
    if (const auto current = FindReplica(record, state.address); current.ok() && current->id != state.id)
      continue;
    ReplicaHealth& replica = group.replicas[state.address];
    replica.master = state.master;
    replica.lag_bytes = state.lag_bytes;
    if (replica.registered == nullptr)
      Worsen(replica, state.alive ? Health::kDisconnected : Health::kDown, kNotRegistered);
    if (!state.alive) Worsen(replica, Health::kDisconnected, "the controllers receive no heartbeats from it");
    if (const std::string reason = NoMasterReason(record); state.master && !reason.empty())
      Worsen(replica, Health::kFailing, reason);
    if (!state.in_sync || !state.reason.empty()) {
      Worsen(replica, state.master ? Health::kFailing : Health::kOutOfSync,
             state.reason.empty() ? "not in the in-sync set" : state.reason);
    }
  }
}

// The master knows its slaves only by the addresses of their connections, so its report can be matched to a
// slave only if it applies to all of them.
void AddMastersReport(const BrokerSnapshot& master, ReplicaHealth& slave) {
  const auto log_end = [](const BrokerSnapshot& broker) {
    return ParseInt<int64_t>(Reported(broker.runtime, "commitLogMaxOffset"));
  };
  if (!slave.lag_bytes && log_end(master) && log_end(*slave.registered))
    slave.lag_bytes = std::max<int64_t>(0, *log_end(master) - *log_end(*slave.registered));
  constexpr std::string_view kBehind = "it has not caught up with the master";
  if (!master.replication) return;
  const auto& connections = master.replication->ha_connection_info;
  if (connections.empty())
    Worsen(slave, Health::kDisconnected, "not connected to the master's replication port");
  // The two log ends were read at different times, so their distance alone proves nothing.
  if (std::ranges::all_of(connections, proto::CaughtUp)) return;
  if (std::ranges::none_of(connections, proto::CaughtUp) || slave.lag_bytes > proto::kCaughtUpBytesMax)
    Worsen(slave, Health::kOutOfSync, kBehind);
}

void AssessReplication(ReplicaHealth& master, ReplicaGroupHealth& group) {
  const BrokerSnapshot& broker = *master.registered;
  const auto permission = ParseInt<int32_t>(Reported(broker.config, "brokerPermission"));
  group.read_only = permission && (*permission & proto::kPermWrite) == 0;
  int64_t in_sync = 1;
  for (auto& [address, replica] : group.replicas) {
    if (replica.master || replica.registered == nullptr) continue;
    AddMastersReport(broker, replica);
    if (replica.state <= Health::kUnknown) ++in_sync;
  }
  const int64_t required = HasController(broker) ? InSyncReplicasMin(broker)
                           : Reported(broker.config, "brokerRole") == "SYNC_MASTER" ? RequiredReplicas(broker)
                                                                                    : 1;
  if (in_sync < required)
    Worsen(master, Health::kFailing,
           StrCat("a send needs ", required, " replicas in sync, but the group has ", in_sync));
}

void AddUnregistered(const ClusterSnapshot& snapshot, ReplicaGroupHealthTable& groups) {
  const auto add = [&groups](const std::string& name, const std::string& address) {
    if (!groups[name].epoch)
      groups[name].replicas.try_emplace(address, ReplicaHealth{Health::kDown, std::string(kNotRegistered)});
  };
  for (const auto& [name, address] : snapshot.lost) add(name, address);
  // A group that the controllers no longer list has been removed on purpose.
  const bool controlled =
      std::ranges::any_of(groups, [](const auto& group) { return group.second.epoch.has_value(); });
  for (const auto& [address, name] : snapshot.seen_replicas) {
    if (!controlled || groups.contains(name)) add(name, address);
  }
}

}  // namespace

ReplicaGroupHealthTable AssessReplicas(const ClusterSnapshot& snapshot) {
  ReplicaGroupHealthTable groups;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    groups[broker.name].cluster = broker.cluster;
    ReplicaHealth& replica = groups[broker.name].replicas[broker.address];
    replica.master = replica.master || broker.id == 0;
    replica.registered = &broker;
    AddOwnReport(broker, replica);
  }
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    for (const auto& [name, record] : quorum.groups) {
      if (!LeftControllerMode(snapshot, name)) AddControllersReport(record, groups[name]);
    }
  }
  AddUnregistered(snapshot, groups);
  for (auto& [name, group] : groups) {
    for (auto& [address, replica] : group.replicas) {
      if (replica.master && replica.registered != nullptr) AssessReplication(replica, group);
    }
  }
  return groups;
}

void ExamineReplicaHealth(const ClusterSnapshot& snapshot, FindingList& findings) {
  for (const auto& [name, group] : AssessReplicas(snapshot)) {
    const bool reported = std::ranges::any_of(findings, [&name = name](const Finding& finding) {
      return finding.severity != Severity::kHint &&
             (finding.where == name || finding.where.starts_with(name + " "));
    });
    for (const auto& [address, replica] : group.replicas) {
      if (reported || replica.state == Health::kHealthy) continue;
      findings.push_back({Severity::kWarning, StrCat(name, " ", Printable(address)), replica.problem,
                          "start the broker if it is down; otherwise check its log, and any firewalls"});
    }
  }
}

Json::Members ToJson(const ReplicaHealth& replica) {
  constexpr const char* kStates[] = {"healthy", "unknown", "outOfSync", "failing", "disconnected", "down"};
  return {{"state", kStates[static_cast<size_t>(replica.state)]},
          {"lagBytes", replica.lag_bytes},
          {"problem", Json::TextOrNull(replica.problem)}};
}

}  // namespace orbitmq::tools
