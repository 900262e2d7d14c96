// SPDX-License-Identifier: Apache-2.0
#include "broker/config/broker_options.h"

#include "broker/config/ignored_keys.h"
#include "broker/config/option_rows.h"
#include "common/message/limits.h"

namespace orbitmq::broker {
namespace {

constexpr std::string_view kConsumeModes[] = {"PULL", "POP"};
constexpr std::string_view kFlushTypes[] = {"ASYNC_FLUSH", "SYNC_FLUSH"};

using B = BrokerOptions;

void AddConnections(BrokerRows& rows) {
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

void AddAssignment(BrokerRows& rows) {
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

void AddStandby(BrokerRows& rows) {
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

void AddTopics(BrokerRows& rows) {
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

void AddTransactions(BrokerRows& rows) {
  rows.insert(rows.end(),
              {BoolOption<&B::reject_transaction_message>("rejectTransactionMessage", Reload::kYes,
                                                          "Whether to reject transactional messages."),
               MillisOption<&B::transaction_timeout>("transactionTimeOut", {1, 86'400'000}, Reload::kYes,
                                                     "Time from a half message to the first transaction "
                                                     "check if it is still unresolved, in milliseconds."),
               MillisOption<&B::transaction_check_interval>(
                   "transactionCheckInterval", {1, 86'400'000}, Reload::kYes,
                   "Interval between checks of the same transaction, in milliseconds. Without "
                   "transactionCheckMax, it doubles with each check after the 15th, up to 10 minutes."),
               IntOption<&B::transaction_check_max>(
                   "transactionCheckMax", {0, 1'000'000}, Reload::kYes,
                   "Maximum number of checks per transaction, or 0 for no limit. After that the broker "
                   "discards the transaction and moves its message to TRANS_CHECK_MAX_TIME_TOPIC.")});
}

void AddClients(BrokerRows& rows) {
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

void AddTimers(BrokerRows& rows) {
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

void AddStore(BrokerRows& rows) {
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
                                            "before it fails with an unknown outcome, in milliseconds."),
       BoolOption<&B::send_without_wait_enable>(
           "sendWithoutWaitEnable", Reload::kYes,
           "Whether a message with WAIT=false is acknowledged before it is flushed and replicated, as in "
           "Apache. Some client libraries set that property on every message."),
       MillisOption<&B::flush_interval_commit_log>(
           "flushIntervalCommitLog", {1, 600'000}, Reload::kNo,
           "With ASYNC_FLUSH, the interval between commit log flushes, in milliseconds.")});
}

void AddDelivery(BrokerRows& rows) {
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
        BrokerRows rows;
        AddNetworkOptions(rows);
        AddConnections(rows);
        AddReplicationOptions(rows);
        AddInSyncOptions(rows);
        AddStandby(rows);
        AddControllerOptions(rows);
        AddAssignment(rows);
        AddTopics(rows);
        AddTransactions(rows);
        AddClients(rows);
        AddTimers(rows);
        AddStore(rows);
        AddRetentionOptions(rows);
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
