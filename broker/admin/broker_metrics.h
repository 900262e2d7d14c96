// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "broker/admin/consumer_lag.h"
#include "broker/admin/resend_history.h"
#include "broker/clients/client_table.h"
#include "broker/clients/parked_requests.h"
#include "broker/config/broker_identity.h"
#include "broker/failover/cluster_tables.h"
#include "broker/lite/lite_lag.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/quota/quota_ledger.h"
#include "broker/replication/ha_service.h"
#include "broker/service/master_services.h"
#include "broker/stats/broker_stats.h"
#include "broker/stats/deleted_unread_counter.h"
#include "common/env/env.h"
#include "common/metrics/exposition.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Renders the response to a /metrics scrape. Metrics that Apache 5.x also exports use Apache's names and
// labels. Each scrape is built from the current topic, group and offset tables, so the series of a deleted
// topic or group disappear with it. Beyond `series_max` series of a metric (metricsOtelCardinalityLimit), the
// smallest are aggregated into one.
//
// Threads: call Scrape on an executor that may block, one call at a time. It reads the log, possibly from
// disk, to find the age of each group's oldest message.
class BrokerMetrics final {
 public:
  struct Dependencies {
    Env& env;
    const BrokerIdentity& identity;
    const SnapshotCell<BrokerOptions>& options;
    const TopicTable& topics;
    const GroupTable& groups;
    const ClientTable& clients;
    const ConsumerOffsets& offsets;
    const ParkedRequests& parked_requests;
    const BrokerStats& stats;
    store::MessageStore& store;
    const DeletedUnreadCounter& deleted_unread;
    const LiteLag& lite_lag;
    const MasterServices& services;
    const HaService& ha;
    const LimitRegistry& limits;
    const QuotaLedger& quotas;
    const ClusterTables& cluster_tables;
    const FormatLevel& format_level;
    UniqueFunction<size_t()> connections;
  };
  explicit BrokerMetrics(Dependencies deps) : deps_(std::move(deps)) {}
  std::string Scrape();

 private:
  MetricLabels Labels(MetricLabels more) const;
  void AddTables(Exposition& scrape) const;
  void AddTraffic(Exposition& scrape) const;
  void AddDeliveries(Exposition& scrape) const;
  void AddStore(Exposition& scrape) const;
  void AddCommitLog(Exposition& scrape);
  void AddArchive(Exposition& scrape) const;
  void AddBackup(Exposition& scrape) const;
  void AddReplication(Exposition& scrape) const;
  void AddConnections(Exposition& scrape) const;
  void AddLag(Exposition& scrape);
  void AddDeadLetters(Exposition& scrape);

  Dependencies deps_;
  ConsumerLag lag_{{deps_.env.clock(), deps_.offsets, deps_.clients, deps_.store}};
  ResendHistory resend_history_{deps_.store};
  size_t scrape_count_ = 0;
};

}  // namespace orbitmq::broker
