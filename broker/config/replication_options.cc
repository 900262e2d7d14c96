// SPDX-License-Identifier: Apache-2.0
// The options for replication and controller mode.
#include <type_traits>

#include "broker/config/option_rows.h"

namespace orbitmq::broker {
namespace {

using B = BrokerOptions;

// Wraps an option that has a different default in controller mode: setting it also sets `IsSet`.
template <auto Member, bool B::*IsSet>
OptionOf<B> TrackExplicitValue(OptionOf<B> option) {
  option.spec.set = [](void* object, OptionValue value) {
    B& options = *static_cast<B*>(object);
    if constexpr (std::is_same_v<decltype(Member), bool B::*>) {
      options.*Member = std::get<bool>(value);
    } else if constexpr (std::is_same_v<decltype(Member), int32_t B::*>) {
      options.*Member = static_cast<int32_t>(std::get<int64_t>(value));
    } else {
      options.*Member = Millis(std::get<int64_t>(value));
    }
    options.*IsSet = true;
  };
  return option;
}

template <Millis B::*Member, bool B::*IsSet>
OptionOf<B> ControllerMillisOption(std::string_view name, int64_t minimum, std::string_view doc) {
  return TrackExplicitValue<Member, IsSet>(MillisOption<Member>(name, {minimum, 600'000}, Reload::kYes, doc));
}

OptionOf<B> AllAckOption() {
  return TrackExplicitValue<&B::all_ack_in_sync_state_set,
                            &B::all_ack_explicit>(BoolOption<&B::all_ack_in_sync_state_set>(
      "allAckInSyncStateSet", Reload::kYes,
      "Whether a SYNC_MASTER waits for every slave that has caught up, in addition to meeting "
      "inSyncReplicas. Defaults to true in controller mode, where false can lose acknowledged messages."));
}

OptionOf<B> MinInSyncOption() {
  return TrackExplicitValue<&B::min_in_sync_replicas,
                            &B::min_in_sync_explicit>(IntOption<&B::min_in_sync_replicas>(
      "minInSyncReplicas", {1, 64}, Reload::kYes,
      "Minimum number of in-sync replicas. With fewer, a SYNC_MASTER rejects sends without storing them; 1 "
      "disables the check. If unset in controller mode, it becomes 2 once three replicas have been in sync "
      "at the same time."));
}

}  // namespace

void AddControllerOptions(BrokerRows& rows) {
  rows.insert(
      rows.end(),
      {BoolOption<&B::enable_controller_mode>("enableControllerMode", Reload::kNo,
                                              "Whether controllers elect the master of this replica group. "
                                              "If true, brokerRole and brokerId are ignored."),
       TextOption<&B::controller_addr>("controllerAddr", Reload::kNo,
                                       "Addresses of all controllers as host:port, separated by ';'."),
       ControllerMillisOption<&B::controller_heartbeat_timeout, &B::heartbeat_timeout_explicit>(
           "controllerHeartBeatTimeoutMills", 500,
           "Time after which an unresponsive master is replaced, in milliseconds; halved if its slaves have "
           "also lost contact. A slave that acknowledges nothing for this long leaves the in-sync set. "
           "Defaults to 1500 in controller mode."),
       ControllerMillisOption<&B::sync_broker_metadata_period, &B::metadata_period_explicit>(
           "syncBrokerMetadataPeriod", 100,
           "Interval at which the broker polls the controller for the current master in case a notification "
           "was lost, in milliseconds. Defaults to 1000 in controller mode."),
       IntOption<&B::broker_election_priority>("brokerElectionPriority", {}, Reload::kYes,
                                               "Election tie-breaker: among in-sync replicas with logs of "
                                               "equal length, the one with the lowest value is elected."),
       BoolOption<&B::async_learner>("asyncLearner", Reload::kNo,
                                     "Whether this broker replicates the log without ever joining the "
                                     "in-sync set. Controller mode only."),
       BoolOption<&B::sync_from_last_file>(
           "syncFromLastFile", Reload::kNo,
           "Whether a broker with an empty log starts replicating at the master's last segment instead of "
           "copying the entire log. Controller mode only."),
       TextOption<&B::store_path_epoch_file>(
           "storePathEpochFile", Reload::kNo,
           "Path of the epoch history file. If empty, storePathRootDir/epochFileCheckpoint is used."),
       TextOption<&B::store_path_broker_identity>(
           "storePathBrokerIdentity", Reload::kNo,
           "Path of the broker identity file. If empty, storePathRootDir/brokerIdentity is used.")});
}

void AddReplicationOptions(BrokerRows& rows) {
  rows.insert(
      rows.end(),
      {TextOption<&B::ha_master_address>("haMasterAddress", Reload::kNo,
                                         "On a slave, the master's replication address as host:haListenPort. "
                                         "If empty, the slave gets it from the NameServers."),
       IntOption<&B::discarded_log_end>(
           "discardedLogEnd", {0}, Reload::kYes,
           "End offset of the log to discard when two replicas have diverged (their logs share no record). A "
           "slave whose log ends at this offset deletes it and copies the master's. 0 discards nothing; the "
           "broker resets the option to 0 afterwards."),
       MillisOption<&B::ha_send_heartbeat_interval>("haSendHeartbeatInterval", {100, 600'000}, Reload::kNo,
                                                    "Idle time after which either end of a replication "
                                                    "connection sends a heartbeat, in milliseconds."),
       MillisOption<&B::ha_housekeeping_interval>(
           "haHousekeepingInterval", {200, 3'600'000}, Reload::kNo,
           "Time without incoming data after which a replication connection is closed, in milliseconds."),
       IntOption<&B::ha_transfer_batch_size>(
           "haTransferBatchSize", {1024, 1 << 20}, Reload::kNo,
           "Maximum amount of log data in one replication frame, in bytes. A larger record of up to 262144 "
           "bytes is sent in a frame of its own."),
       IntOption<&B::ha_max_gap_not_in_sync>("haMaxGapNotInSync", {1}, Reload::kNo,
                                             "Maximum lag of an in-sync slave, in bytes. A SYNC_MASTER does "
                                             "not wait for a slave that is further behind."),
       BoolOption<&B::ha_flow_control_enable>(
           "haFlowControlEnable", Reload::kNo,
           "Whether to limit replication traffic to maxHaTransferByteInSecond."),
       IntOption<&B::max_ha_transfer_byte_in_second>(
           "maxHaTransferByteInSecond", {65'536}, Reload::kNo,
           "Replication rate limit, in bytes per second. Applies if haFlowControlEnable is true.")});
}

void AddInSyncOptions(BrokerRows& rows) {
  rows.insert(
      rows.end(),
      {MillisOption<&B::slave_timeout>("slaveTimeout", {1, 600'000}, Reload::kNo,
                                       "Maximum time a send waits for replication before the broker returns "
                                       "FLUSH_SLAVE_TIMEOUT, in milliseconds."),
       IntOption<&B::total_replicas>(
           "totalReplicas", {1, 64}, Reload::kYes,
           "Number of brokers in the replica group. If greater than 1, inSyncReplicas must not exceed it."),
       IntOption<&B::in_sync_replicas>(
           "inSyncReplicas", {0, 64}, Reload::kYes,
           "Number of replicas, including the master, that must have a message before a SYNC_MASTER "
           "acknowledges it; 0 means 2. Apache's default is 1, which does not wait for any slave."),
       MinInSyncOption(),
       BoolOption<&B::enable_auto_in_sync_replicas>(
           "enableAutoInSyncReplicas", Reload::kYes,
           "Whether a SYNC_MASTER lowers inSyncReplicas to the number of replicas currently in sync, but not "
           "below minInSyncReplicas."),
       AllAckOption(),
       MillisOption<&B::ha_max_time_slave_not_catchup>(
           "haMaxTimeSlaveNotCatchup", {100, 3'600'000}, Reload::kYes,
           "With allAckInSyncStateSet, the time after which the master stops waiting for a slave that has "
           "not caught up, in milliseconds.")});
}

}  // namespace orbitmq::broker
