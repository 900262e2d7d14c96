// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/env/lifetime.h"
#include "orbitmq/transaction_producer.h"
#include "test/grpc/grpc_load.h"
#include "test/sim/pop_cluster.h"
#include "test/sim/virtual_time.h"

namespace orbitmq::sim {

class TransactionNode;

// Applications that use every feature of the SDK and gRPC concurrently, and a checker for their results.
// Their machines never fail and can reach every server, including a deposed master.
//
// Each message has a unique body, such as "timer 17". An acknowledgement makes the delivery of a body either
// required or forbidden.
//
// Threads: the simulator's.
class FeatureLoad final {
 public:
  struct Dependencies {
    World& world;
    VirtualTime& time;
    Random& random;
    std::string namesrvs;
    ClientCredentials credentials;
    std::vector<Endpoint> grpc_endpoints;
  };
  explicit FeatureLoad(Dependencies deps) : deps_(std::move(deps)) {}
  ~FeatureLoad();

  // The topics that must exist before Start.
  static std::vector<std::string> Topics();
  void Start();
  // Stops sending new messages. The consumers continue.
  void StopProducing();
  // Whether every required message has arrived.
  bool AllRequiredDelivered() const;
  // Stops the applications and reports missing and forbidden deliveries.
  void Finish();
  std::string Summary() const;

 private:
  template <class Kind, class... Args>
  Kind& Add(const std::string& name, Args&&... args);
  void StartConsumers();
  // Calls `step` periodically until StopProducing.
  void Repeat(void (FeatureLoad::*step)());
  Message NewMessage(const std::string& topic, const std::string& kind);
  void Require(const std::string& body, const std::string& checker) { required_[body] = checker; }

  void SendToRetry();
  ConsumeResult FailSomeDeliveries(const ReceivedMessage& message, ConsumeContext& context);
  void BeginTransaction();
  void EndTransaction(const std::string& body, const SendResult& half);
  TransactionState CheckTransaction(const ReceivedMessage& message) const;
  void SendTimer();
  void Recall(const std::string& body, const std::string& handle);
  void SendToPop();
  void Receive();
  void OnPopped(const ReceivedMessage& message);
  void SendOrdered(int key, int64_t number);
  ConsumeResult CheckOrder(const ReceivedMessage& message, ConsumeContext& context);
  void StartGrpcClients();
  void OnGrpcEvent(const test::GrpcLoad::Event& event);

  struct GrpcMachine;
  Dependencies deps_;
  std::shared_ptr<GrpcMachine> grpc_;
  bool producing_ = false;
  std::vector<std::unique_ptr<Node>> nodes_;
  ProducerNode* producer_ = nullptr;
  ProducerNode* single_attempt_producer_ = nullptr;  // A retry would store a duplicate to pop.
  TransactionNode* transactions_ = nullptr;
  SimpleConsumerNode* pop_consumer_ = nullptr;
  int64_t count_ = 0;
  int in_progress_ = 0;  // Transactions and recalls whose outcome is not yet recorded.
  std::map<std::string, std::string> required_;   // Maps a body to the name of its checker.
  std::map<std::string, std::string> forbidden_;  // Same.
  std::set<std::string> arrived_;
  // Like an application's outbox table: a transaction is removed when its end has been acknowledged.
  std::map<std::string, TransactionState> outbox_;
  std::set<std::string> acked_;          // Popped and acknowledged within the first invisible time.
  std::map<char, int64_t> next_in_key_;  // Per key, the next step that the ordered consumer may process.
  Lifetime lifetime_;
};

}  // namespace orbitmq::sim
