// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/producer/queue_selector.h"
#include "client/producer/send_batch.h"
#include "client/runtime/client_instance.h"
#include "common/env/lifetime.h"

namespace orbitmq::client {

// What a producer knows about its brokers, for all topics. It makes single attempts, and never retries.
//
// Threads: owned by the client's loop.
class BrokerLinks final {
 public:
  // `on_recovery` is called when a broker's outage ends. The referenced objects must outlive this one.
  BrokerLinks(ClientInstance& instance, const SendContext& context, std::function<void()> on_recovery);

  // The batch's queue must have a master. `done` is called in a later task, unless this object is gone. A
  // one-way send succeeds when it has left this process.
  void Send(const std::shared_ptr<SendBatch>& batch, Completion<net::SendReply> done);
  bool TakesMixedBatches(const std::string& broker) const;
  const BrokerHealth& health() const { return health_; }
  // Call after every route change. Returns whether a broker's addresses have changed.
  bool OnRouteChanged();

  const RouteCache& routes() const { return instance_.routes(); }
  // With `stale`, all NameServers are asked.
  void LookUp(const std::string& topic, bool stale, Completion<RoutePtr> done);
  // Whether another topic may poll its route at short intervals now.
  bool AllowsQuickPoll(MonoTime now);
  Status LookupTimeoutError() const;
  // The topics whose routes the client must keep.
  const std::set<std::string>& topics() const { return topics_; }
  void AddTopic(const std::string& topic);

  QueueRotation NewRotation() { return QueueRotation(random_); }
  bool has_sent_requests() const { return has_sent_requests_; }

 private:
  // What holds for one connection. The counts are ClientInstance::closed_connection_count() when it was
  // learned.
  struct Connection {
    std::optional<uint64_t> mixed_batches_at;
    std::optional<uint64_t> heartbeat_at;
    std::vector<Completion<Done>> awaiting_heartbeat;
  };

  // A broker can forward a reply only after it has received a heartbeat on the current connection.
  void Register(const SendBatch& batch, Completion<Done> done);
  void Write(const std::shared_ptr<SendBatch>& batch, Completion<net::SendReply> done);
  // Whether the send must go without its sharding key, which a proxy would reject.
  bool OmitsKey(const SendBatch& batch) const;
  void OnOutcome(const SendBatch& batch, const Status& outcome);
  RouteLookup LookupOf(const std::string& topic, bool stale) const;

  ClientInstance& instance_;
  const SendContext& context_;
  const std::function<void()> on_recovery_;
  Random random_;
  BrokerHealth health_;
  std::map<std::string, BrokerAddresses> addresses_;  // At the last route change.
  std::map<Endpoint, Connection> connections_;
  std::set<std::string> topics_;
  std::set<std::string> keyless_topics_;  // Those for which a proxy has rejected a sharding key.
  MonoTime quick_polls_until_{};
  bool has_sent_requests_ = false;
  Lifetime lifetime_;
};

}  // namespace orbitmq::client
