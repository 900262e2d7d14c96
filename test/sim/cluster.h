// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "test/sim/checkers/delivery.h"
#include "test/sim/checkers/log.h"
#include "test/sim/checkers/offset.h"
#include "test/sim/checkers/queue_order.h"
#include "test/sim/checkers/route.h"
#include "test/sim/faults.h"
#include "test/sim/node.h"

namespace orbitmq::sim {

inline constexpr char kOrdersTopic[] = "orders";  // Created explicitly on every broker.
inline constexpr char kEventsTopic[] = "events";  // Same, and its messages have tags.
inline constexpr char kAutoTopic[] = "visits";    // Auto-created by the first send.

// The system under test and its checkers: one or two NameServers, two brokers, producers, and the members of
// several consumer groups, each on its own machine.
//
// On every fifth seed, the second broker flushes asynchronously. It may lose acknowledged messages on power
// loss, but consumers must not skip the messages that it stores afterwards.
class Cluster final {
 public:
  Cluster(World& world, uint64_t seed);
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  // Starts all nodes and creates the topics. Returns false if the cluster does not become ready.
  bool Start();

  const std::vector<std::unique_ptr<NamesrvNode>>& namesrvs() const { return namesrvs_; }
  const std::vector<std::unique_ptr<BrokerNode>>& brokers() const { return brokers_; }
  const std::vector<std::unique_ptr<ProducerNode>>& producers() const { return producers_; }
  const std::vector<std::unique_ptr<ConsumerNode>>& consumers() const { return consumers_; }
  FaultTargets targets();
  std::vector<Node*> nodes() { return targets().nodes(); }

  // Kills the node. For a broker, also checks its disk contents and its removal from the routes.
  void Kill(Node& node, SimEnv::Loss loss);

  // Adds a tag to one group's subscription while the group's pulls are parked.
  void AddTag();

  // Gracefully stops the clients, then the brokers, then the NameServers.
  void StopAll();
  // Sends each broker a forged claim that the other brokers are masters of its replica group.
  void ForgeMasterClaims();
  void CheckRoutes();

  DeliveryChecker& delivery() { return delivery_; }
  QueueOrderChecker& queue_order() { return queue_order_; }
  // Whether an acknowledgement was on its way when its broker lost power, and with it the unflushed message.
  bool LostWithPower(const SentMessage& sent) const;
  // Each broker's store image from its most recent stop or crash, for the final checks.
  std::vector<StoreImage> LastImages() const;

 private:
  void AddNamesrvs(uint64_t seed);
  void AddBrokers(uint64_t seed);
  void AddClients();
  Duration DrawSkew();
  ConsumeResult OnMessages(size_t group, std::span<const ReceivedMessage> messages);
  bool SendsBack(const GroupSpec& spec, const SentMessage& sent) const;
  void ExemptDelayedAndRetried();
  void OnBrokerDown(BrokerNode& broker, bool power_lost);
  bool CreateTopic(const char* topic, BrokerNode& broker);
  bool AwaitStopped(const std::vector<Node*>& nodes);

  World& world_;
  std::string namesrv_list_;
  // Declared before the nodes, which report to the checkers until they are destroyed.
  DeliveryChecker delivery_;
  QueueOrderChecker queue_order_;
  OffsetChecker offset_;
  LogChecker log_;
  std::map<std::string, StoreImage> images_;
  std::map<std::string, int64_t> lost_from_;  // By broker: where its last power loss cut the unflushed log.
  Random consume_random_;
  Probe probe_;
  RouteChecker route_;
  std::vector<std::unique_ptr<NamesrvNode>> namesrvs_;
  std::vector<std::unique_ptr<BrokerNode>> brokers_;
  std::vector<std::unique_ptr<ProducerNode>> producers_;
  std::vector<std::unique_ptr<ConsumerNode>> consumers_;
};

// Returns the consumer groups of the workload.
std::vector<GroupSpec> WorkloadGroups();

}  // namespace orbitmq::sim
