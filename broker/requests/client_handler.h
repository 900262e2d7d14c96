// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "broker/clients/client_table.h"
#include "broker/clients/disagreement_tracker.h"
#include "broker/clients/member_notifier.h"
#include "broker/clients/parked_requests.h"
#include "broker/clients/queue_locks.h"
#include "broker/clients/request_filters.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Handles requests about clients and their groups: heartbeats (34), unregistration (35), group membership
// (38), queue locks (41, 42) and filter validation (46). Notifies all members when a group's membership
// changes (40). Threads: any.
class ClientHandler final {
 public:
  // See PromotionTime::since_ms and inherited_ms.
  struct PromotionTimes {
    int64_t since_ms = 0;
    int64_t inherited_ms = 0;
  };
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    TopicTable& topics;
    GroupTable& groups;
    ConsumerOffsets& offsets;
    ClientTable& clients;
    QueueLocks& locks;
    std::function<PromotionTimes()> promotion_times;
    ParkedRequests& parked_requests;
    Executor& housekeeping;
    Executor& disk;
    const FormatLevel& format_level;
  };
  explicit ClientHandler(Dependencies deps);

  void Heartbeat(net::ServerRequest request);
  void Unregister(net::ServerRequest request);
  void ListMembers(net::ServerRequest request);
  void LockQueues(net::ServerRequest request);
  void UnlockQueues(net::ServerRequest request);
  void CheckClientConfig(net::ServerRequest request);

  // Called when a connection closes.
  void PeerClosed(const net::Peer& peer);
  // Removes clients whose heartbeats have timed out. Called every few seconds.
  void Sweep();

 private:
  // kNotFound: the heartbeat omitted the subscriptions, and the broker does not have them.
  Status RegisterConsumer(const proto::HeartbeatData& heartbeat, const proto::ConsumerData& data,
                          const ClientEntry& client);
  void RecordRetrySubscription(const proto::ConsumerData& data, Holder creator);
  void EvictClientsIfOverBudget();
  void GroupChanged(const std::string& group, uint64_t unregistered = 0);
  proto::ExtFields LockEpochs(std::string_view group, const std::set<MessageQueue>& granted) const;
  void WarnIfFilterInvalid(const proto::ConsumerData& data, const ClientEntry& client) const;

  Dependencies deps_;
  RequestFilters filters_{deps_.options};
  DisagreementTracker disagreements_;
  MemberNotifier notifier_{
      {deps_.env.clock(), deps_.housekeeping, deps_.options, deps_.groups, deps_.clients}};
};

}  // namespace orbitmq::broker
