// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/print/controller_view.h"

#include <optional>
#include <string_view>
#include <vector>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

constexpr char kControllerFormat[] = "%-10s %-22s %-9s %6s  %-6s %s%n";
constexpr TableFormat kControllers = {"controllers", kControllerFormat, kControllerFormat,
                                      "#Name|#Address|#State|#Term|#Votes|#Problem"};
constexpr char kReplicaFormat[] = "%-4s %-22s %-7s %-9s %-7s %12s  %s%n";
constexpr TableFormat kReplicas = {"replicas", kReplicaFormat, kReplicaFormat,
                                   "#Id|#Address|#Role|#In Sync|#Alive|#Lag(bytes)|#Reason"};

Cell NumberOrDash(std::optional<int64_t> value) { return value ? Cell(*value) : Cell::Null(); }

std::string_view OrNull(std::string_view text) { return text.empty() ? "null" : text; }
std::string_view RoleOf(const ReplicaState& replica) { return replica.master ? "master" : "slave"; }

void PrintJavaControllers(Output& out, const proto::GetMetaDataResponseHeader& metadata) {
  out.Text(StrCat("\n#ControllerGroup\t", metadata.group, "\n#ControllerLeaderId\t",
                  OrNull(metadata.controller_leader_id), "\n#ControllerLeaderAddress\t",
                  OrNull(metadata.controller_leader_address), "\n"));
  for (const std::string_view peer : Split(metadata.peers, ';')) {
    if (!peer.empty()) out.Line(StrCat("#Peer:\t", peer));
  }
}

void PrintJavaGroup(Output& out, const std::string& name, const proto::ReplicasInfo& group) {
  out.Text(StrCat("\n#brokerName\t", name, "\n#MasterBrokerId\t",
                  group.master_broker_id ? StrCat(*group.master_broker_id) : "null", "\n#MasterAddr\t",
                  group.master_address.value_or("null"), "\n#MasterEpoch\t", group.master_epoch,
                  "\n#SyncStateSetEpoch\t", group.sync_state_set_epoch, "\n#SyncStateSetNums\t",
                  group.in_sync_replicas.size(), "\n"));
  for (const auto* list : {&group.in_sync_replicas, &group.not_in_sync_replicas}) {
    for (const proto::ReplicaIdentity& replica : *list) {
      out.Text(StrCat(list == &group.in_sync_replicas ? "\nInSyncReplica:" : "\nNotInSyncReplica:",
                      "\tReplicaIdentity{brokerName='", replica.broker_name,
                      "', brokerId=", replica.broker_id, ", brokerAddress='", replica.broker_address,
                      "', alive=", replica.alive, "}\n"));
    }
  }
}

void PrintGroupTable(Output& out, const std::string& name, const proto::ReplicasInfo& group) {
  const std::string master = group.master_broker_id ? StrCat("master ", *group.master_broker_id, " at ",
                                                             group.master_address.value_or("?"))
                                                    : std::string("no master");
  out.Line(StrCat(name, ": ", master, ", epoch ", group.master_epoch));
  if (const std::string reason = NoMasterReason(group); !reason.empty())
    out.Line(StrCat("no working master: ", reason));
  out.TableHeader(kReplicas);
  for (const ReplicaState& replica : ReplicasOf(group)) {
    out.Row(kReplicas, {replica.id, replica.address, RoleOf(replica), Cell::YesNo(replica.in_sync),
                        Cell::YesNo(replica.alive), NumberOrDash(replica.lag_bytes), replica.reason});
  }
}

Json GroupJson(const std::string& name, const proto::ReplicasInfo& group) {
  const auto replica_json = [](const ReplicaState& replica) {
    return Json::Object({{"id", replica.id},
                         {"address", replica.address},
                         {"role", RoleOf(replica)},
                         {"inSync", replica.in_sync},
                         {"alive", replica.alive},
                         {"lagBytes", replica.lag_bytes},
                         {"reason", Json::TextOrNull(replica.reason)}});
  };
  return Json::Object({{"brokerName", name},
                       {"masterBrokerId", group.master_broker_id},
                       {"masterAddress", Json::TextOrNull(group.master_address.value_or(""))},
                       {"masterEpoch", group.master_epoch},
                       {"syncStateSetEpoch", group.sync_state_set_epoch},
                       {"reason", Json::TextOrNull(NoMasterReason(group))},
                       {"replicas", Json::ArrayOf(ReplicasOf(group), replica_json)}});
}

}  // namespace

void PrintControllers(Output& out, std::span<const ControllerState> controllers) {
  const ControllerState& authoritative = *MostAuthoritative(controllers);
  if (out.for_scripts()) return PrintJavaControllers(out, authoritative.metadata);
  const ControllerState* leader = LeaderOf(controllers);
  const std::string leader_name = leader == nullptr ? "" : leader->metadata.controller_leader_id;
  const std::string leader_address = leader == nullptr ? "" : leader->address.ToString();
  out.JsonField("group", authoritative.metadata.group);
  out.JsonField("leaderId", Json::TextOrNull(leader_name));
  out.JsonField("leaderAddress", Json::TextOrNull(leader_address));
  out.JsonField("term", authoritative.metadata.term);
  out.Line(StrCat(authoritative.metadata.group, ": ",
                  leader == nullptr
                      ? (LeaderIsUnreachable(controllers) ? "the leader does not respond" : "no leader")
                      : StrCat("leader ", leader_name, " at ", leader_address),
                  authoritative.metadata.term ? StrCat(", term ", *authoritative.metadata.term) : ""));
  out.TableHeader(kControllers);
  for (const ControllerSummary& row : SummarizeControllers(controllers)) {
    out.Row(kControllers,
            {row.name, row.address, row.state, NumberOrDash(row.term), Cell::YesNo(row.votes), row.problem},
            ToJson(row));
  }
}

void PrintGroups(Output& out, const proto::BrokerReplicasInfo& groups) {
  std::vector<Json> json;
  for (const auto& [name, group] : groups.replicas_info_table) {
    if (out.json()) {
      json.push_back(GroupJson(name, group));
    } else if (out.for_scripts()) {
      PrintJavaGroup(out, name, group);
    } else {
      if (name != groups.replicas_info_table.begin()->first) out.Line("");
      PrintGroupTable(out, name, group);
    }
  }
  out.JsonField("groups", Json::Array(json));
}

void PrintEpochs(Output& out, const std::string& address, proto::EpochEntryCache epochs) {
  // The newest epoch has no end yet.
  if (!epochs.epoch_list.empty()) epochs.epoch_list.back().end_offset = epochs.max_offset;
  out.JsonField(address, Json::OfBody(epochs));
  out.Text(StrCat("\n#clusterName\t", epochs.cluster_name, "\n#brokerName\t", epochs.broker_name,
                  "\n#brokerAddr\t", address, "\n#brokerId\t", epochs.broker_id, "\n"));
  for (const proto::EpochEntry& entry : epochs.epoch_list) {
    out.Line(StrCat("#Epoch: EpochEntry{epoch=", entry.epoch, ", startOffset=", entry.start_offset,
                    ", endOffset=", entry.end_offset, "}"));
  }
}

}  // namespace orbitmq::tools
