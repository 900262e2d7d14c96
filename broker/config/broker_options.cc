// SPDX-License-Identifier: Apache-2.0
#include "broker/config/broker_options.h"

#include <type_traits>

#include "broker/config/ignored_keys.h"
#include "common/message/limits.h"

namespace orbitmq::broker {
namespace {

constexpr std::string_view kConsumeModes[] = {"PULL", "POP"};
constexpr std::string_view kFlushTypes[] = {"ASYNC_FLUSH", "SYNC_FLUSH"};

using B = BrokerOptions;
using Rows = std::vector<OptionOf<B>>;

void AddNetwork(Rows& rows) {
  rows.insert(
      rows.end(),
      {TextOption<&B::broker_name>("brokerName", Reload::kNo,
                                   "Name of this broker's replica group. If empty, the host name is used."),
       TextOption<&B::broker_cluster_name>("brokerClusterName", Reload::kNo,
                                           "Name of the cluster that this broker belongs to."),
       IntOption<&B::broker_id>("brokerId", {-1}, Reload::kYes,
                                "ID of this broker within its replica group: 0 for the master, greater than "
                                "0 for a slave. Ignored in controller mode."),
       TextOption<&B::namesrv_addr>(
           "namesrvAddr", Reload::kYes,
           "NameServer addresses as host:port, separated by ';'. A host name stands "
           "for all of its addresses. If empty, $NAMESRV_ADDR is used if it is set."),
       TextOption<&B::broker_ip1>("brokerIP1", Reload::kNo,
                                  "IP address or host name advertised to clients. If empty, the host's first "
                                  "non-loopback address is used. On a broker without replicas, a run-time "
                                  "change lasts until the next restart."),
       TextOption<&B::broker_ip2>(
           "brokerIP2", Reload::kNo,
           "IP address or host name advertised to slaves for replication. If empty, brokerIP1 is used."),
       TextOption<&B::bind_address>("bindAddress", Reload::kNo, "Local address to listen on."),
       IntOption<&B::listen_port>(
           "listenPort", {0, 65535}, Reload::kNo,
           "TCP port for client connections; 0 picks any free port. The broker also "
           "listens on listenPort-2 if that port is free. On a broker without replicas, a run-time change "
           "alters only the advertised port, until the next restart."),
       IntOption<&B::ha_listen_port>(
           "haListenPort", {0, 65535}, Reload::kNo,
           "TCP port for replication connections from slaves; 0 means listenPort+1."),
       IntOption<&B::grpc_server_port>("grpcServerPort", {0, 65535}, Reload::kNo,
                                       "TCP port for gRPC clients; 0 is off. The default with --standalone "
                                       "is 8081, which is skipped with a warning if it is in use."),
       IntOption<&B::advertised_port>("advertisedPort", {0, 65535}, Reload::kNo,
                                      "Port advertised with brokerIP1, for a port mapping or NAT; 0 means "
                                      "the port that the broker listens on."),
       IntOption<&B::ha_advertised_port>("haAdvertisedPort", {0, 65535}, Reload::kNo,
                                         "Port advertised with brokerIP2, for a port mapping or NAT; 0 means "
                                         "the port that the broker listens on for replication."),
       TextOption<&B::external_address>("externalAddress", Reload::kNo,
                                        "The host:port advertised to clients that query a NameServer's "
                                        "externalListenPort. If empty, they get the same address as others."),
       BoolOption<&B::ha_plain_text_enable>(
           "haPlainTextEnable", Reload::kNo,
           "Whether to allow plain-text replication when tls.server.mode=enforcing. Required to replicate "
           "with an Apache broker in that mode."),
       IntOption<&B::broker_permission>(
           "brokerPermission", {0, 7}, Reload::kYes,
           "Permission mask applied to every topic: 2 = write, 4 = read. Clearing a bit takes effect "
           "immediately: the broker updates the NameServers, and rejects pulls (read) or sends to ordered "
           "topics (write)."),
       ChoiceOption<&B::broker_role>("brokerRole", kBrokerRoleNames, Reload::kYes,
                                     "Replication role of this broker. A SYNC_MASTER acknowledges a send "
                                     "only once inSyncReplicas replicas have the message."),
       TextOption<&B::region_id>("regionId", Reload::kNo,
                                 "Region name, stored in the MSG_REGION property of every message."),
       BoolOption<&B::trace_on>(
           "traceOn", Reload::kYes,
           "Value of the TRACE_ON property that the broker adds to every message and send response.")});
}

void AddConnections(Rows& rows) {
  rows.insert(
      rows.end(),
      {ClampedAsInApache(
           {10'000, 60'000},
           MillisOption<&B::register_name_server_period>(
               "registerNameServerPeriod", {1000, 60'000}, Reload::kNo,
               "Interval between registrations with the NameServers, in milliseconds. The default is 10 s "
               "(Apache: 30 s) so that a restarted NameServer regains its routes quickly.")),
       MillisOption<&B::register_broker_timeout>(
           "registerBrokerTimeoutMills", {100, 600'000}, Reload::kNo,
           "Timeout of a NameServer registration request, in milliseconds."),
       IntOption<&B::server_selector_threads>(
           "serverSelectorThreads", {0, 64}, Reload::kNo,
           "Number of network I/O threads; 0 means one per CPU core, up to 4."),
       IntOption<&B::server_channel_max_idle_seconds>(
           "serverChannelMaxIdleTimeSeconds", {1, 86'400}, Reload::kNo,
           "Time after which an idle connection is closed, in seconds.")});
}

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

void AddController(Rows& rows) {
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

void AddReplication(Rows& rows) {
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

void AddInSyncReplicas(Rows& rows) {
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

void AddAssignment(Rows& rows) {
  rows.insert(rows.end(), {ChoiceOption<&B::default_message_request_mode>(
                               "defaultMessageRequestMode", kConsumeModes, Reload::kYes,
                               "Consume mode of push consumers that use broker-side assignment. mqadmin "
                               "setConsumeMode overrides it per group and topic."),
                           IntOption<&B::default_pop_share_queue_num>(
                               "defaultPopShareQueueNum", {-1, 65'536}, Reload::kYes,
                               "With defaultMessageRequestMode=POP, the number of other group members whose "
                               "queues each member also pops from; -1 or 0 means all queues."),
                           BoolOption<&B::server_load_balancer_enable>(
                               "serverLoadBalancerEnable", Reload::kYes,
                               "Whether broker-side assignment divides the queues among the group members. "
                               "If false, every member is assigned all queues.")});
}

void AddStandby(Rows& rows) {
  rows.insert(rows.end(),
              {BoolOption<&B::slave_read_enable>(
                   "slaveReadEnable", Reload::kYes,
                   "Whether the master redirects consumers that are far behind to the slave "
                   "configured for their group, and whether a slave serves pulls while the "
                   "master is up. A slave always serves pulls when there is no master."),
               IntOption<&B::access_message_in_memory_max_ratio>(
                   "accessMessageInMemoryMaxRatio", {1, 100}, Reload::kYes,
                   "Consumer lag in log bytes, as a percentage of physical memory, above which a "
                   "consumer counts as far behind: its messages count as old (see "
                   "maxTransferCountOnMessageInDisk), and it may be sent to a slave (see slaveReadEnable)."),
               BoolOption<&B::offset_check_in_slave>(
                   "offsetCheckInSlave", Reload::kYes,
                   "Whether a slave corrects consumer offsets that are outside its queue's "
                   "range. If false, such a consumer waits for the master."),
               BoolOption<&B::enable_slave_acting_master>(
                   "enableSlaveActingMaster", Reload::kNo,
                   "Whether the slave with the lowest ID acts as master, and delivers delayed "
                   "messages, while the master is down. Set it on all brokers of the replica "
                   "group, and set supportActingMaster on the NameServers."),
               BoolOption<&B::enable_remote_escape>(
                   "enableRemoteEscape", Reload::kYes,
                   "Whether an acting master delivers due messages through the masters of other "
                   "replica groups. If false, they wait until the master returns."),
               MillisOption<&B::broker_heartbeat_interval>(
                   "brokerHeartbeatInterval", {100, 60'000}, Reload::kNo,
                   "With enableSlaveActingMaster, the interval between heartbeats to the "
                   "NameServers, in milliseconds."),
               MillisOption<&B::broker_not_active_timeout>(
                   "brokerNotActiveTimeoutMillis", {1000, 600'000}, Reload::kNo,
                   "With enableSlaveActingMaster, the time without a heartbeat after which the "
                   "NameServers remove this broker, in milliseconds.")});
}

void AddTopics(Rows& rows) {
  rows.insert(
      rows.end(),
      {BoolOption<&B::auto_create_topic_enable>(
           "autoCreateTopicEnable", Reload::kYes,
           "Whether a send to an unknown topic creates it from the template topic TBW102."),
       IntOption<&B::default_topic_queue_nums>("defaultTopicQueueNums", {1, limits::kQueuesPerTopicMax},
                                               Reload::kNo,
                                               "Maximum number of queues in an auto-created topic."),
       BoolOption<&B::cluster_topic_enable>(
           "clusterTopicEnable", Reload::kNo,
           "Whether the topic named after the cluster is readable and writable."),
       BoolOption<&B::broker_topic_enable>(
           "brokerTopicEnable", Reload::kNo,
           "Whether the topic named after the broker is readable and writable."),
       BoolOption<&B::auto_create_subscription_group>(
           "autoCreateSubscriptionGroup", Reload::kYes,
           "Whether an unknown consumer group is created on first use."),
       BoolOption<&B::store_reply_message_enable>(
           "storeReplyMessageEnable", Reload::kYes,
           "Whether to store a copy of each request-reply response in the reply topic."),
       BoolOption<&B::trace_topic_enable>(
           "traceTopicEnable", Reload::kNo,
           "Whether to create the topic to which clients send message traces."),
       TextOption<&B::msg_trace_topic_name>("msgTraceTopicName", Reload::kNo,
                                            "Name of the message trace topic that traceTopicEnable creates."),
       BoolOption<&B::enable_retry_topic_v2>(
           "enableRetryTopicV2", Reload::kYes,
           "Whether pop retries are written to %RETRY%group+topic instead of %RETRY%group_topic."),
       BoolOption<&B::retrieve_message_from_pop_retry_topic_v1>(
           "retrieveMessageFromPopRetryTopicV1", Reload::kYes,
           "With enableRetryTopicV2, whether pop still reads %RETRY%group_topic. That name is ambiguous and "
           "may belong to another group."),
       IntOption<&B::pop_in_flight_per_group_max>(
           "maxPopInFlightPerGroup", {1, 1'000'000}, Reload::kYes,
           "Maximum number of popped but unacknowledged messages per group. A group at the limit receives no "
           "further messages."),
       IntOption<&B::pop_from_retry_probability>(
           "popFromRetryProbability", {0, 100}, Reload::kYes,
           "Percentage of pops that read retries before new messages. The other pops read retries last."),
       IntOption<&B::pop_from_retry_probability_for_priority>(
           "popFromRetryProbabilityForPriority", {0, 100}, Reload::kYes,
           "Replaces popFromRetryProbability for pops that read a priority topic in priority order."),
       BoolOption<&B::priority_order_asc>(
           "priorityOrderAsc", Reload::kYes,
           "Whether a larger number means a higher priority. If false, priority 0 is delivered first."),
       BoolOption<&B::use_separate_retry_queue>(
           "useSeparateRetryQueue", Reload::kYes,
           "Whether a pop retry topic has one queue for each queue of its topic, so that retries keep their "
           "priority.")});
}

void AddTransactions(Rows& rows) {
  rows.insert(rows.end(),
              {BoolOption<&B::reject_transaction_message>("rejectTransactionMessage", Reload::kYes,
                                                          "Whether to reject transactional messages."),
               MillisOption<&B::transaction_timeout>("transactionTimeOut", {1, 86'400'000}, Reload::kYes,
                                                     "Time from a half message to the first transaction "
                                                     "check if it is still unresolved, in milliseconds."),
               MillisOption<&B::transaction_check_interval>(
                   "transactionCheckInterval", {1, 86'400'000}, Reload::kYes,
                   "Interval between checks of the same transaction, in milliseconds."),
               IntOption<&B::transaction_check_max>(
                   "transactionCheckMax", {1, 1'000'000}, Reload::kYes,
                   "Maximum number of checks per transaction. After that the broker abandons the transaction "
                   "and moves its message to TRANS_CHECK_MAX_TIME_TOPIC.")});
}

void AddClients(Rows& rows) {
  rows.insert(
      rows.end(),
      {BoolOption<&B::enable_property_filter>(
           "enablePropertyFilter", Reload::kYes,
           "Whether consumers may filter messages with SQL92 expressions."),
       BoolOption<&B::remove_expired_lmq_files>(
           "removeExpiredLmqFiles", Reload::kNo,
           "Removes the files of light queues whose messages have all expired. Their offsets are then kept "
           "only in a checkpoint that Apache's broker does not read."),
       BoolOption<&B::enable_lmq>(
           "enableLmq", Reload::kNo,
           "Whether to enable light message queues and lite topics. Set it on the slaves as well. If neither "
           "this nor enableMultiDispatch is set, both are true from format level 2 on."),
       BoolOption<&B::enable_multi_dispatch>(
           "enableMultiDispatch", Reload::kNo,
           "Required for light message queues; must have the same value as enableLmq."),
       MillisOption<&B::lite_subscription_timeout>(
           "liteSubscriptionCheckTimeoutMills", {10'000, 86'400'000}, Reload::kYes,
           "How long a silent client keeps its subscriptions to lite topics, in milliseconds."),
       MillisOption<&B::lite_expiration_min>("minLiteTTl", {0, 2'592'000'000}, Reload::kYes,
                                             "The shortest expiration of a lite topic, and how long a new "
                                             "master expires none, in milliseconds."),
       BoolOption<&B::notify_consumer_ids_changed_enable>(
           "notifyConsumerIdsChangedEnable", Reload::kYes,
           "Whether to notify a consumer group immediately when a member joins or leaves."),
       MillisOption<&B::channel_expired_timeout>(
           "channelExpiredTimeout", {1000, 86'400'000}, Reload::kNo,
           "Time without a heartbeat after which a client is disconnected, in milliseconds."),
       BoolOption<&B::use_server_side_reset_offset>(
           "useServerSideResetOffset", Reload::kYes,
           "Whether an offset reset is returned in response to the next pull. If false, the broker pushes it "
           "to the consumers, as Apache 4.x does."),
       BoolOption<&B::lite_pull_message_enable>("litePullMessageEnable", Reload::kYes,
                                                "Whether to serve LITE_PULL_MESSAGE requests."),
       BoolOption<&B::long_polling_enable>(
           "longPollingEnable", Reload::kYes,
           "Whether a pull that finds no messages waits for as long as the consumer requests."),
       MillisOption<&B::short_polling_time>(
           "shortPollingTimeMills", {1, 60'000}, Reload::kYes,
           "Time a pull waits for messages if longPollingEnable is false, in milliseconds."),
       MillisOption<&B::wait_time_in_send_queue>(
           "waitTimeMillsInSendQueue", {1, 600'000}, Reload::kNo,
           "Maximum age of the oldest message in the append queue, in milliseconds. Above it, new sends are "
           "rejected with SYSTEM_BUSY. The limit is ten times higher while the queue is nearly empty."),
       MillisOption<&B::flush_consumer_offset_interval>(
           "flushConsumerOffsetInterval", {100, 600'000}, Reload::kNo,
           "Interval at which consumer offsets are written to disk, in milliseconds."),
       IntOption<&B::start_accept_send_request_time_stamp>(
           "startAcceptSendRequestTimeStamp", {0}, Reload::kYes,
           "Time before which the broker rejects all sends, in milliseconds since the Unix epoch.")});
}

void AddTimers(Rows& rows) {
  rows.insert(
      rows.end(),
      {BoolOption<&B::timer_wheel_enable>(
           "timerWheelEnable", Reload::kYes,
           "Whether to accept new timer messages. Pending timer messages are delivered regardless."),
       IntOption<&B::timer_max_delay_sec>(
           "timerMaxDelaySec", {1, INT32_MAX}, Reload::kYes,
           "Maximum delay of a timer message, in seconds. Apache's default is 3 days."),
       IntOption<&B::timer_burst_per_second>(
           "timerBurstPerSecond", {0, INT32_MAX}, Reload::kYes,
           "Delivery rate limit for a burst of timer messages while producers are busy, in messages per "
           "second. A burst is more than three times this number due in one second; it is throttled until it "
           "is 18 s late. 0 means 29,000 per CPU; a very large value disables throttling."),
       IntOption<&B::timer_precision_ms>(
           "timerPrecisionMs", {10, 10'000}, Reload::kNo,
           "Width of a timer wheel slot in the files shared with Apache's broker, in milliseconds. OrbitMQ "
           "delivers with millisecond precision regardless."),
       IntOption<&B::timer_roll_window_slot>(
           "timerRollWindowSlot", {2, 604'800}, Reload::kNo,
           "Length of the timer wheel in slots (at least 4 s in total). A message with a longer delay is "
           "re-appended to the log after that time."),
       IntOption<&B::mapped_file_size_timer_log>(
           "mappedFileSizeTimerLog", {1024, INT32_MAX}, Reload::kNo,
           "Size of each file in timerlog/, the index of timer messages, in bytes."),
       BoolOption<&B::recall_message_enable>("recallMessageEnable", Reload::kYes,
                                             "Whether producers may recall a timer message before its "
                                             "delivery time. Apache's default is false."),
       BoolOption<&B::append_topic_for_timer_delete_key>(
           "appendTopicForTimerDeleteKey", Reload::kYes,
           "Whether a stored recall prefixes the message key with the topic. Match the setting of any Apache "
           "broker that will read this log; OrbitMQ reads both forms.")});
}

void AddStore(Rows& rows) {
  rows.insert(
      rows.end(),
      {TextOption<&B::store_path_root_dir>("storePathRootDir", Reload::kNo,
                                           "Data directory of the broker. If empty, ./data is used."),
       TextOption<&B::store_path_commit_log>(
           "storePathCommitLog", Reload::kNo,
           "Directory of the commit log. If empty, storePathRootDir/commitlog is used."),
       TextOption<&B::read_only_commit_log_store_paths>(
           "readOnlyCommitLogStorePaths", Reload::kNo,
           "Read-only commit log directories. Not supported; must be empty."),
       IntOption<&B::mapped_file_size_commit_log>("mappedFileSizeCommitLog", {1 << 16, int64_t{1} << 31},
                                                  Reload::kNo, "Size of each commit log segment, in bytes."),
       IntOption<&B::mapped_file_size_consume_queue>(
           "mappedFileSizeConsumeQueue", {20, int64_t{1} << 30}, Reload::kNo,
           "Size of each consume queue file, in bytes, rounded up to a multiple of 20."),
       IntOption<&B::mapped_file_size_batch_queue>(
           "mapperFileSizeBatchConsumeQueue", {46, int64_t{1} << 30}, Reload::kNo,
           "Size of each consume queue file of a BatchCQ topic, in bytes, rounded up to a multiple of 46."),
       IntOption<&B::max_message_size>("maxMessageSize", {10, limits::kMessageBodyBytesMax}, Reload::kYes,
                                       "Maximum size of a message body, in bytes."),
       BoolOption<&B::enabled_append_prop_crc>(
           "enabledAppendPropCRC", Reload::kNo,
           "Whether to end every record with the __CRC32# property, a checksum of the entire record that "
           "recovery verifies. Apache's default is false."),
       IntOption<&B::max_hash_slot_num>("maxHashSlotNum", {1, 500'000'000}, Reload::kNo,
                                        "Number of hash slots in each key index file."),
       IntOption<&B::max_index_num>("maxIndexNum", {2, 500'000'000}, Reload::kNo,
                                    "Number of entries in each key index file."),
       BoolOption<&B::message_index_enable>("messageIndexEnable", Reload::kNo,
                                            "Whether to build the key index."),
       ChoiceOption<&B::flush_disk_type>("flushDiskType", kFlushTypes, Reload::kNo,
                                         "Flush policy. SYNC_FLUSH acknowledges a message only once it is on "
                                         "disk; ASYNC_FLUSH flushes in the background."),
       MillisOption<&B::sync_flush_timeout>("syncFlushTimeout", {1, 600'000}, Reload::kNo,
                                            "With SYNC_FLUSH, the maximum time a send waits for the flush "
                                            "before the broker returns FLUSH_DISK_TIMEOUT, in milliseconds."),
       MillisOption<&B::flush_interval_commit_log>(
           "flushIntervalCommitLog", {1, 600'000}, Reload::kNo,
           "With ASYNC_FLUSH, the interval between commit log flushes, in milliseconds.")});
}

void AddRetention(Rows& rows) {
  rows.insert(
      rows.end(),
      {IntOption<&B::file_reserved_time>("fileReservedTime", {0, 1'000'000}, Reload::kYes,
                                         "Message retention time, in hours."),
       IntOption<&B::retention_bytes>(
           "retentionBytes", {0}, Reload::kYes,
           "Commit log size to retain, in bytes. Segments entirely older than this much data are deleted "
           "regardless of fileReservedTime and deleteWhen. 0 disables the limit."),
       TextOption<&B::tiered_store_url>("tieredStoreUrl", Reload::kNo,
                                        "Bucket for tiered storage, as s3://BUCKET/PREFIX. All replicas of a "
                                        "group need the same value. Empty disables tiered storage."),
       IntOption<&B::tiered_store_file_reserved_time>(
           "tieredStoreFileReservedTime", {0, 1'000'000}, Reload::kYes,
           "Retention time in tiered storage for topics without reserve.time, in hours. fileReservedTime "
           "applies if it is longer."),
       IntOption<&B::tiered_store_delete_delay>(
           "tieredStoreDeleteDelay", {0, 1'000'000}, Reload::kYes,
           "Time for which objects stay in the bucket after their messages have expired or been deleted, in "
           "hours. A backup of up to this age finds its whole archive."),
       IntOption<&B::tiered_store_cache_bytes>(
           "tieredStoreCacheBytes", {1 << 20, int64_t{1} << 40}, Reload::kNo,
           "Memory for messages that were downloaded from tiered storage, in bytes."),
       TextOption<&B::delete_when>(
           "deleteWhen", Reload::kYes,
           "Hours of the day during which expired segments are deleted, separated by ';'."),
       ClampedAsInApache({10, 95}, IntOption<&B::disk_max_used_space_ratio>(
                                       "diskMaxUsedSpaceRatio", {10, 95}, Reload::kYes,
                                       "Disk usage, in percent, above which expired segments are "
                                       "deleted without waiting for deleteWhen.")),
       ClampedAsInApache({30, 85}, IntOption<&B::disk_space_clean_forcibly_ratio>(
                                       "diskSpaceCleanForciblyRatio", {10, 100}, Reload::kNo,
                                       "Disk usage, in percent, above which the oldest "
                                       "segments are deleted even if they have not expired.")),
       BoolOption<&B::clean_file_forcibly_enable>(
           "cleanFileForciblyEnable", Reload::kYes,
           "Whether unexpired segments may be deleted above diskSpaceCleanForciblyRatio. If false, the "
           "broker keeps them and rejects sends when the disk fills up. With --standalone, the default is "
           "false unless that ratio is set."),
       ClampedAsInApache({35, 90}, IntOption<&B::disk_space_warning_level_ratio>(
                                       "diskSpaceWarningLevelRatio", {10, 100}, Reload::kNo,
                                       "Disk usage, in percent, above which the broker rejects sends.")),
       IntOption<&B::disk_ratio_base_bytes>(
           "diskRatioBaseBytes", {0, int64_t{1} << 50}, Reload::kNo,
           "If not 0, the three disk ratios refer only to the last this many bytes of a larger disk, which "
           "makes them limits on free space. With --standalone and none of the ratios set, the default is "
           "20 GiB."),
       IntOption<&B::initial_format_level>(
           "initialFormatLevel", {1, 2}, Reload::kNo,
           "Format level of a new standalone broker, or of a new cluster whose controllers have "
           "newClusterBrokers. Use 1 if you may return to Apache's broker. It has no effect afterwards.")});
}

void AddDelivery(Rows& rows) {
  rows.insert(
      rows.end(),
      {IntOption<&B::max_transfer_bytes_in_memory>(
           "maxTransferBytesOnMessageInMemory", {1, 8 << 20}, Reload::kYes,
           "Maximum size of a pull response with recent messages (served from memory), in bytes."),
       IntOption<&B::max_transfer_count_in_memory>(
           "maxTransferCountOnMessageInMemory", {1, 1024}, Reload::kYes,
           "Maximum number of recent messages (served from memory) in a pull response."),
       IntOption<&B::max_transfer_bytes_in_disk>(
           "maxTransferBytesOnMessageInDisk", {1, 8 << 20}, Reload::kYes,
           "Maximum size of a pull response with old messages (read from disk), in bytes."),
       IntOption<&B::max_transfer_count_in_disk>(
           "maxTransferCountOnMessageInDisk", {1, 1024}, Reload::kYes,
           "Maximum number of old messages (read from disk) in a pull response."),
       IntOption<&B::default_query_max_num>("defaultQueryMaxNum", {1, 1024}, Reload::kYes,
                                            "Maximum number of messages returned by a query by unique key."),
       TextOption<&B::message_delay_level>(
           "messageDelayLevel", Reload::kNo,
           "Delays of levels 1, 2, ..., separated by spaces. Each is a number followed by s, m, h or d."),
       MillisOption<&B::flush_delay_offset_interval>(
           "flushDelayOffsetInterval", {100, 600'000}, Reload::kNo,
           "Interval at which the delivery progress of delayed messages is written to delayOffset.json, in "
           "milliseconds.")});
}

}  // namespace

const OptionTable<BrokerOptions>& BrokerOptionTable() {
  static const OptionTable<BrokerOptions> table(
      [] {
        Rows rows;
        AddNetwork(rows);
        AddConnections(rows);
        AddReplication(rows);
        AddInSyncReplicas(rows);
        AddStandby(rows);
        AddController(rows);
        AddAssignment(rows);
        AddTopics(rows);
        AddTransactions(rows);
        AddClients(rows);
        AddTimers(rows);
        AddStore(rows);
        AddRetention(rows);
        AddDelivery(rows);
        return rows;
      }(),
      kIgnoredBrokerKeys, kRejectedBrokerKeys);
  return table;
}

std::vector<OptionBinding> BindBrokerOptions(BrokerOptions& options) {
  return {BrokerOptionTable().Bind(options), net::TlsServerOptionTable().Bind(options.tls),
          net::AccessOptionTable().Bind(options.access), net::MetricsOptionTable().Bind(options.metrics),
          LimitOptionTable(LimitScope::kBroker).Bind(options.limits)};
}

}  // namespace orbitmq::broker
