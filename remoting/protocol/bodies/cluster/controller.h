// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/endpoint.h"
#include "common/base/ids.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/field_table.h"

// Headers and bodies of the controller requests: docs/internals/wire-format/controller.md.
//
// Broker ids in this file are assigned by the controller, starting at 1. A broker keeps its id while it is
// master, although NameServers then list it as 0. Apache calls the in-sync set the "sync state set".
namespace orbitmq::proto {

// Formats ids as "1,2,3", for logs.
std::string IdsText(const std::set<BrokerId>& ids);

// The body of CONTROLLER_ALTER_SYNC_STATE_SET (1001), of NOTIFY_BROKER_ROLE_CHANGED (1008), and of the
// responses to 1001, 1003 and 1004.
struct SyncStateSet {
  std::set<BrokerId> sync_state_set{};
  int32_t sync_state_set_epoch = 0;  // In request 1001: the epoch of the set being replaced.
  ORBITMQ_FIELDS(SyncStateSet, ORBITMQ_OPTIONAL(sync_state_set), ORBITMQ_OPTIONAL(sync_state_set_epoch))
};

struct AlterSyncStateSetRequestHeader {
  std::string broker_name{};
  BrokerId master_broker_id = 0;
  int32_t master_epoch = 0;
  ORBITMQ_FIELDS(AlterSyncStateSetRequestHeader, ORBITMQ_REQUIRED(broker_name),
                 ORBITMQ_REQUIRED(master_broker_id), ORBITMQ_REQUIRED(master_epoch))
};
struct AlterSyncStateSetResponseHeader {
  int32_t new_sync_state_set_epoch = 0;
  ORBITMQ_FIELDS(AlterSyncStateSetResponseHeader, ORBITMQ_REQUIRED(new_sync_state_set_epoch))
};

// CONTROLLER_ELECT_MASTER (1002). An administrator designates the broker to elect. A broker sends its own id
// and leaves the choice to the controller.
inline constexpr BrokerId kAnyBroker = -1;
struct ElectMasterRequestHeader {
  std::string cluster_name{};
  std::string broker_name{};
  BrokerId broker_id = kAnyBroker;
  bool designate_elect = false;
  ORBITMQ_FIELDS(ElectMasterRequestHeader, ORBITMQ_REQUIRED(cluster_name), ORBITMQ_REQUIRED(broker_name),
                 ORBITMQ_REQUIRED(broker_id), ORBITMQ_REQUIRED(designate_elect))
};
struct ElectMasterResponseBody {
  std::optional<BrokerMemberGroup> broker_member_group{};
  std::set<BrokerId> sync_state_set{};
  ORBITMQ_FIELDS(ElectMasterResponseBody, ORBITMQ_OPTIONAL(broker_member_group),
                 ORBITMQ_OPTIONAL(sync_state_set))
};

// The header of request 1008 and of the responses to 1002, 1003 and 1004. The id and address are absent if
// there is no master.
struct ElectedMasterHeader {
  std::optional<BrokerId> master_broker_id{};
  std::string master_address{};
  std::optional<int32_t> master_epoch{};
  std::optional<int32_t> sync_state_set_epoch{};
  // OrbitMQ extension, in every response to 1004: the master must step down so that another broker can be
  // elected.
  std::optional<bool> hand_over{};
  // OrbitMQ extension, in every response to 1004: the last epoch that began with an unclean election, or 0.
  std::optional<int32_t> unclean_epoch{};
  // OrbitMQ extension, in every response to 1004: the default of minInSyncReplicas is 2 for this group.
  std::optional<bool> needs_two_copies{};
  // OrbitMQ extension, in every response to 1004: the format level of the controllers.
  std::optional<int32_t> format_level{};
  // OrbitMQ extensions, in a response to 1004: the replica that must stand aside because of its slow disk,
  // and these two fields of the master's BrokerStatusHeader.
  std::optional<BrokerId> slow_broker_id{};
  std::optional<int64_t> master_log_begin{};
  std::optional<int64_t> master_archived_end{};
  ORBITMQ_FIELDS(ElectedMasterHeader, ORBITMQ_OPTIONAL(master_broker_id), ORBITMQ_OPTIONAL(master_address),
                 ORBITMQ_OPTIONAL(master_epoch), ORBITMQ_OPTIONAL(sync_state_set_epoch),
                 ORBITMQ_OPTIONAL(hand_over), ORBITMQ_OPTIONAL(unclean_epoch),
                 ORBITMQ_OPTIONAL_AS(needs_two_copies, "hadThreeInSync"), ORBITMQ_OPTIONAL(format_level),
                 ORBITMQ_OPTIONAL(slow_broker_id), ORBITMQ_OPTIONAL(master_log_begin),
                 ORBITMQ_OPTIONAL(master_archived_end))
};

// CONTROLLER_REGISTER_BROKER (1003).
struct RegisterBrokerToControllerRequestHeader {
  std::string cluster_name{};
  std::string broker_name{};
  BrokerId broker_id = 0;
  std::string broker_address{};
  ORBITMQ_FIELDS(RegisterBrokerToControllerRequestHeader, ORBITMQ_REQUIRED(cluster_name),
                 ORBITMQ_REQUIRED(broker_name), ORBITMQ_REQUIRED(broker_id), ORBITMQ_REQUIRED(broker_address))
};

// CONTROLLER_GET_REPLICA_INFO (1004).
struct GetReplicaInfoRequestHeader {
  std::string broker_name{};
  // OrbitMQ extensions that identify the requesting broker. If the controller does not know this broker, the
  // response indicates that.
  std::optional<BrokerId> broker_id{};
  std::string broker_address{};
  ORBITMQ_FIELDS(GetReplicaInfoRequestHeader, ORBITMQ_REQUIRED(broker_name), ORBITMQ_OPTIONAL(broker_id),
                 ORBITMQ_OPTIONAL(broker_address))
};

// The response to CONTROLLER_GET_METADATA_INFO (1005). Any controller serves this request; only the leader
// serves the requests about brokers.
struct GetMetaDataResponseHeader {
  std::string group{};
  std::string controller_leader_id{};  // Empty if no leader is known.
  std::string controller_leader_address{};
  bool is_leader = false;
  std::string peers{};  // "n0:host:port;n1:host:port;"
  // OrbitMQ extensions: the responding controller's name, its Raft term, the voting members ("n0;n1"), and
  // the reason it is not participating normally (empty if it is).
  std::string self_id{};
  std::optional<int64_t> term{};
  std::string voters{};
  std::string problem{};
  ORBITMQ_FIELDS(GetMetaDataResponseHeader, ORBITMQ_OPTIONAL(group), ORBITMQ_OPTIONAL(controller_leader_id),
                 ORBITMQ_OPTIONAL(controller_leader_address), ORBITMQ_OPTIONAL(is_leader),
                 ORBITMQ_OPTIONAL(peers), ORBITMQ_OPTIONAL(self_id), ORBITMQ_OPTIONAL(term),
                 ORBITMQ_OPTIONAL(voters), ORBITMQ_OPTIONAL(problem))
};
// The prefix of `problem` on a controller that started with an empty disk. Clients match this text.
inline constexpr std::string_view kNonVoterPrefix = "controller cannot vote until";

// An entry of `peers`: "name:host:port", or "host:port" from Apache's controllers on jRaft.
struct ControllerPeer {
  std::string name{};
  Endpoint address{};
};
// Skips entries that match neither format.
std::vector<ControllerPeer> ParseControllerPeers(std::string_view peers);

// The body of CONTROLLER_GET_SYNC_STATE_DATA (1006). OrbitMQ's controller treats an empty list as all replica
// groups.
using BrokerNames = std::vector<std::string>;
struct ReplicaIdentity {
  bool alive = false;
  std::string broker_address{};
  BrokerId broker_id = 0;
  std::string broker_name{};
  // OrbitMQ extensions: the replica's log end offset as of its last heartbeat, and the reason it is out of
  // sync or cannot become master.
  std::optional<int64_t> max_offset{};
  std::optional<std::string> reason{};
  ORBITMQ_FIELDS(ReplicaIdentity, ORBITMQ_OPTIONAL(alive), ORBITMQ_OPTIONAL(broker_address),
                 ORBITMQ_OPTIONAL(broker_id), ORBITMQ_OPTIONAL(broker_name), ORBITMQ_OPTIONAL(max_offset),
                 ORBITMQ_OPTIONAL(reason))
};
struct ReplicasInfo {
  std::vector<ReplicaIdentity> in_sync_replicas{};
  std::optional<std::string> master_address{};
  std::optional<BrokerId> master_broker_id{};
  int32_t master_epoch = 0;
  std::vector<ReplicaIdentity> not_in_sync_replicas{};
  int32_t sync_state_set_epoch = 0;
  // OrbitMQ extension: why the group has no working master, and the remedy.
  std::optional<std::string> reason{};
  ORBITMQ_FIELDS(ReplicasInfo, ORBITMQ_OPTIONAL(in_sync_replicas), ORBITMQ_OPTIONAL(master_address),
                 ORBITMQ_OPTIONAL(master_broker_id), ORBITMQ_OPTIONAL(master_epoch),
                 ORBITMQ_OPTIONAL(not_in_sync_replicas), ORBITMQ_OPTIONAL(sync_state_set_epoch),
                 ORBITMQ_OPTIONAL(reason))
};
struct BrokerReplicasInfo {
  std::map<std::string, ReplicasInfo> replicas_info_table{};  // By broker name.
  ORBITMQ_FIELDS(BrokerReplicasInfo, ORBITMQ_OPTIONAL(replicas_info_table))
};

// A broker's response to GET_BROKER_EPOCH_CACHE (1007).
struct EpochEntry {
  int64_t end_offset = INT64_MAX;  // INT64_MAX for the latest epoch.
  int32_t epoch = 0;
  int64_t start_offset = 0;
  ORBITMQ_FIELDS(EpochEntry, ORBITMQ_OPTIONAL(end_offset), ORBITMQ_OPTIONAL(epoch),
                 ORBITMQ_OPTIONAL(start_offset))
};
struct EpochEntryCache {
  BrokerId broker_id = 0;  // The id that NameServers list.
  std::string broker_name{};
  std::string cluster_name{};
  std::vector<EpochEntry> epoch_list{};
  int64_t max_offset = 0;
  ORBITMQ_FIELDS(EpochEntryCache, ORBITMQ_OPTIONAL(broker_id), ORBITMQ_OPTIONAL(broker_name),
                 ORBITMQ_OPTIONAL(cluster_name), ORBITMQ_OPTIONAL(epoch_list), ORBITMQ_OPTIONAL(max_offset))
};

// CLEAN_BROKER_DATA (1011).
struct CleanControllerBrokerDataRequestHeader {
  std::string cluster_name{};
  std::string broker_name{};
  std::string broker_controller_ids_to_clean{};  // "1;2". Empty selects the entire group.
  bool is_clean_living_broker = false;
  ORBITMQ_FIELDS(CleanControllerBrokerDataRequestHeader, ORBITMQ_OPTIONAL(cluster_name),
                 ORBITMQ_REQUIRED(broker_name), ORBITMQ_OPTIONAL(broker_controller_ids_to_clean),
                 ORBITMQ_OPTIONAL(is_clean_living_broker))
};

// CONTROLLER_GET_NEXT_BROKER_ID (1012), its response, and the response to 1013.
struct NextBrokerIdHeader {
  std::string cluster_name{};
  std::string broker_name{};
  std::optional<BrokerId> next_broker_id{};
  ORBITMQ_FIELDS(NextBrokerIdHeader, ORBITMQ_REQUIRED(cluster_name), ORBITMQ_REQUIRED(broker_name),
                 ORBITMQ_OPTIONAL(next_broker_id))
};

// CONTROLLER_APPLY_BROKER_ID (1013).
struct ApplyBrokerIdRequestHeader {
  std::string cluster_name{};
  std::string broker_name{};
  BrokerId applied_broker_id = 0;
  std::string register_check_code{};  // "address;number". A retry sends the same value.
  ORBITMQ_FIELDS(ApplyBrokerIdRequestHeader, ORBITMQ_REQUIRED(cluster_name), ORBITMQ_REQUIRED(broker_name),
                 ORBITMQ_REQUIRED(applied_broker_id), ORBITMQ_REQUIRED(register_check_code))
};

// The fields that OrbitMQ's brokers add to a BROKER_HEARTBEAT (904) sent to a controller.
struct BrokerStatusHeader {
  // The broker will not act as master in this epoch or an earlier one. Apache's brokers do not send this
  // field.
  std::optional<int32_t> resigned_epoch{};
  std::string ineligible_reason{};  // Why the broker should not become master; empty if it is eligible.
  // The broker was restarted or its log was truncated, and it has not caught up since. It may be missing
  // acknowledged messages.
  bool possibly_behind = false;
  // Implies `possibly_behind`, and messages were probably lost: the machine crashed under ASYNC_FLUSH, or the
  // log was corrupt.
  bool lost_power = false;
  int64_t log_begin = 0;
  // The broker was forced to delete pending messages below this offset; 0 if it never was.
  int64_t lacks_below = 0;
  // By this broker's rules, retention requires the log from this offset on. At least `log_begin`.
  std::optional<int64_t> retained_from{};
  int64_t log_begin_at_election = 0;  // Masters only.
  int64_t archived_end = 0;           // Tiered storage needs no segment below this offset any more.
  bool cannot_upload = false;         // Masters only: uploads to tiered storage keep failing.
  bool reaches_archive = false;       // It could probably take over the uploads.
  // The typical duration of its recent log syncs. Absent unless sends wait for them.
  std::optional<int64_t> sync_micros{};
  // Slaves only: the time since the last contact with the master, or kMasterLost if the connection is closed.
  std::optional<int64_t> master_contact_age_millis{};
  std::string activity{};  // Slaves only: the current activity, if not normal replication.
  // The broker's minInSyncReplicas; absent if it is the default.
  std::optional<int32_t> min_in_sync_replicas{};
  bool has_cluster_key = false;
  std::optional<int32_t> format_level_max{};  // From the SenderLevelsHeader.
  // The broker's initialFormatLevel, if this process has started on an empty data directory.
  std::optional<int32_t> initial_format_level{};
  ORBITMQ_FIELDS(BrokerStatusHeader, ORBITMQ_OPTIONAL(resigned_epoch), ORBITMQ_OPTIONAL(ineligible_reason),
                 ORBITMQ_OPTIONAL(possibly_behind), ORBITMQ_OPTIONAL(lost_power), ORBITMQ_OPTIONAL(log_begin),
                 ORBITMQ_OPTIONAL(lacks_below), ORBITMQ_OPTIONAL(retained_from),
                 ORBITMQ_OPTIONAL(log_begin_at_election), ORBITMQ_OPTIONAL(master_contact_age_millis),
                 ORBITMQ_OPTIONAL(activity), ORBITMQ_OPTIONAL(min_in_sync_replicas),
                 ORBITMQ_OPTIONAL(has_cluster_key), ORBITMQ_OPTIONAL(format_level_max),
                 ORBITMQ_OPTIONAL(initial_format_level), ORBITMQ_OPTIONAL(archived_end),
                 ORBITMQ_OPTIONAL(cannot_upload), ORBITMQ_OPTIONAL(reaches_archive),
                 ORBITMQ_OPTIONAL(sync_micros))
};
inline constexpr int64_t kMasterLost = INT32_MAX;
// A value of `ineligible_reason` that the controller matches: the broker is shutting down and would not
// accept the master role.
inline constexpr std::string_view kIneligibleShuttingDown = "broker is shutting down";

}  // namespace orbitmq::proto
