// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "tools/admin/diagnose/cluster_findings.h"

// Combines what the NameServers, the controllers, the master and a replica itself say about that replica. The
// worst report wins: controllers, for example, keep a disconnected slave in the in-sync set while the set
// cannot shrink. This file does no I/O.
namespace orbitmq::tools {

struct ReplicaHealth {
  // From best to worst.
  enum class State : uint8_t {
    kHealthy,
    kUnknown,  // It responds, but not with its state.
    kOutOfSync,
    kFailing,       // It cannot store messages, or as a master lacks the slaves to acknowledge them.
    kDisconnected,  // It runs, but is out of touch with its master, the controllers or the NameServers.
    kDown,
  };
  State state = State::kHealthy;
  std::string problem{};  // Empty if it is healthy.
  bool master = false;
  std::optional<int64_t> lag_bytes{};
  const BrokerSnapshot* registered = nullptr;  // Points into the snapshot; null if no NameServer lists it.
};
Json::Members ToJson(const ReplicaHealth& replica);

struct ReplicaGroupHealth {
  std::string cluster{};           // Empty if no replica is registered.
  std::optional<int32_t> epoch{};  // Nullopt without controllers.
  bool read_only = false;
  std::map<std::string, ReplicaHealth> replicas{};  // By address.
};
using ReplicaGroupHealthTable = std::map<std::string, ReplicaGroupHealth>;  // By broker name.

ReplicaGroupHealthTable AssessReplicas(const ClusterSnapshot& snapshot);

// Adds a warning for each unhealthy replica of a group about which `findings` has nothing yet.
void ExamineReplicaHealth(const ClusterSnapshot& snapshot, FindingList& findings);

}  // namespace orbitmq::tools
