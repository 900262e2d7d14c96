// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>

#include "common/base/clock.h"
#include "namesrv/controller/group_rules.h"

namespace orbitmq::controller {

// Finds the replica of a group whose syncs have long been far slower than those of its peers. It compares
// only disks, so a distant replica is not slow, and neither are replicas that slow down together. The master
// decides whether the group can do without that replica (InSyncSet). Performs no I/O.
class SlowDiskDetector final {
 public:
  // Call it several times per second.
  void Update(const GroupState& group, MonoTime now);
  // kNoBroker if there is none. A replica stays slow for a while after its disk has recovered, and for longer
  // each time.
  BrokerId slow() const { return slow_; }

 private:
  bool IsSlowNow(const GroupState& group, BrokerId id) const;

  BrokerId suspect_ = kNoBroker;
  MonoTime suspect_since_{};
  BrokerId slow_ = kNoBroker;
  struct BackOff {
    Duration length{};
    MonoTime until{};
  };
  std::map<BrokerId, BackOff> back_offs_;  // Of the replicas that have been slow in the last hour.
};

}  // namespace orbitmq::controller
