// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

#include "test/sim/simulation.h"

namespace orbitmq::sim {

enum class FailoverScope : uint8_t {
  kLog,  // Raw sends, pulls and offset commits.
  // Adds FeatureLoad and AdminLoad, and replaces clock jumps with blackholed connections, slow links and
  // address changes.
  kAllFeatures,
  // Adds access control on every server. No address is trusted, and the applications are a normal user.
  kSecured,
  // Like kLog, but with a single lasting fault on one replica, which it must repair (sick_replicas.h).
  kRepairs,
};

// Runs three brokers whose master is elected by three or five controllers embedded in NameServers, under load
// (failover_load.h). Faults: kill, power loss, pause and graceful stop of any server; partitions, including
// one-way; connection resets; slow and full disks; replacement of a disk with an empty one; clock jumps;
// elections requested by an administrator.
//
// A fault that destroys a copy of the log (a replaced disk, or power loss under ASYNC_FLUSH) is injected only
// with minInSyncReplicas=2, and only after all replicas have recovered from the previous such fault.
//
// The invariants are in checkers/failover.h. In addition, after the faults end, all controllers must vote,
// all brokers must be in sync, sends must be acknowledged, and the three logs must be equal.
SimulationReport RunFailoverSimulation(const SimulationOptions& options, FailoverScope scope);

}  // namespace orbitmq::sim
