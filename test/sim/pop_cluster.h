// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/pop/simple_consumer_core.h"
#include "test/sim/node.h"

namespace orbitmq::sim {

class SimpleConsumerNode final : public ClientNode {
 public:
  SimpleConsumerNode(World& world, const NodeSpec& spec, SimpleConsumerOptions options)
      : ClientNode(world, NodeKind::kConsumer, spec), options_(std::move(options)) {}
  const std::string& group() const { return options_.group; }
  // Only while up().
  client::SimpleConsumerCore& consumer() { return *consumer_; }

 protected:
  Status StartClient(const std::shared_ptr<client::ClientRuntime>& runtime) override;
  void DestroyClient() override { consumer_.reset(); }
  void BeginStop(Completion<Done> done) override {
    consumer_->Shutdown(options_.shutdown_drain, std::move(done));
  }

 private:
  SimpleConsumerOptions options_;
  std::shared_ptr<client::SimpleConsumerCore> consumer_;
};

// A NameServer plus the brokers and consumers that a pop test adds. Each node starts when it is added.
// Threads: the simulator's. Methods that wait for a response advance virtual time, so call them outside
// simulated tasks.
class PopCluster final {
 public:
  explicit PopCluster(uint64_t seed);
  ~PopCluster() { KillAll(); }
  void KillAll();

  BrokerNode& AddBroker(const std::string& name, broker::BrokerRole role, bool retry_topic_v2 = false);
  SimpleConsumerNode& AddSimpleConsumer(SimpleConsumerOptions options);
  // Enables allow_pop unless the consumer is ordered, and rebalances every second.
  ConsumerNode& AddPushConsumer(PushConsumerOptions options, MessageListener listener);

  // These methods retry until the broker reports success, and record a finding if it never does.
  void CallUntilSuccess(BrokerNode& broker, const proto::Command& request);
  void CreateTopic(BrokerNode& broker, const std::string& topic, int32_t queues);
  void SetMode(BrokerNode& broker, const std::string& topic, const std::string& group,
               proto::MessageRequestMode mode);

  // Calls begin(completion) and waits up to a minute for the result.
  template <class T, class Begin>
  Result<T> Await(Begin begin) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    begin(Completion<T>([result](Result<T> got) { result->emplace(std::move(got)); }));
    world_.scheduler.RunUntil(world_.scheduler.now() + std::chrono::minutes(1),
                              [&] { return result->has_value(); });
    return result->value_or(Status(StatusCode::kInternal, "the call did not complete"));
  }
  void RunFor(Duration time) { world_.scheduler.RunUntil(world_.scheduler.now() + time); }
  World& world() { return world_; }
  Probe& probe() { return probe_; }
  const std::vector<std::unique_ptr<Node>>& nodes() const { return nodes_; }

 private:
  NodeSpec NextSpec(const std::string& kind) const;
  template <class Kind, class... Args>
  Kind& Add(Args&&... args);

  World world_;
  Probe probe_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::string namesrv_addr_;
};

}  // namespace orbitmq::sim
