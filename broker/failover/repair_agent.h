// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>

#include "broker/failover/controller_link.h"
#include "broker/failover/replica_dependencies.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker {

// What a sick replica under OrbitMQ's controllers does beyond handing over (decision 0179). It reports its
// sync times and its access to the archive, lets a full slave delete what its master has dropped, and ends
// the process after a store failure. EpochHandshake replaces corrupt records.
//
// Threads: the loop, except where noted.
class RepairAgent final {
 public:
  explicit RepairAgent(const ReplicaDependencies& deps) : deps_(deps) {}

  // Call it every second, and for each new view.
  void Update(const ControllerView& view);
  // Threads of these three: any.
  void AddTo(proto::BrokerStatusHeader& heartbeat) const;
  BrokerId slow_replica() const { return slow_replica_.load(); }
  bool has_slow_disk() const { return has_slow_disk_.load(); }

 private:
  struct SyncTotals {
    MonoTime time{};
    int64_t count = 0;
    int64_t micros = 0;
  };
  struct SyncSample {
    MonoTime time;
    int64_t mean_micros = 0;
  };
  void SampleSyncs(MonoTime now);
  void HandleStoreFailure(const Status& failure, MonoTime now);

  const ReplicaDependencies& deps_;
  SyncTotals sync_totals_;
  std::deque<SyncSample> sync_samples_;   // One for each recent second with a sync, oldest first.
  std::atomic<int64_t> sync_micros_{-1};  // -1 = too few samples.
  std::atomic<BrokerId> slow_replica_{0};
  std::atomic<bool> has_slow_disk_{false};
  // Where the log of the master of `master_epoch_` began when this broker first heard of it.
  int32_t master_epoch_ = 0;
  LogOffset master_first_begin_;
  bool could_not_upload_ = false;    // When it was last master.
  std::optional<MonoTime> exit_at_;  // Set once the store has failed.
  bool marking_failure_ = false;
  bool failure_marked_ = false;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
