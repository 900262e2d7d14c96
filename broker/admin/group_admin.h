// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>

#include "broker/admin/topic_admin.h"
#include "broker/clients/client_table.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/stats/broker_stats.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Handles admin requests about groups and connected clients (200, 201, 203, 204, 207, 225, 328, 343, 345,
// 352, 353, 401, 402). Threads: the admin executor. A change is acknowledged once it is on disk.
class GroupAdmin final {
 public:
  struct Dependencies {
    Env& env;
    TopicTable& topics;
    GroupTable& groups;
    ConsumerOffsets& offsets;
    const ClientTable& clients;
    BrokerStats& stats;
    TopicAdmin& topic_admin;
    const FormatLevel& format_level;
    const store::MessageStore& store;
  };
  explicit GroupAdmin(Dependencies deps) : deps_(deps) {}

  void Update(net::ServerRequest request);
  void UpdateList(net::ServerRequest request);
  void Delete(net::ServerRequest request);
  void GetAll(net::ServerRequest request);
  void Get(net::ServerRequest request);
  void UpdateAndGetForbidden(net::ServerRequest request);
  void ConsumerConnections(net::ServerRequest request);
  void ProducerConnections(net::ServerRequest request);
  void AllProducers(net::ServerRequest request);
  void TopicsOfGroup(net::ServerRequest request);
  void SubscriptionOfGroup(net::ServerRequest request);
  void SetRequestMode(net::ServerRequest request);
  void AllRequestModes(net::ServerRequest request);

 private:
  // Updates the group, and its retry topic if the number of retry queues has changed.
  Status UpdateGroup(proto::SubscriptionGroupConfig config, Holder creator);
  // `config` is an operator's request, and `before` is null if it creates the group.
  std::optional<proto::GroupStart> StartOf(const proto::SubscriptionGroupConfig& config,
                                           const GroupRef& before) const;
  void ReplyWhenDurable(net::ServerRequest request);

  Dependencies deps_;
};

}  // namespace orbitmq::broker
