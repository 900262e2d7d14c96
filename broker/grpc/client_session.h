// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/grpc/broker_links.h"
#include "broker/grpc/cluster_view.h"
#include "broker/grpc/leases.h"
#include "broker/grpc/master_watches.h"
#include "broker/grpc/session_executor.h"
#include "broker/grpc/telemetry.h"
#include "broker/grpc/topic_namespaces.h"
#include "common/env/log_throttle.h"
#include "remoting/grpc/grpc_call.h"

namespace orbitmq::broker::grpc {

// What the sessions on one I/O executor share.
struct SessionShard final {
  SessionShard(const GrpcContext& context, Executor& executor)
      : io(executor),
        queue(executor, context.env.clock()),
        cluster(context, executor),
        namespaces(context, executor) {}
  Executor& io;
  FairQueue queue;
  ClusterView cluster;
  TopicNamespaces namespaces;
  // A stopping endpoint pops nothing more, and waits until the messages that it has popped are delivered and
  // leased, or returned. Threads of both: any.
  std::atomic<bool> stopping{false};
  MemoryBudget unfinished_receives{SIZE_MAX};  // Only counts.
};

// The state of one gRPC client at this endpoint: its connections to the brokers and its settings. It knows no
// gRPC connections, because a load balancer opens and shares them at will. No call depends on earlier ones,
// so a client can have sessions at several endpoints.
//
// Threads: the shard's executor, or any thread after that has stopped.
class ClientSession final : public std::enable_shared_from_this<ClientSession> {
 public:
  // For requests that no call is waiting for.
  static constexpr Duration kBackgroundTimeout = std::chrono::seconds(5);

  struct Options {
    ClientDescription client;
    Endpoint address;
    uint64_t id = 0;  // Unique at this endpoint.
    net::PrincipalRef principal;
    // Asks the owner to release the session, which ends its calls with UNAVAILABLE. May be called repeatedly.
    std::function<void(const ClientSession&)> on_end;
  };
  ClientSession(const GrpcContext& context, SessionShard& shard, Options options);

  // Call for each request message, before its handler.
  void OnRequest(const net::GrpcRequest& request, net::PrincipalRef principal);
  // Returns the client's unprocessed messages to their queues. `group` is empty for a producer. The session
  // then ends within seconds.
  Async<Done> Terminate(std::string group);
  // Ends the client's long polls and asks it to connect to another endpoint.
  void SendAway();
  // Until the result is destroyed, the session does not end for having no calls.
  MemoryBudget::Units KeepAlive() { return keep_alives_.ForceTake(1); }
  // The master and the group of each pop in flight.
  using Pops = std::list<std::pair<TopicMaster, std::string>>;
  Pops& pops() { return pops_; }

  const GrpcContext& context() const { return context_; }
  Executor& io() { return io_; }
  MonoTime now() const { return context_.env.clock().Monotonic(); }
  SessionShard& shard() { return shard_; }
  ClusterView& cluster() { return shard_.cluster; }
  // Whether the client has made no call here for two minutes. It may be dead, or be using other endpoints.
  bool silent() const;
  // Who holds what the session takes of a shared limit.
  Holder holder() const { return {holder_name_, user_}; }
  // Threads: any.
  const std::shared_ptr<net::ResponseBacklog>& backlog() const { return backlog_; }
  Leases& leases() { return leases_; }
  MasterWatches& watches() { return watches_; }
  Renewals& renewals() { return renewals_; }
  Telemetry& telemetry() { return telemetry_; }

  // Starts a task, which is abandoned if the session ends.
  template <class T>
  void Run(Async<T> task, std::type_identity_t<Completion<T>> done = {}) {
    Spawn(io_, weak_from_this(), std::move(task), std::move(done));
  }
  // Runs the tasks concurrently and returns the status of each.
  Async<std::vector<Status>> RunAll(std::vector<Async<Done>> tasks);

  // What a call is about to do. Either name may be null.
  struct Access {
    int32_t code = 0;  // The remoting request that stands for the call in the audit log.
    net::Action action = net::Action::kSub;
    const pb::Resource* topic = nullptr;
    const pb::Resource* group = nullptr;
    net::ActionSet alternatives = 0;
  };
  // Validates the names and checks the client's rights. Every call does this first, so that a client without
  // rights learns nothing about the cluster and creates no group.
  Status Check(const Access& access);
  // The last namespace that a checked call has named, or an empty string.
  const std::string& last_namespace() const { return last_namespace_; }
  // Unlike Check, does not audit a denial.
  bool MayPublishTo(std::string_view topic) const {
    return links_.principal() == nullptr || links_.principal()->MayPublishTo(topic);
  }

  // Like BrokerLinks::Call. A failure that suggests an outdated route also refreshes that of `topic`.
  // `on_arrival` sees a successful response before it waits for the session's turn.
  Async<proto::Command> Call(std::string topic, TopicMaster master, proto::Command request, Duration timeout,
                             UniqueFunction<void(const proto::Command&)> on_arrival = {});
  // The same for the current master of a replica group. Also fails like ClusterView::FindMaster.
  Async<proto::Command> CallByName(std::string topic, std::string broker_name, proto::Command request,
                                   Duration timeout);
  // For a request whose response has no content, and for which no call is waiting.
  Async<Done> Tell(TopicMaster master, proto::Command request);
  // The time until the call's deadline, within sensible bounds.
  Duration TimeLeft(const net::GrpcCall& call) const;

  // Logs, at a limited rate, that a message cannot be converted for the client.
  void WarnOfUndeliverable(const Delivery& delivery, const Status& why);
  // These two feed the GrpcWarnings of the topic's first master. Call the first for each send and receive.
  void ReportNamespace(const pb::Resource& topic, const std::string& group);
  Async<Done> Report(proto::ReportGrpcUseRequestHeader report);

 private:
  void ScheduleTick();
  void Tick();
  void ForgetEndedCalls();

  const GrpcContext& context_;
  SessionExecutor io_;
  SessionShard& shard_;
  const std::string holder_name_;
  const std::string user_;
  const std::shared_ptr<net::ResponseBacklog> backlog_;
  const std::function<void(const ClientSession&)> on_end_;
  BrokerLinks links_;
  Pops pops_;
  MemoryBudget keep_alives_{SIZE_MAX};  // Only counts.
  Leases leases_;
  Renewals renewals_{*this};
  MasterWatches watches_{*this};
  Telemetry telemetry_;
  std::vector<std::weak_ptr<net::GrpcCall>> calls_;        // May include some that have ended.
  std::map<std::string, MonoTime> namespace_reported_at_;  // By topic.
  std::string last_namespace_;
  MonoTime last_request_{};
  bool active_ = false;  // Whether a call has been open since the last tick.
  bool started_ = false;
  bool terminated_ = false;
  LogThrottle log_throttle_;
  Timer tick_;
};

}  // namespace orbitmq::broker::grpc
