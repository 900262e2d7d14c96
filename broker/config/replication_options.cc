// SPDX-License-Identifier: Apache-2.0
// The options for replication and controller mode, and the acknowledgement rules that follow from them.
#include <algorithm>

#include "broker/config/option_rows.h"

namespace orbitmq::broker {
namespace {

using B = BrokerOptions;

}  // namespace

void AddControllerOptions(BrokerRows& rows) {
  rows.insert(
      rows.end(),
      {BoolOption<&B::enable_controller_mode>("enableControllerMode", Reload::kNo,
                                              "Whether controllers elect the master of this replica group. "
                                              "If true, brokerRole and brokerId are ignored."),
       TextOption<&B::controller_addr>("controllerAddr", Reload::kNo,
                                       "Addresses of all controllers as host:port, separated by ';'."),
       MillisOption<&B::controller_heartbeat_timeout>(
           "controllerHeartBeatTimeoutMills", {500, 600'000}, Reload::kYes,
           "Time after which an unresponsive master is replaced, in milliseconds; halved if its slaves have "
           "also lost contact. A slave that acknowledges nothing for this long leaves the in-sync set. "
           "Defaults to 1500 in controller mode."),
       MillisOption<&B::sync_broker_metadata_period>(
           "syncBrokerMetadataPeriod", {100, 600'000}, Reload::kYes,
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
                                             "Maximum lag of an in-sync slave, in bytes. A slave that is "
                                             "further behind does not count towards minInSyncReplicas."),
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
                                       "Maximum time a send waits for replication before it fails with an "
                                       "unknown outcome, in milliseconds."),
       IntOption<&B::total_replicas>(
           "totalReplicas", {1, 64}, Reload::kYes,
           "Number of brokers in the replica group. If greater than 1, inSyncReplicas must not exceed it. "
           "Setting it to 1 on a running master says that its last slave is gone for good."),
       IntOption<&B::in_sync_replicas>(
           "inSyncReplicas", {0, 64}, Reload::kYes,
           "Number of replicas, including the master, that must have a message before a SYNC_MASTER "
           "acknowledges it. 0 means 1 until two replicas have been in sync, and 2 from then on."),
       IntOption<&B::min_in_sync_replicas>(
           "minInSyncReplicas", {1, 64}, Reload::kYes,
           "Minimum number of in-sync replicas. With fewer, a SYNC_MASTER rejects sends without storing "
           "them. "
           "Setting it to 1 accepts a single copy. If unset, sends need two once two have been in sync."),
       BoolOption<&B::enable_auto_in_sync_replicas>(
           "enableAutoInSyncReplicas", Reload::kYes,
           "Whether a SYNC_MASTER lowers inSyncReplicas to the number of replicas currently in sync, but not "
           "below minInSyncReplicas."),
       BoolOption<&B::all_ack_in_sync_state_set>(
           "allAckInSyncStateSet", Reload::kYes,
           "Whether a SYNC_MASTER waits for every slave that has caught up, in addition to meeting "
           "inSyncReplicas. Defaults to true in controller mode, where false can lose acknowledged "
           "messages."),
       MillisOption<&B::ha_max_time_slave_not_catchup>(
           "haMaxTimeSlaveNotCatchup", {100, 3'600'000}, Reload::kYes,
           "With allAckInSyncStateSet, the time after which the master stops waiting for a slave that has "
           "not caught up, in milliseconds.")});
}

bool SetsMinInSyncReplicas(const BrokerOptions& options) {
  return options.min_in_sync_replicas > 1 || options.written.contains("minInSyncReplicas") ||
         options.in_sync_replicas == 1 || options.enable_auto_in_sync_replicas;
}

// With fixed roles the minimum stays 1, because InSyncReplicas already rejects the sends, and a higher
// minimum would also stop the consumers.
int32_t MinInSyncReplicas(const BrokerOptions& options) {
  const bool raised = options.enable_controller_mode && options.second_copy != SecondCopy::kNone &&
                      !SetsMinInSyncReplicas(options);
  return raised ? 2 : options.min_in_sync_replicas;
}

bool ExpectsSlaves(const BrokerOptions& options) {
  if (options.enable_controller_mode) return true;
  return options.broker_role == BrokerRole::kSyncMaster &&
         (options.written.contains("brokerRole") || options.in_sync_replicas > 1 ||
          options.min_in_sync_replicas > 1);
}

store::AckPolicy ToAckPolicy(const BrokerOptions& options) {
  store::AckPolicy policy{.in_sync = InSyncReplicas(options),
                          .in_sync_min = MinInSyncReplicas(options),
                          .adaptive = options.enable_auto_in_sync_replicas,
                          .controller_mode = options.enable_controller_mode};
  if (!policy.controller_mode) {
    // A written minimum overrides the default of inSyncReplicas.
    policy.adaptive |= options.in_sync_replicas == 0 && options.written.contains("minInSyncReplicas");
  } else if (!options.all_ack_in_sync_state_set && !policy.adaptive) {
    policy.in_sync_min = std::max(policy.in_sync_min, policy.in_sync);
  }
  return policy;
}

}  // namespace orbitmq::broker
