// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/clients/client_table.h"
#include "broker/clients/parked_requests.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/lite/lite_lag.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/stats/broker_stats.h"
#include "broker/stats/deleted_unread_counter.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Handles admin requests about consumer offsets and progress (43, 60, 61, 208, 222, 303, 308, 314, 317).
// Threads: the admin executor (it reads queues).
class OffsetAdmin final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    const TopicTable& topics;
    const GroupTable& groups;
    const ClientTable& clients;
    ConsumerOffsets& offsets;
    store::MessageStore& store;
    BrokerStats& stats;
    const DeletedUnreadCounter& deleted_unread;
    LiteLag& lite_lag;
    ParkedRequests& parked_requests;
    Executor& admin_executor;
    std::function<std::optional<std::string>(const std::string& group)> find_denied_consumer;
  };
  explicit OffsetAdmin(Dependencies deps) : deps_(std::move(deps)) {}

  void AllConsumerOffsets(net::ServerRequest request);
  void ConsumeStats(net::ServerRequest request);
  void AllConsumeStats(net::ServerRequest request);
  void ConsumeTimeSpan(net::ServerRequest request);
  void CorrectionOffsets(net::ServerRequest request);
  void CloneGroup(net::ServerRequest request);
  void Reset(net::ServerRequest request);

 private:
  MessageQueue QueueOf(const std::string& topic, QueueId id) const {
    return {topic, deps_.identity.name, id};
  }
  // Calls `serve` once the lag of `group` is known, which takes time for a lite group.
  void WhenLagIsKnown(const std::string& group, Task serve);
  std::optional<LiteGroupLag> LiteLagOf(const std::string& group, const std::string& topic) const;
  std::set<std::string> TopicsOf(const std::string& group) const;
  proto::ConsumerOffsetSerializeWrapper OffsetsByParent() const;
  proto::ConsumeStats StatsOf(const proto::GetConsumeStatsRequestHeader& header) const;
  proto::ConsumeStatsList StatsOfAll(const proto::GetConsumeStatsInBrokerHeader& header) const;
  proto::QueryConsumeTimeSpanBody TimeSpansOf(const std::string& group,
                                              const proto::TopicConfig& topic) const;
  int64_t StoreTime(const QueueKey& queue, int64_t offset) const;
  proto::ConsumeStats StatsOf(const std::string& group, const proto::TopicConfig& topic) const;
  Result<proto::ResetOffsetBody> ResetTargets(const proto::ResetOffsetRequestHeader& header,
                                              const proto::TopicConfig& topic) const;
  struct PendingReset;
  void SeekTargets(const std::shared_ptr<PendingReset>& reset);
  void ApplyReset(net::ServerRequest request, const proto::ResetOffsetRequestHeader& header,
                  proto::ResetOffsetBody targets);
  void ResetOnConsumers(net::ServerRequest request, const proto::ResetOffsetRequestHeader& header,
                        proto::ResetOffsetBody body);

  Dependencies deps_;
  // By group and topic. A newer reset cancels one that is still searching the archive.
  std::map<std::pair<std::string, std::string>, const PendingReset*> pending_resets_;
};

// Instructs `members` to resume at the given offsets (request 220), regardless of their current positions.
void SendResetToConsumers(const std::vector<ClientEntry>& members,
                          const proto::ResetOffsetRequestHeader& header, const proto::ResetOffsetBody& body);

}  // namespace orbitmq::broker
