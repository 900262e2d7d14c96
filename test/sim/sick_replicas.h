// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "store/api/self_repair.h"
#include "test/sim/failover_load.h"
#include "test/sim/sim_object_store.h"

namespace orbitmq::sim {

// Gives one of three replicas a fault that it must repair without an operator, and checks that it does. The
// seed selects the fault, so consecutive seeds cover all of them.
class SickReplicas final {
 public:
  struct Dependencies {
    World& world;
    VirtualTime& time;
    Random& random;
    Probe& probe;
    const std::vector<std::unique_ptr<BrokerNode>>& brokers;
    std::function<const proto::ReplicasInfo&()> group;
    std::function<BrokerNode&()> master;
  };
  SickReplicas(Dependencies deps, uint64_t seed);

  // Call it for each broker before it starts.
  void Configure(BrokerNode& broker);
  // These two run the fault's part before and during the load, and add findings.
  void BeforeLoad();
  void UnderLoad();
  std::string_view fault_name() const { return store::kRepairKindNames[static_cast<size_t>(fault_)]; }

 private:
  void CorruptRecord();
  void CorruptQueue();
  void FailSync();
  void SlowDownSyncs();
  void FillDisk();
  void BlockUploads();

  // Runs until `done`, which is polled outside of tasks. Adds a finding after `seconds_max`.
  bool Await(std::string_view what, int seconds_max, const std::function<bool()>& done);
  proto::Command Call(BrokerNode& to, proto::Command request);
  void PullFromVictim(QueueId queue, QueueOffset offset);
  bool IsInSync(BrokerNode& broker) const;
  BrokerNode& AnySlave();
  std::string ReadVictimFile(const std::string& path) const;  // Empty if it is missing.
  void ZeroVictimBytes(const std::string& path, size_t from, size_t count) const;

  Dependencies deps_;
  const store::RepairKind fault_;
  SimBucket bucket_;
  BrokerNode* victim_ = nullptr;
};

}  // namespace orbitmq::sim
