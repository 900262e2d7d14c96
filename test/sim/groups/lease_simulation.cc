// SPDX-License-Identifier: Apache-2.0
#include "test/sim/groups/lease_simulation.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/async.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/stubs/stub_call.h"
#include "test/grpc/grpc_client.h"
#include "test/sim/groups/group_cluster.h"

namespace orbitmq::sim {
namespace {

using std::chrono::seconds;

class LeaseRun final {
 public:
  explicit LeaseRun(const SimulationOptions& options)
      : ordered_(options.seed % 2 == 0),
        cluster_(options, {.grpc_port = kGrpcPort}),
        env_(cluster_.world().scheduler, cluster_.world().network, host_, cluster_.world().log),
        io_(env_.NewExecutor({"balancer", ExecutorKind::kIo})) {}
  ~LeaseRun() {
    env_.MarkKilled();
    lifetime_.Renew();
    connections_.clear();
    io_->Stop();
    env_.FinishKill(SimEnv::Loss::kProcess);
  }

  SimulationReport Run() {
    cluster_.AwaitHealthy();
    for (const char* name : {"unread", "failed", "dead", "terminated", "held"}) AddConsumer(name);
    for (Consumer& consumer : consumers_) Deliver(consumer);
    Consumer& held = Named("held");
    StrikeAtDelivery(held);
    for (int64_t i = random().Between(0, 2); i > 0; --i) StrikeLater();
    EndLeases();
    if (random().Chance(1, 2)) StrikeLater();
    cluster_.RunFor(kReturnTimeMax);
    for (const Consumer& consumer : consumers_) {
      if (&consumer != &held && !consumer.returned)
        cluster_.Report("lease",
                        StrCat("the message of the consumer \"", consumer.name, "\" has not returned"));
    }
    CallUntilOk(held, "AckMessage",
                pb::Encode(pb::AckMessageRequest{held.resource(), held.resource(), {{"id", held.handle}}}));
    held.alive = false;
    cluster_.RunFor(kReturnTimeMax);
    SimulationReport report = ReportOf(cluster_.world());
    report.summary = StrCat("leases", faults_, " steps ", cluster_.world().scheduler.steps());
    return report;
  }

 private:
  static constexpr uint16_t kGrpcPort = 8081;
  static constexpr seconds kHeartbeatInterval{10};
  static constexpr seconds kRetryDelay{20};
  static constexpr seconds kReturnTimeMax{75};

  // Its name is also that of its topic and its group.
  struct Consumer {
    pb::Resource resource() const { return {.name = name}; }
    std::string name;
    ElectedGroup& home;
    std::string handle{};
    BrokerNode* delivered_by = nullptr;
    bool alive = true;
    MonoTime invisible_until = kNever;
    bool returned = false;
  };
  struct Request {
    std::string client_id;
    std::string method;
    std::string message;
    bool reads_response = true;
  };
  struct Outcome {
    bool ok = false;
    std::string handle{};  // Of the received message, if there is one.
    BrokerNode* endpoint = nullptr;
  };

  Random& random() { return cluster_.random(); }
  Consumer& Named(std::string_view name) { return *std::ranges::find(consumers_, name, &Consumer::name); }

  BrokerNode& AnyEndpoint() {
    for (;;) {
      BrokerNode& broker = *cluster_.groups()[random().Below(2)].replicas[random().Below(3)];
      if (broker.up() && &broker != partitioned_) return broker;
    }
  }

  Async<Outcome> Call(Request request) {
    Outcome outcome{.endpoint = &AnyEndpoint()};
    const test::GrpcClient::Options options{{outcome.endpoint->host().ip, kGrpcPort},
                                            {{"x-mq-client-id", request.client_id}},
                                            request.reads_response};
    const auto connection = connections_.emplace(connections_.end(), env_, *io_, options);
    const auto response = co_await Await<test::GrpcClient::Response>([&](auto done) {
      const int32_t stream = connection->Start({.method = request.method, .on_end = std::move(done)});
      connection->Send(stream, request.message);
      connection->EndRequest(stream);
    });
    connections_.erase(connection);
    if (!response.ok() || response->status != 0) co_return outcome;
    outcome.ok = pb::Decode<pb::StatusResponse>(response->messages.front())->status.code == pb::Code::kOk;
    if (!outcome.ok || request.method != "ReceiveMessage") co_return outcome;
    if (const auto message = pb::Decode<pb::ReceiveMessageResponse>(response->messages.at(1))->message)
      outcome.handle = *message->system_properties.receipt_handle;
    co_return outcome;
  }

  Outcome CallAndWait(const Request& request) {
    const auto outcome = cluster_.AwaitResult<Outcome>(
        [&](auto done) { Spawn(*io_, lifetime_.token(), Call(request), std::move(done)); });
    return outcome.ok() ? *outcome : Outcome();
  }

  Outcome CallUntilOk(const Consumer& consumer, const std::string& method, const std::string& message) {
    for (int attempt = 0; attempt < 15; ++attempt, cluster_.RunFor(seconds(1))) {
      if (Outcome outcome = CallAndWait({consumer.name, method, message}); outcome.ok) return outcome;
    }
    cluster_.Report("liveness", StrCat(method, " of the consumer \"", consumer.name, "\" keeps failing"));
    return {};
  }

  static std::string ReceiveRequestOf(const Consumer& consumer, bool push) {
    return pb::Encode(pb::ReceiveMessageRequest{
        .group = consumer.resource(),
        .message_queue = {.topic = consumer.resource(), .broker = {consumer.home.name}},
        .batch_size = 1,
        .invisible_duration = pb::DurationOf(5000),
        .auto_renew = push,
        .long_polling_timeout = pb::DurationOf(0)});
  }

  Async<Done> SendHeartbeats(const Consumer& consumer) {
    const Request heartbeat{
        consumer.name, "Heartbeat",
        pb::Encode(pb::HeartbeatRequest{consumer.resource(), pb::ClientType::kPushConsumer})};
    while (consumer.alive) {
      Spawn(*io_, lifetime_.token(), Call(heartbeat));
      (void)co_await SleepUntil(*io_, env_.clock().Monotonic() + kHeartbeatInterval);
    }
    co_return Done{};
  }

  Async<Done> Compete(Consumer& consumer) {
    const Request receive{"rival of " + consumer.name, "ReceiveMessage", ReceiveRequestOf(consumer, false)};
    while (!consumer.returned) {
      (void)co_await SleepUntil(*io_, env_.clock().Monotonic() + seconds(2));
      auto call = Call(receive);
      const Result<Outcome> outcome = co_await call;
      consumer.returned = !outcome->handle.empty();
    }
    if (cluster_.now() < consumer.invisible_until)
      cluster_.Report("lease",
                      StrCat("a rival has received the message of the consumer \"", consumer.name, "\""));
    co_return Done{};
  }

  void AddConsumer(const std::string& name) {
    const Consumer& consumer = consumers_.emplace_back(Consumer{name, cluster_.groups()[random().Below(2)]});
    const proto::SubscriptionGroupConfig config{.consume_message_orderly = ordered_, .group_name = name};
    for (ElectedGroup& group : cluster_.groups()) {
      cluster_.PutTopic(group, name, 1);
      cluster_.CallMaster(group, net::BareRequest(proto::RequestCode::kUpdateAndCreateSubscriptiongroup,
                                                  proto::EncodeBody(config)));
    }
    cluster_.CallMaster(consumer.home, SendToFirstQueue(name, "m"));
    cluster_.RunFor(seconds(1));
  }

  void Deliver(Consumer& consumer) {
    const std::string receive = ReceiveRequestOf(consumer, true);
    if (consumer.name == "unread") {
      CallAndWait({consumer.name, "ReceiveMessage", receive, false});
      consumer.invisible_until = cluster_.now();
    } else {
      const Outcome outcome = CallUntilOk(consumer, "ReceiveMessage", receive);
      consumer.handle = outcome.handle;
      consumer.delivered_by = outcome.endpoint;
    }
    Spawn(*io_, lifetime_.token(), SendHeartbeats(consumer));
    Spawn(*io_, lifetime_.token(), Compete(consumer));
    if (&consumer != &consumers_.back()) cluster_.RunFor(seconds(1));
  }

  void EndLeases() {
    Consumer& failed = Named("failed");
    failed.invisible_until = cluster_.now() + kRetryDelay;
    CallUntilOk(
        failed, "ChangeInvisibleDuration",
        pb::Encode(pb::ChangeInvisibleDurationRequest{failed.resource(), failed.resource(), failed.handle,
                                                      pb::DurationOf(kRetryDelay / Millis(1))}));
    for (const char* name : {"dead", "terminated"}) {
      Named(name).alive = false;
      Named(name).invisible_until = cluster_.now();
    }
    const Consumer& terminated = Named("terminated");
    CallUntilOk(terminated, "NotifyClientTermination",
                pb::Encode(pb::NotifyClientTerminationRequest{terminated.resource()}));
  }

  void Restart(const std::vector<BrokerNode*>& brokers, bool planned) {
    for (BrokerNode* broker : brokers) {
      StrAppend(faults_, planned ? " stop " : " kill ", broker->name());
      if (planned) {
        broker->Stop();
      } else {
        broker->Kill(random().Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
      }
      cluster_.Await(Node::kStopTimeMax, [&] { return broker->state() == Node::State::kDown; });
    }
    cluster_.RunFor(random().Chance(1, 4) ? kReturnTimeMax : cluster_.time().Between(100, 10'000));
    if (cluster_.failed()) return;
    for (BrokerNode* broker : brokers) broker->Start();
    cluster_.AwaitHealthy();
  }

  // Only a crash of the delivering endpoint at this moment may cost the lease.
  void StrikeAtDelivery(const Consumer& consumer) {
    if (cluster_.failed()) return;
    BrokerNode* victim = random().Chance(1, 2) ? consumer.delivered_by : consumer.home.master;
    Restart({victim}, victim == consumer.delivered_by || random().Chance(1, 2));
  }

  void StrikeLater() {
    cluster_.RunFor(cluster_.time().Between(10'000, 40'000));
    if (cluster_.failed()) return;
    ElectedGroup& group = cluster_.groups()[random().Below(2)];
    const bool planned = random().Chance(1, 2);
    switch (random().Below(4)) {
      case 0:
        return Restart({group.master}, planned);
      case 1:
        return Restart(group.replicas, planned);
      case 2:
        return Restart({&AnyEndpoint()}, planned);
      default:
        return PartitionMaster(group);
    }
  }

  // The other replica group's endpoints can still reach the deposed master.
  void PartitionMaster(ElectedGroup& group) {
    partitioned_ = group.master;
    StrAppend(faults_, " partition ", partitioned_->name());
    std::vector<Node*> others(cluster_.namesrvs().begin(), cluster_.namesrvs().end());
    for (BrokerNode* slave : group.Slaves()) others.push_back(slave);
    SimNetwork& network = cluster_.world().network;
    for (Node* other : others) {
      network.Block(partitioned_->host().ip, other->host().ip);
      network.Block(other->host().ip, partitioned_->host().ip);
    }
    cluster_.RunFor(cluster_.time().Between(1000, 80'000));
    network.RemoveAllFaults();
    cluster_.AwaitHealthy();
    partitioned_ = nullptr;
  }

  const bool ordered_;
  GroupCluster cluster_;
  SimHost host_{"balancer", "10.0.4.1", 41, {}};
  SimEnv env_;
  std::unique_ptr<Executor> io_;
  std::list<test::GrpcClient> connections_;
  std::deque<Consumer> consumers_;
  BrokerNode* partitioned_ = nullptr;
  std::string faults_;
  Lifetime lifetime_;
};

}  // namespace

SimulationReport RunLeaseSimulation(const SimulationOptions& options) { return LeaseRun(options).Run(); }

}  // namespace orbitmq::sim
