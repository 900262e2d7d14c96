// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/broker.h"
#include "client/producer/producer_core.h"
#include "client/push/push_consumer_core.h"
#include "client/runtime/client_runtime.h"
#include "common/base/completion.h"
#include "namesrv/namesrv.h"
#include "remoting/rpc/rpc_client.h"
#include "test/sim/run_history.h"
#include "test/sim/sim_env.h"

namespace orbitmq::sim {

// State shared by all simulated machines.
struct World {
  explicit World(uint64_t seed, net::AccessOptions access_options = {})
      : access(std::move(access_options)), scheduler(seed), network(scheduler, {}) {}
  const net::AccessOptions access;  // For NameServers, controllers and probes.
  RunHistory history;
  SimLog log;
  Scheduler scheduler;
  SimNetwork network;
  // Keeps the Envs of dead processes alive, because leftover objects, such as a callback held by the
  // workload, may still point to them.
  std::vector<std::unique_ptr<SimEnv>> dead_process_envs;
};

// Options for a broker with small files, so that every kind of file rolls many times in a run.
broker::BrokerOptions SmallBrokerOptions(const std::string& name, const std::string& ip,
                                         const std::string& namesrvs);
inline constexpr char kBrokerRoot[] = "/broker";  // The store's root directory.
// SmallBrokerOptions for a member of replica group "b0", with short timeouts for fast failure detection.
broker::BrokerOptions PairedBrokerOptions(broker::BrokerRole role, const std::string& ip,
                                          const std::string& namesrvs);
// For the response to a send: the master has flushed the message, but its replicas have not confirmed it.
bool IsStoredWithoutReplicas(const proto::Command& reply);
// For the response to a send: the master has too few replicas, and has stored nothing.
bool IsRejectedForReplicas(const proto::Command& reply);

// Client options with short polling intervals.
ClientOptions SmallClientOptions(const std::string& namesrvs);

enum class NodeKind : uint8_t { kNamesrv, kBroker, kProducer, kConsumer };

struct NodeSpec {
  std::string name;
  std::string ip;
  Duration skew{0};
};

// A machine with one process, which can be started, killed and gracefully stopped any number of times.
// Threads: the simulator's. Call all methods outside simulated tasks.
class Node {
 public:
  enum class State : uint8_t { kDown, kUp, kStopping };

  Node(World& world, NodeKind kind, const NodeSpec& spec);
  virtual ~Node() = default;
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Reports a finding if startup fails, unless the disk is full.
  void Start();
  // Kills the process immediately. No-op if it is down.
  void Kill(SimEnv::Loss loss);
  // Begins a graceful shutdown. If that exceeds kStopTimeMax, reports a finding and kills the process.
  void Stop();
  void Pause(Duration span) {
    if (up()) env_->Pause(span);
  }

  NodeKind kind() const { return kind_; }
  State state() const { return state_; }
  bool up() const { return state_ == State::kUp; }
  const std::string& name() const { return host_.name; }
  SimHost& host() { return host_; }
  // The number of starts. Identifies the current process.
  int64_t incarnation() const { return host_.incarnations; }

  static constexpr Duration kStopTimeMax = std::chrono::seconds(20);

 protected:
  virtual Status StartProcess(SimEnv& env) = 0;
  // Destroys the process's objects while their Env is still valid.
  virtual void DestroyProcess() = 0;
  virtual void BeginStop(Completion<Done> done) = 0;
  // Called after the process has exited, when its disk no longer changes.
  virtual void OnExited(bool power_lost) { (void)power_lost; }

  World& world_;

 private:
  void FinishStop(int64_t incarnation, bool in_time);
  void TearDown(SimEnv::Loss loss);

  const NodeKind kind_;
  SimHost host_;
  State state_ = State::kDown;
  std::unique_ptr<SimEnv> env_;
};

class NamesrvNode final : public Node {
 public:
  NamesrvNode(World& world, const NodeSpec& spec) : Node(world, NodeKind::kNamesrv, spec) {}
  static constexpr uint16_t kPort = 9876;
  Endpoint address() { return {host().ip, kPort}; }
  // Takes effect at the next start.
  void EnableController(controller::ControllerOptions options) { controller_ = std::move(options); }

 protected:
  Status StartProcess(SimEnv& env) override;
  void DestroyProcess() override { server_.reset(); }
  void BeginStop(Completion<Done> done) override { server_->Shutdown(std::move(done)); }

 private:
  std::unique_ptr<namesrv::Namesrv> server_;
  std::optional<controller::ControllerOptions> controller_;
};

class BrokerNode final : public Node {
 public:
  // Called after a crash or a graceful stop, when the disk no longer changes.
  using DownListener = UniqueFunction<void(BrokerNode&, bool power_lost)>;

  BrokerNode(World& world, const NodeSpec& spec, broker::BrokerOptions options, DownListener on_down)
      : Node(world, NodeKind::kBroker, spec), options_(std::move(options)), on_down_(std::move(on_down)) {}
  Endpoint address() { return {options_.broker_ip1, static_cast<uint16_t>(options_.listen_port)}; }
  const broker::BrokerOptions& options() const { return options_; }
  // Sets the role for future starts, as an update of the configuration file would.
  void SetRoleForNextStart(broker::BrokerRole role, int64_t id) {
    options_.broker_role = role;
    options_.broker_id = id;
  }
  broker::BrokerOptions& options_for_next_start() { return options_; }
  // From the next start on, the broker may exit by itself, and is then started again.
  void RestartWhenItExits();
  bool sync_flush() const { return options_.flush_disk_type == store::FlushMode::kSync; }

 protected:
  Status StartProcess(SimEnv& env) override;
  void DestroyProcess() override { broker_.reset(); }
  void BeginStop(Completion<Done> done) override;
  void OnExited(bool power_lost) override { on_down_(*this, power_lost); }

 private:
  void StartOnceDown();

  broker::BrokerOptions options_;
  DownListener on_down_;
  std::unique_ptr<broker::Broker> broker_;
};

// A process that uses the SDK.
class ClientNode : public Node {
 public:
  using Node::Node;

 protected:
  Status StartProcess(SimEnv& env) final;
  void DestroyProcess() final;
  virtual Status StartClient(const std::shared_ptr<client::ClientRuntime>& runtime) = 0;
  virtual void DestroyClient() = 0;

 private:
  std::unique_ptr<Executor> loop_;
  std::shared_ptr<client::ClientRuntime> runtime_;
};

class ProducerNode final : public ClientNode {
 public:
  ProducerNode(World& world, const NodeSpec& spec, ProducerOptions options)
      : ClientNode(world, NodeKind::kProducer, spec), options_(std::move(options)) {}
  // Only while up().
  client::ProducerCore& producer() { return *producer_; }

 protected:
  Status StartClient(const std::shared_ptr<client::ClientRuntime>& runtime) override;
  void DestroyClient() override { producer_.reset(); }
  void BeginStop(Completion<Done> done) override;

 private:
  ProducerOptions options_;
  std::shared_ptr<client::ProducerCore> producer_;
};

class ConsumerNode final : public ClientNode {
 public:
  ConsumerNode(World& world, const NodeSpec& spec, PushConsumerOptions options, MessageListener listener)
      : ClientNode(world, NodeKind::kConsumer, spec),
        options_(std::move(options)),
        listener_(std::move(listener)) {}
  const std::string& group() const { return options_.group; }
  // Only while up().
  client::PushConsumerCore& consumer() { return *consumer_; }
  // Changes the subscription of the running consumer.
  Status Subscribe(const Subscription& subscription) { return consumer_->Subscribe(subscription); }

 protected:
  Status StartClient(const std::shared_ptr<client::ClientRuntime>& runtime) override;
  void DestroyClient() override { consumer_.reset(); }
  void BeginStop(Completion<Done> done) override;

 private:
  PushConsumerOptions options_;
  MessageListener listener_;
  std::shared_ptr<client::PushConsumerCore> consumer_;
};

// Builds a raw send request for `message`, addressed to queue 0 or 1 of the topic. For scenarios that must
// avoid the SDK's retries.
proto::Command NumberedSend(uint64_t seed, const std::string& topic, const SentMessage& message);

// An RPC client on a machine that never fails. Checkers use it to query the servers. It signs unsigned
// requests as the world's recovery user, or else as its initial user.
class Probe final {
 public:
  explicit Probe(World& world, const std::string& ip = "10.0.9.9",
                 Duration timeout = std::chrono::seconds(2));
  ~Probe();
  void Call(const Endpoint& to, proto::Command request, Completion<proto::Command> done);
  Status Oneway(const Endpoint& to, proto::Command request) {
    return client_->Oneway(to, std::move(request));
  }
  void CloseConnection(const Endpoint& to) { client_->CloseConnection(to); }

 private:
  const Duration timeout_;
  SimHost host_;
  SimEnv env_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::RpcClient> client_;
};

}  // namespace orbitmq::sim
