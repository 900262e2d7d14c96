// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "test/sim/node.h"
#include "test/sim/virtual_time.h"

namespace orbitmq::sim {

enum class FaultKind : uint8_t {
  kKillBroker,     // kill -9
  kPowerBroker,    // the machine loses power
  kRestartBroker,  // graceful stop and restart
  kBlackout,       // all consumers are killed, then a broker loses power and restarts before them
  kKillNamesrv,
  kKillConsumer,
  kRestartConsumer,
  kKillProducer,
  kPartition,  // between two machines, both ways
  kOneWay,     // between two machines, one way
  kReset,      // resets some connections
  kClog,       // delays and reorders all traffic
  kClockJump,  // one machine's wall clock jumps
  kSlowSync,   // fdatasync is slow on one broker
  kFailSync,   // fdatasync fails once; the machine loses power soon after
  kFullDisk,   // one broker's disk is temporarily full
};
inline constexpr size_t kFaultKindCount = 16;
const char* FaultName(FaultKind kind);

// The machines that faults can hit. Only `consumers` may be empty.
struct FaultTargets {
  std::vector<NamesrvNode*> namesrvs;
  std::vector<BrokerNode*> brokers;
  std::vector<ProducerNode*> producers;
  std::vector<ConsumerNode*> consumers;
  std::function<void(Node&, SimEnv::Loss)> kill = &Node::Kill;

  std::vector<Node*> nodes() const;
};

// Injects seeded random faults into the cluster until ClearFaults is called. Faults may overlap, and both
// brokers may be down at the same time.
class FaultInjector final {
 public:
  FaultInjector(World& world, FaultTargets targets, uint64_t seed);
  FaultInjector(const FaultInjector&) = delete;
  FaultInjector& operator=(const FaultInjector&) = delete;

  // Schedules `count` faults over the next `span`.
  void Start(int count, Duration span);
  // Stops injecting faults and restores the network and the disks. The caller restarts nodes that are down.
  void ClearFaults();

  uint64_t count() const { return total_; }
  const std::map<FaultKind, uint64_t>& by_kind() const { return by_kind_; }

 private:
  FaultKind DrawKind();
  void Inject(FaultKind kind);
  void CrashBroker(BrokerNode& broker, SimEnv::Loss loss);
  void Blackout();
  void Partition(FaultKind kind);
  void InjectDiskFault(FaultKind kind);
  void ClearSyncFailure(BrokerNode& broker);
  void StartLater(Node& node, Duration after);
  template <class F>
  void After(Duration time, F fn);
  template <class T>
  T& Any(const std::vector<T*>& nodes) {
    return *nodes[random_.Below(nodes.size())];
  }

  World& world_;
  const FaultTargets targets_;
  Random random_;
  VirtualTime time_;
  const bool async_broker_;
  bool faults_cleared_ = false;
  // Blackouts whose broker has not yet lost power. Consumers must not start while there is one.
  int pending_blackouts_ = 0;
  // Names of brokers whose fdatasync has failed or will fail. They must lose power before the run ends.
  std::set<std::string> sync_failed_;
  uint64_t total_ = 0;
  std::map<FaultKind, uint64_t> by_kind_;
};

}  // namespace orbitmq::sim
