// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/broker_metrics.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "broker/admin/archive_operations.h"
#include "broker/clients/filter_hold.h"
#include "common/base/strings.h"
#include "common/env/file_system.h"
#include "common/message/names.h"
#include "remoting/access/secrets_report.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/format_levels.h"
#include "store/api/self_repair.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

using Type = Exposition::Type;

std::string Lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

std::string BoolLabel(bool value) { return value ? "true" : "false"; }

MetricLabels LabelsOf(const KeyParts& key_parts) {
  return {{"topic", std::string(key_parts.topic)},
          {"consumer_group", std::string(key_parts.group)},
          {"is_system", BoolLabel(IsSystemTopic(key_parts.topic) || IsSystemGroup(key_parts.group))}};
}

int64_t ReplicasRequiredForSends(const store::AckPolicy& policy) {
  if (policy.controller_mode) return policy.in_sync_min;
  if (policy.in_sync == 1) return 1;
  return policy.adaptive ? policy.in_sync_min : std::max(policy.in_sync, policy.in_sync_min);
}

}  // namespace

MetricLabels BrokerMetrics::Labels(MetricLabels more) const {
  MetricLabels labels{
      {"cluster", deps_.identity.cluster}, {"node_type", "broker"}, {"node_id", deps_.identity.name}};
  for (auto& label : more) labels.push_back(std::move(label));
  return labels;
}

std::string BrokerMetrics::Scrape() {
  Exposition scrape(static_cast<size_t>(deps_.options.Get()->metrics.series_max), Labels({}));
  AddTables(scrape);
  AddTraffic(scrape);
  AddStore(scrape);
  AddCommitLog(scrape);
  AddArchive(scrape);
  AddBackup(scrape);
  AddReplication(scrape);
  AddConnections(scrape);
  AddLag(scrape);
  AddDeadLetters(scrape);
  deps_.options.Get()->access.certificates->AddMetrics(scrape, Labels({}));
  deps_.services.AddMetrics(scrape, Labels({}));
  deps_.limits.AddMetrics(scrape, Labels({}));
  deps_.quotas.AddMetrics(scrape, Labels({}));
  net::AddReleaseMetrics(deps_.format_level.release(), scrape, Labels({}));
  net::AddActiveLevelMetric(deps_.format_level, scrape, Labels({}));
  net::AddTableCopyMetrics(deps_.cluster_tables.Describe(), scrape, Labels({}));
  scrape.Family(
      "rocketmq_metrics_omitted_series", Type::kGauge,
      "Number of series that were aggregated into overflow series because of metricsOtelCardinalityLimit.");
  scrape.Sample(Labels({}), static_cast<int64_t>(scrape.omitted()));
  return scrape.Take();
}

void BrokerMetrics::AddTables(Exposition& scrape) const {
  scrape.Family("rocketmq_broker_permission", Type::kGauge,
                "Permission mask of the broker (brokerPermission): 2 = write, 4 = read.");
  scrape.Sample(Labels({}), int64_t{deps_.options.Get()->broker_permission});
  scrape.Family("rocketmq_topic_number", Type::kGauge, "Number of topics, including system topics.");
  scrape.Sample(Labels({}), static_cast<int64_t>(deps_.topics.size()));
  scrape.Family("rocketmq_consumer_group_number", Type::kGauge,
                "Number of consumer groups, including system groups.");
  scrape.Sample(Labels({}), static_cast<int64_t>(deps_.groups.size()));
}

void BrokerMetrics::AddTraffic(Exposition& scrape) const {
  using PerType = TopicIngress::PerType;
  const auto ingress_by_topic = deps_.stats.IngressByTopic();
  const auto add_incoming = [&](const char* name, Type type, const char* help, const auto& sample) {
    scrape.Family(name, type, help);
    for (const auto& [topic, ingress] : ingress_by_topic) {
      for (size_t i = 0; i < kMessageTypes; ++i) {
        const PerType& per_type = ingress->types[i];
        if (per_type.messages.value() == 0) continue;
        sample(Labels({{"topic", topic},
                       {"message_type", std::string(NameOf(static_cast<MessageType>(i)))},
                       {"is_system", BoolLabel(IsSystemTopic(topic))}}),
               per_type);
      }
    }
  };
  add_incoming("rocketmq_messages_in_total", Type::kCounter, "Total number of messages stored.",
               [&](const MetricLabels& labels, const PerType& per_type) {
                 scrape.Sample(labels, static_cast<int64_t>(per_type.messages.value()));
               });
  add_incoming("rocketmq_throughput_in_total", Type::kCounter, "Total size of the messages stored, in bytes.",
               [&](const MetricLabels& labels, const PerType& per_type) {
                 scrape.Sample(labels, static_cast<int64_t>(per_type.bytes.value()));
               });
  add_incoming(
      "rocketmq_message_size", Type::kHistogram, "Stored size of a message, in bytes.",
      [&](const MetricLabels& labels, const PerType& per_type) { scrape.Sample(labels, per_type.sizes); });
  scrape.Family("rocketmq_messages_deduplicated_total", Type::kCounter,
                "Total number of messages that were not stored again because of the topic's dedup.window.");
  for (const auto& [topic, sum] : deps_.stats.TotalsByKey("TOPIC_DEDUP_NUMS"))
    scrape.Sample(Labels({{"topic", topic}}), sum);
  AddDeliveries(scrape);
  scrape.Family("rocketmq_broker_tps", Type::kGauge,
                "Messages stored per second, averaged over the last 10 seconds.");
  scrape.Sample(Labels({}), deps_.stats.PerSecond(BrokerStats::Rate::kPut));
  scrape.Family("rocketmq_broker_qps", Type::kGauge,
                "Messages delivered per second, averaged over the last 10 seconds.");
  scrape.Sample(Labels({}), deps_.stats.PerSecond(BrokerStats::Rate::kTransferred));
  scrape.Family("rocketmq_broker_put_failed_total", Type::kCounter,
                "Total number of sends that failed to be stored.");
  scrape.Sample(Labels({}), deps_.stats.totals().put_failed);
  scrape.Family("rocketmq_broker_put_latency_microseconds", Type::kSummary,
                "Time from receiving a send request to responding, in microseconds.");
  scrape.Sample(Labels({}), deps_.stats.put_us());
  scrape.Family(
      "rocketmq_broker_recent_put_latency_milliseconds", Type::kGauge,
      "Percentiles of the send latency over the last 30 to 60 seconds, in milliseconds; 0 without sends.");
  for (const auto& [percentile, quantile] : {std::pair("50", 0.5), {"99", 0.99}, {"99.9", 0.999}})
    scrape.Sample(Labels({{"percentile", percentile}}), deps_.stats.RecentPutMillis(quantile));
  scrape.Family(
      "rocketmq_broker_send_failures_total", Type::kCounter,
      "Total number of sends, over any protocol, that were rejected or not confirmed because of a fault "
      "in the cluster. Invalid, denied and throttled sends are not counted.");
  scrape.Sample(Labels({}), static_cast<int64_t>(deps_.stats.send_failure_count()));
}

// As in Apache, only the series of popped messages have the label is_retry (interop suite "metrics").
void BrokerMetrics::AddDeliveries(Exposition& scrape) const {
  const auto egress_by_key = deps_.stats.EgressByKey();
  const auto add_outgoing = [&](const char* name, const char* help, Counter GroupEgress::PerKind::*counter) {
    scrape.Family(name, Type::kCounter, help);
    for (const auto& [key, egress] : egress_by_key) {
      for (const DeliveryKind kind : {DeliveryKind::kPull, DeliveryKind::kPop, DeliveryKind::kPopRetry}) {
        const uint64_t value = (egress->kinds[static_cast<size_t>(kind)].*counter).value();
        if (value == 0) continue;
        MetricLabels labels = LabelsOf(SplitKey(key));
        if (kind != DeliveryKind::kPull)
          labels.emplace_back("is_retry", BoolLabel(kind == DeliveryKind::kPopRetry));
        scrape.Sample(Labels(std::move(labels)), static_cast<int64_t>(value));
      }
    }
  };
  add_outgoing("rocketmq_messages_out_total", "Total number of messages delivered to consumers.",
               &GroupEgress::PerKind::messages);
  add_outgoing("rocketmq_throughput_out_total",
               "Total size of the messages delivered to consumers, in bytes.", &GroupEgress::PerKind::bytes);
  scrape.Family("rocketmq_send_to_dlq_messages_total", Type::kCounter,
                "Total number of messages moved to a dead-letter queue, by original topic and group.");
  for (const auto& [key, sum] : deps_.stats.TotalsByKey("DLQ_PUT_NUMS"))
    scrape.Sample(Labels(LabelsOf(SplitKey(key))), sum);
}

// A scrape reads only so much of the log. A group whose history is incomplete has no sample yet.
void BrokerMetrics::AddDeadLetters(Exposition& scrape) {
  scrape.Family("rocketmq_dlq_pending_messages", Type::kGauge,
                "Number of dead letters that have been neither resent nor discarded, by group.");
  std::vector<std::string> groups;
  for (const TopicRef& topic : deps_.topics.List()) {
    if (IsDlqTopic(topic->config.topic_name))
      groups.emplace_back(GroupOfRetryOrDlqTopic(topic->config.topic_name));
  }
  const std::vector<std::string> retry_topics = RetryTopicsIn(deps_.topics);
  resend_history_.BeginRequest();
  // The groups take turns at being first, so that one with many retries cannot use up every scrape.
  const size_t first = scrape_count_++;
  for (size_t i = 0; i < groups.size(); ++i) {
    const std::string& group = groups[(first + i) % groups.size()];
    if (const auto pending = resend_history_.CountPending(group, retry_topics, {}); pending.ok())
      scrape.Sample(Labels({{"consumer_group", group}}), pending->count);
  }
}

void BrokerMetrics::AddStore(Exposition& scrape) const {
  const store::Watermarks watermarks = deps_.store.watermarks();
  const MetricLabels storage = Labels({{"storage_type", "local"}, {"storage_medium", "disk"}});
  const auto gauge = [&](const char* name, const char* help, int64_t value) {
    scrape.Family(name, Type::kGauge, help);
    scrape.Sample(storage, value);
  };
  gauge("rocketmq_storage_size_bytes", "Size of the retained commit log, in bytes.",
        watermarks.appended.value - watermarks.min.value);
  gauge("rocketmq_storage_flush_behind_bytes", "Commit log bytes appended but not yet flushed to disk.",
        watermarks.appended.value - watermarks.flushed.value);
  gauge("rocketmq_storage_dispatch_behind_bytes",
        "Commit log bytes that are visible but not yet dispatched to consume queues.",
        watermarks.visible.value - watermarks.dispatched.value);
  const auto earliest = deps_.store.EarliestStoreTime();
  gauge("rocketmq_storage_message_reserve_time_milliseconds",
        "Age of the oldest retained message, in milliseconds.",
        earliest ? std::max<int64_t>(deps_.env.clock().WallMillis() - ToEpochMillis(*earliest), 0) : 0);
  const store::TopicRetention& retention = deps_.store.topic_retention();
  scrape.Family(
      "rocketmq_topic_retention_held_bytes", Type::kGauge,
      "Size of the segments older than fileReservedTime that the topic's reserve.time keeps, in bytes.");
  for (const store::TopicRetentionStatus& status : retention.Report().topics)
    scrape.Sample(Labels({{"topic", status.topic}}), status.held_bytes);
  scrape.Family("rocketmq_topic_retention_overrides_total", Type::kCounter,
                "Total number of segments that a disk or size limit deleted despite a topic's reserve.time.");
  scrape.Sample(Labels({}), retention.override_count());
  scrape.Family("rocketmq_unread_held_bytes", Type::kGauge,
                "Size of the log that is kept for a group's unread messages or dead letters, once they are "
                "older than 48 hours, in bytes. Only while fileReservedTime is not set.");
  const auto hold = deps_.store.unread_hold();
  const LogOffset log_end = deps_.store.watermarks().appended;
  for (const store::UnreadHold::Holder& holder : hold->holders) {
    scrape.Sample(Labels(LabelsOf(SplitKey(StrCat(holder.topic, '@', holder.group)))),
                  std::max<int64_t>(0, log_end - holder.begin));
  }
}

// Metrics that Apache's exporter does not have.
void BrokerMetrics::AddCommitLog(Exposition& scrape) {
  const store::Watermarks watermarks = deps_.store.watermarks();
  scrape.Family("rocketmq_store_watermark_offset", Type::kGauge,
                "Log offset of each commit log watermark, in bytes.");
  for (const auto& [name, at] : {std::pair<const char*, int64_t>("min", watermarks.min.value),
                                 {"dispatched", watermarks.dispatched.value},
                                 {"visible", watermarks.visible.value},
                                 {"flushed", watermarks.flushed.value},
                                 {"appended", watermarks.appended.value}}) {
    scrape.Sample(Labels({{"watermark", name}}), at);
  }
  const auto add_metric = [&](const char* name, Type type, const char* help, auto value) {
    scrape.Family(name, type, help);
    scrape.Sample(Labels({}), value);
  };
  const Status writable = deps_.store.writable();
  add_metric("rocketmq_store_writable", Type::kGauge,
             "1 if the store accepts messages; 0 if the disk is full or the store has failed.",
             int64_t{writable.ok()});
  add_metric("rocketmq_store_readable", Type::kGauge,
             "0 if a reader has found a message that is corrupt or that the disk cannot read; otherwise 1.",
             int64_t{deps_.store.readable().ok()});
  add_metric("rocketmq_store_failed", Type::kGauge,
             "1 if a flush has failed and the broker must be restarted; otherwise 0.",
             int64_t{!writable.ok() && writable.fatal()});
  scrape.Family("rocketmq_store_repairs_total", Type::kCounter,
                "Total number of automatic repairs of this replica, by kind. It survives a restart.");
  const store::RepairSummaries repairs = deps_.store.self_repair().summaries();
  for (size_t i = 0; i < repairs.size(); ++i)
    scrape.Sample(Labels({{"kind", std::string(store::kRepairKindNames[i])}}), repairs[i].count);
  const store::MessageStore::Stats stats = deps_.store.stats();
  add_metric("rocketmq_store_append_queue_bytes", Type::kGauge,
             "Bytes queued for appending to the commit log.", stats.append_queue_bytes);
  add_metric("rocketmq_store_append_rejected_total", Type::kCounter,
             "Total number of messages rejected because the commit log writer could not keep up.",
             stats.append_rejected);
  add_metric("rocketmq_store_segment_waits_total", Type::kCounter,
             "Total number of times the commit log writer waited for a new segment.", stats.segment_waits);
  add_metric("rocketmq_store_flushes_total", Type::kCounter, "Total number of commit log flushes.",
             stats.flush_count);
  add_metric("rocketmq_store_segments", Type::kGauge, "Number of commit log segments.", stats.segment_count);
  add_metric("rocketmq_store_disk_used_ratio", Type::kGauge,
             "Used fraction (0 to 1) of the disk that holds the commit log.", stats.disk_used_ratio);
  add_metric("rocketmq_store_root_disk_used_ratio", Type::kGauge,
             "Used fraction (0 to 1) of the disk that holds the consume queues, key index and metadata.",
             stats.root_disk_used_ratio);
  add_metric("rocketmq_store_append_max_microseconds", Type::kGauge,
             "Duration of the slowest commit log write, in microseconds.", stats.append_us_max);
  scrape.Family("rocketmq_store_stage_microseconds", Type::kSummary,
                "Time spent in each stage of storing messages, in microseconds: writing a batch, flushing it "
                "(SYNC_FLUSH), waiting for a new segment (disk), and waiting for the consume queues and key "
                "index to catch up (dispatch).");
  for (const store::AppendStage stage : store::kAppendStages) {
    if (stage == store::AppendStage::kQueue) continue;
    scrape.Sample(Labels({{"stage", std::string(NameOf(stage))}}), deps_.store.StageTimes(stage));
  }
  add_metric("rocketmq_broker_parked_pulls", Type::kGauge,
             "Number of long-polling requests waiting for messages.",
             static_cast<int64_t>(deps_.parked_requests.size()));
  add_metric("rocketmq_broker_connections", Type::kGauge,
             "Number of client connections, excluding connections to NameServers.",
             static_cast<int64_t>(deps_.connections()));
}

void BrokerMetrics::AddArchive(Exposition& scrape) const {
  const store::ArchiveReport report = deps_.store.archive().Report();
  if (!report.configured && !report.exists) return;
  const auto add_metric = [&](const char* name, Type type, const char* help, int64_t value) {
    scrape.Family(name, type, help);
    scrape.Sample(Labels({}), value);
  };
  add_metric("rocketmq_archive_active", Type::kGauge,
             "1 if tiered storage is on; 0 if the archive is paused or not yet created, or this broker lacks "
             "tieredStoreUrl. Brokers without tiered storage export no archive metrics.",
             report.configured && report.exists && !report.paused);
  add_metric("rocketmq_archive_lag_bytes", Type::kGauge,
             "Size of the full segments that await their upload, in bytes.", report.lag_bytes);
  add_metric("rocketmq_archive_lag_milliseconds", Type::kGauge,
             "Time for which the oldest full segment has awaited its upload, in milliseconds.",
             report.lag.count());
  add_metric("rocketmq_archive_gap_bytes", Type::kGauge,
             "Size of all segments that were deleted before their upload, in bytes.", report.gap_bytes);
  add_metric("rocketmq_archive_uploaded_bytes_total", Type::kCounter,
             "Total number of bytes uploaded to the bucket.", report.uploaded_bytes);
  add_metric("rocketmq_archive_downloaded_bytes_total", Type::kCounter,
             "Total number of bytes downloaded from the bucket.", report.downloaded_bytes);
  add_metric("rocketmq_archive_cache_bytes", Type::kGauge, "Memory that holds downloaded messages, in bytes.",
             report.cache_bytes);
  scrape.Family("rocketmq_archive_errors_total", Type::kCounter,
                "Total number of failures, by operation: access, catalog, upload, cleanup, read or restore.",
                Exposition::Cardinality::kFixed);
  for (const auto& [operation, errors] : kArchiveOperations)
    scrape.Sample(Labels({{"operation", operation}}), (report.*errors).count);
  scrape.Family("rocketmq_archive_topic_bytes", Type::kGauge,
                "Compressed size of the topic's messages in the bucket, in bytes.");
  for (const store::ArchivedTopic& topic : report.topics)
    scrape.Sample(Labels({{"topic", topic.topic}}), topic.bytes);
}

void BrokerMetrics::AddBackup(Exposition& scrape) const {
  const std::string path =
      store::PathOf(deps_.options.Get()->store_path_root_dir, store::StoreFile::kLastBackup);
  const auto text = ReadWholeFile(deps_.env.files(), path, 64);
  const auto started_ms = ParseInt<int64_t>(text.ok() ? Trim(*text) : "");
  if (!started_ms) return;
  scrape.Family("rocketmq_backup_timestamp_seconds", Type::kGauge,
                "Time at which the last successful backup of this replica began, in seconds since the epoch. "
                "Absent until the first one.");
  scrape.Sample(Labels({}), *started_ms / 1000);
}

// Replication metrics, which Apache's exporter does not have. A slave's series disappear when it disconnects.
void BrokerMetrics::AddReplication(Exposition& scrape) const {
  const HaStatus status = deps_.ha.status();
  if (!status.master) {
    scrape.Family("rocketmq_ha_slave_state", Type::kGauge,
                  "1 for this slave's current replication state; 0 for the other states.");
    for (const HaSlaveState state :
         {HaSlaveState::kWaitingForAddress, HaSlaveState::kConnecting, HaSlaveState::kComparing,
          HaSlaveState::kResyncing, HaSlaveState::kFollowing, HaSlaveState::kDiverged}) {
      scrape.Sample(Labels({{"state", std::string(NameOf(state))}, {"master", status.slave.master}}),
                    int64_t{state == status.slave.state});
    }
    scrape.Family("rocketmq_ha_slave_reported_offset", Type::kGauge,
                  "Log offset that this slave last reported to its master, in bytes.");
    scrape.Sample(Labels({}), status.slave.reported.value);
    scrape.Family("rocketmq_ha_slave_resyncs_total", Type::kCounter,
                  "Total number of times this slave truncated or discarded its log to resync.");
    scrape.Sample(Labels({}), status.slave.resync_count);
    return;
  }
  scrape.Family("rocketmq_ha_in_sync_replicas", Type::kGauge,
                "Number of in-sync replicas, including the master.");
  scrape.Sample(Labels({}), int64_t{status.in_sync_count});
  scrape.Family("rocketmq_ha_required_replicas", Type::kGauge,
                "Number of in-sync replicas, including the master, that a send needs in order to succeed.");
  scrape.Sample(Labels({}), ReplicasRequiredForSends(ToAckPolicy(*deps_.options.Get())));
  scrape.Family("rocketmq_ha_replicated_offset", Type::kGauge,
                "Log offset up to which the required number of slaves have the log, in bytes.");
  scrape.Sample(Labels({}), status.replicated.value);
  const auto per_replica = [&](const char* name, const char* help, auto value) {
    scrape.Family(name, Type::kGauge, help);
    // The port changes with each connection, so slaves that share a host are numbered instead.
    std::map<std::string, int> count_by_host;
    for (const HaReplica& replica : status.replicas) {
      std::string host = replica.address.substr(0, replica.address.rfind(':'));
      if (const int count = ++count_by_host[host]; count > 1) StrAppend(host, "#", count);
      scrape.Sample(Labels({{"replica", host}}), int64_t{value(replica)});
    }
  };
  per_replica("rocketmq_ha_replica_acked_offset", "Log offset that the slave has acknowledged, in bytes.",
              [](const HaReplica& replica) { return replica.acked.value; });
  per_replica("rocketmq_ha_replica_lag_bytes",
              "Bytes between the slave's acknowledged offset and the end of the master's log.",
              [](const HaReplica& replica) { return replica.lag_bytes; });
  per_replica("rocketmq_ha_replica_lag_milliseconds",
              "Replication lag of the slave, in milliseconds; 0 if it has the master's entire log.",
              [](const HaReplica& replica) { return replica.lag_ms; });
  per_replica("rocketmq_ha_replica_in_sync",
              "1 if the slave counts as an in-sync replica for SYNC_MASTER, even if it lags; otherwise 0.",
              [](const HaReplica& replica) { return replica.in_sync; });
  per_replica("rocketmq_ha_replica_ack_required",
              "1 if allAckInSyncStateSet makes the master wait for this slave; otherwise 0.",
              [](const HaReplica& replica) { return replica.ack_required; });
}

void BrokerMetrics::AddConnections(Exposition& scrape) const {
  std::map<std::tuple<std::string, int32_t>, int64_t> producers;
  for (const auto& [group, members] : deps_.clients.AllProducers()) {
    for (const ClientEntry& client : OnePerClient(members)) {
      ++producers[{Lower(proto::EnumName(client.language)), client.version}];
    }
  }
  scrape.Family("rocketmq_producer_connections", Type::kGauge,
                "Number of connected producers, counted once per producer group.");
  for (const auto& [client_kind, count] : producers) {
    scrape.Sample(Labels({{"language", std::get<0>(client_kind)},
                          {"version", Lower(proto::VersionName(std::get<1>(client_kind)))},
                          {"protocol_type", "remoting"}}),
                  count);
  }
  scrape.Family("rocketmq_consumer_conflicting_filters", Type::kGauge,
                "Number of different filters that the group's members have for the topic, while that makes "
                "the broker hold messages back.");
  for (const auto& [group, topics] : HeldGroups(deps_.clients, deps_.groups)) {
    for (const auto& [topic, filters] : topics) {
      // A heartbeat can name any topic.
      if (deps_.topics.Find(topic) != nullptr)
        scrape.Sample(Labels(LabelsOf({topic, group})), std::ssize(*filters));
    }
  }
  scrape.Family("rocketmq_consumer_connections", Type::kGauge, "Number of connected consumer group members.");
  for (const auto& [group, details] : deps_.clients.AllConsumers()) {
    std::map<std::tuple<std::string, int32_t>, int64_t> members;
    for (const ClientEntry& client : OnePerClient(details.members)) {
      ++members[{Lower(proto::EnumName(client.language)), client.version}];
    }
    const bool pulls = details.consume_type == proto::ConsumeType::kConsumeActively;
    for (const auto& [client_kind, count] : members) {
      scrape.Sample(Labels({{"consumer_group", group},
                            {"language", std::get<0>(client_kind)},
                            {"version", Lower(proto::VersionName(std::get<1>(client_kind)))},
                            {"consume_mode", pulls ? "pull" : "push"},
                            {"protocol_type", "remoting"},
                            {"is_system", BoolLabel(IsSystemGroup(group))}}),
                    count);
    }
  }
}

void BrokerMetrics::AddLag(Exposition& scrape) {
  const auto lite = deps_.lite_lag.snapshot();
  if (!lite->parents.empty()) {
    scrape.Family("rocketmq_lite_topic_number", Type::kGauge,
                  "Number of lite topics that have messages, by parent topic.");
    for (const auto& [name, parent] : lite->parents)
      scrape.Sample(Labels({{"topic", name}}), parent.lite_topics);
  }
  std::vector<ConsumerLag::Row> lite_rows;
  for (const auto& [group, sums] : lite->groups) lite_rows.push_back({sums.parent, group, sums.lag});
  const ConsumerLag::Report report = lag_.Compute(scrape.series_max(), lite_rows);
  const auto family = [&](const char* name, const char* help, int64_t Lag::*value) {
    scrape.Family(name, Type::kGauge, help, Exposition::Cardinality::kFixed);
    for (const ConsumerLag::Row& row : report.rows) {
      MetricLabels labels = LabelsOf({row.topic, row.group});
      labels.emplace_back("is_retry", BoolLabel(IsRetryTopic(row.topic)));
      scrape.Sample(Labels(std::move(labels)), row.lag.*value);
    }
    if (report.overflow_count > 0) scrape.Sample(scrape.OverflowLabels(), report.overflow.*value);
    scrape.AddOmitted(report.overflow_count);
  };
  family("rocketmq_consumer_lag_messages", "Number of messages that are ready or in flight for the group.",
         &Lag::messages);
  family("rocketmq_consumer_lag_latency_milliseconds",
         "Age of the oldest message that is ready or in flight for the group, in milliseconds.",
         &Lag::oldest_age_ms);
  family("rocketmq_consumer_queueing_latency_milliseconds",
         "Age of the oldest message that the group has not pulled or popped, in milliseconds.",
         &Lag::oldest_ready_age_ms);
  family("rocketmq_consumer_ready_messages", "Number of messages that the group has not pulled or popped.",
         &Lag::ready);
  family("rocketmq_consumer_inflight_messages",
         "Number of messages that the group has pulled but not committed, or popped but not acknowledged.",
         &Lag::in_flight);
  scrape.Family("rocketmq_consumer_deleted_unread_messages_total", Type::kCounter,
                "Total number of messages that were deleted before the group had committed them.");
  for (const auto& [key, count] : deps_.deleted_unread.Totals())
    scrape.Sample(Labels(LabelsOf(SplitKey(key))), count);
  scrape.Family("rocketmq_metrics_estimated_lag_latencies", Type::kGauge,
                "Number of message ages that this scrape replaced with an upper bound, to limit disk reads.");
  scrape.Sample(Labels({}), report.estimated_ages);
}

}  // namespace orbitmq::broker
