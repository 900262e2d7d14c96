// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/runtime/client_log.h"
#include "client/runtime/client_runtime.h"
#include "client/runtime/instance_settings.h"
#include "client/runtime/master_watch.h"
#include "client/runtime/route_cache.h"
#include "common/base/completion.h"
#include "common/env/env.h"
#include "orbitmq/client_options.h"
#include "orbitmq/received_message.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/admin_stub.h"
#include "remoting/stubs/broker_stub.h"
#include "remoting/stubs/nameserver_list.h"
#include "remoting/stubs/route_resolver.h"

namespace orbitmq::client {

class ClientObserver;

// A request from a broker, addressed to this client's member of `group`.
struct BrokerRequest {
  const proto::CommandView& command;
  std::string_view group;
  Endpoint from;
  // Empty for a one-way request.
  UniqueFunction<void(proto::Command)> reply;
};

// Writes instance-wide log lines to the log of every member. Threads: owned by the loop.
class SharedLog final : public Logger {
 public:
  void Add(ClientLog* log) { logs_.push_back(log); }
  void Remove(const ClientLog* log) { std::erase(logs_, log); }
  bool Enabled(LogLevel level) const override;
  void Write(LogLevel level, std::string_view message, std::initializer_list<LogField> fields) override;

 private:
  std::vector<ClientLog*> logs_;
};

// The interface through which an instance reaches its producers and consumers. Called on the loop.
class InstanceMember {
 public:
  virtual ~InstanceMember() = default;
  virtual const MemberKey& key() const = 0;
  virtual ClientLog& log() = 0;
  // May be null. Attach starts the observer and Detach shuts it down.
  virtual ClientObserver* observer() const { return nullptr; }
  // Adds the topics whose routes this member needs, including topics that do not exist yet.
  virtual void AddTopics(std::set<std::string>& topics) const = 0;
  virtual void FillHeartbeat(proto::HeartbeatData& heartbeat) const = 0;
  virtual void OnRouteChanged(const std::string& topic) = 0;
  // Whether this member receives messages from masters, and so cannot detect a failover on its own.
  virtual bool ReceivesFromMasters() const { return key().kind == MemberKind::kConsumer; }
  // Called when the route of any topic shows that a replica group has a new master.
  virtual void OnMasterChanged() {}
  // Called when a NameServer reports that the topic does not exist.
  virtual void OnTopicMissing(const std::string& /*topic*/) {}
  // Called when a broker accepts this client's first heartbeat, or its first after a reconnect.
  virtual void OnRegisteredWithBroker() = 0;
  virtual void OnHeartbeatFailed(const Status& /*error*/) {}
  virtual void OnConnectionClosed(const Endpoint& broker) = 0;
  // Called when the instance's connection state changes.
  virtual void OnEvent(const ClientEvent&) {}
  virtual bool wants_events() const { return false; }
  virtual void PersistOffsets() = 0;
  virtual void OnBrokerRequest(BrokerRequest request) = 0;
  // Returns true if one of this member's requests was waiting for the reply.
  virtual bool AcceptReply(const ReceivedMessage&) { return false; }
};

// The parameters of a route lookup.
struct RouteLookup {
  std::string topic;
  // If positive, the topic may be auto-created: when it does not exist, use the route of TBW102 with at most
  // this many queues per broker.
  int32_t template_queue_count = 0;
  // Query all NameServers and compare the results, because the cached route and its source may be stale.
  bool query_all = false;
  // The broker whose failed or overdue request triggered the lookup, if any. Implies query_all.
  std::optional<Endpoint> failed_broker{};
};

// One client as brokers see it, identified by its client id. Owns the connections and routes, sends
// heartbeats, and dispatches broker requests to its members.
//
// Threads: owned by the runtime's loop. Call every method there unless stated otherwise.
// Invariants: (1) a lookup completes exactly once; (2) no member is called after Close.
class ClientInstance final : public std::enable_shared_from_this<ClientInstance> {
 public:
  ClientInstance(std::shared_ptr<ClientRuntime> runtime, InstanceSettings settings);
  ~ClientInstance();

  // Starts the instance on the loop. Call once, from any thread. Fails like ClientRuntime::WatchCertificates.
  Status Open();

  // Immutable and thread-safe.
  const std::string& client_id() const { return settings_.client_id; }
  const std::string& namesrv_addr() const { return settings_.namesrv_addr; }
  const InstanceSettings& settings() const { return settings_; }
  const ClientOptions& options() const { return settings_.options; }
  ClientRuntime& runtime() { return *runtime_; }
  Env& env() { return runtime_->env(); }
  Executor& loop() const { return runtime_->loop(); }

  MonoTime Now() { return env().clock().Monotonic(); }
  // Every class that the loop owns depends on these accessors, so they check its thread too.
  net::BrokerStub& broker() { return OnLoop(*broker_stub_); }
  net::AdminStub admin() { return net::AdminStub(rpc()); }
  net::RpcClient& rpc() { return OnLoop(*rpc_); }
  const RouteCache& routes() const { return OnLoop(routes_); }
  MasterWatch& master_watch() { return OnLoop(master_watch_); }
  // Whether the NameServers report that controllers elect this replica group's master.
  bool HasElectedMaster(const std::string& broker_name) const {
    return resolver_ && resolver_->HasElectedMaster(broker_name);
  }
  // The number of server connections that have closed so far.
  uint64_t closed_connection_count() const { return closed_connection_count_; }
  bool closed() const { return rpc_ == nullptr; }

  // `member` must stay alive until Detach completes.
  void Attach(InstanceMember* member);
  // Unregisters the member from every broker. Calls `done` when all brokers have responded or `timeout` has
  // expired. For the last member, also waits for the connections to close.
  void Detach(InstanceMember* member, Duration timeout, Completion<Done> done);
  // Unregisters the member like Detach and omits it from later heartbeats, but keeps it attached, so that it
  // can finish its remaining work.
  void Withdraw(InstanceMember* member, Duration timeout, Completion<Done> done);
  // Removes the member without notifying the brokers. May be called from any thread once the loop has
  // stopped.
  void RemoveMember(const InstanceMember* member);

  // Returns the cached route, or fetches it. Tries each NameServer at most once.
  void Lookup(const RouteLookup& lookup, Completion<RoutePtr> done);
  // Queries a NameServer even if the route is cached. Members are notified of a change through
  // OnRouteChanged. `done` is optional.
  void RefreshRoute(const RouteLookup& lookup, Completion<RoutePtr> done = {});
  // Like Lookup, but ignores a route that a producer derived from the template topic TBW102, because such a
  // route has no readable queues.
  void LookupExisting(const std::string& topic, Completion<RoutePtr> done);
  // Derives the route of the light message queue `topic` from that of `parent` for as long as a member uses
  // `topic`. Does nothing if `parent` is empty.
  void SetParentTopic(const std::string& topic, const std::string& parent);
  // Returns the topic to query NameServers for: `topic` itself, or its parent.
  const std::string& RouteTopicOf(const std::string& topic) const;
  // Sends a heartbeat to every known broker in the next loop iteration. Repeated calls are coalesced.
  void HeartbeatSoon();
  // Each member has its own heartbeat, because a broker accepts or rejects a heartbeat as a whole.
  Bytes HeartbeatBody(const MemberKey& key) const;

 private:
  struct PendingLookup {
    int32_t template_queue_count = 0;
    bool query_all = false;
    std::vector<Completion<RoutePtr>> waiters;
  };
  // A request for one route.
  struct RouteRequest {
    std::string topic;          // The topic that the caller looked up.
    std::string queried_topic;  // The topic in the request: `topic`, its parent or the template TBW102.
  };

  template <class Part>
  Part& OnLoop(Part& part) const {
    DCHECK_ON(loop());
    return part;
  }
  void Start();
  void InstallHandlers();
  void Unregister(const MemberKey& key, Duration timeout, Completion<Done> done);
  // Notifies the members if the state of `address` has changed.
  void ReportConnectionState(EventType type, const std::string& address, const Status& error = {});
  // Calls `done` when all activity has stopped, so that nothing is logged afterwards.
  void Close(Completion<Done> done);
  void CloseConnections();
  // `done` is optional.
  void FetchRoute(const RouteLookup& lookup, Completion<RoutePtr> done);
  void StartFetch(const std::string& topic, const std::string& queried_topic);
  void OnRouteReply(const RouteRequest& request, Result<net::ResolvedRoute> reply);
  void FinishLookup(const std::string& topic, Result<RoutePtr> result);
  void StoreRoute(TopicRoute route);

  void ArmRoutePoll(Duration delay);
  void PollRoutes(bool only_missing);
  void PollElectedMasters();
  void ProbeUnreachableNameServers();
  void ArmHeartbeat(Duration delay);
  void SendHeartbeats();
  std::map<MemberKey, Bytes> HeartbeatBodies() const;
  void SendHeartbeatsTo(const Endpoint& broker, const std::map<MemberKey, Bytes>& bodies);
  void OnHeartbeats(const Endpoint& broker, const std::map<MemberKey, Status>& outcomes);
  void ArmPersist();
  void OnClosed(const Endpoint& endpoint);
  void OnIncoming(net::RpcClient::Incoming incoming);
  // Handles a transaction check.
  void OnTransactionCheck(const net::RpcClient::Incoming& incoming);
  // Handles a reply that a broker forwards to a requester.
  void OnPushedReply(net::RpcClient::Incoming incoming);
  std::vector<Endpoint> BrokerEndpoints() const;
  // Calls `notify` for every member, skipping those that are removed during the iteration.
  template <class Fn>
  void ForEachMember(Fn notify);

  const std::shared_ptr<ClientRuntime> runtime_;
  const InstanceSettings settings_;
  SharedLog log_;
  std::unique_ptr<net::NameserverList> namesrvs_;
  std::unique_ptr<net::RpcClient> rpc_;
  std::unique_ptr<net::RouteResolver> resolver_;
  std::unique_ptr<net::BrokerStub> broker_stub_;
  RouteCache routes_;
  MasterWatch master_watch_{*this};
  std::map<std::string, std::string> parent_topics_;  // Keyed by light message queue.
  uint64_t closed_connection_count_ = 0;
  std::map<std::string, PendingLookup> lookups_;
  // Ordered, so that iteration is deterministic.
  std::map<MemberKey, InstanceMember*> members_;
  std::set<MemberKey> withdrawn_;
  std::map<std::string, ClientEvent> connection_states_;  // The latest event, keyed by address.
  std::set<Endpoint>
      registered_brokers_;  // Brokers that have accepted a heartbeat on the current connection.
  std::set<Endpoint> heartbeats_in_flight_;  // Brokers with a heartbeat in flight.
  std::set<Endpoint>
      heartbeats_outdated_;  // Brokers whose in-flight heartbeat is outdated and must be resent.
  MonoTime last_full_poll_{};
  Timer route_timer_;
  MonoTime heartbeat_due_{};
  Timer heartbeat_timer_;
  Timer persist_timer_;
};

}  // namespace orbitmq::client
