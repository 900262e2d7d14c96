// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/metric_sweeper.h"

#include <chrono>

namespace orbitmq::broker {

void MetricSweeper::Poll() {
  // A removal takes two sweeps, and the manual promises it within ten minutes.
  constexpr Duration kInterval = std::chrono::minutes(4);
  const MonoTime now = deps_.clock.Monotonic();
  if (now - swept_at_ < kInterval) return;
  swept_at_ = now;
  deleted_.Sweep(deps_.topics, deps_.groups, [this] {
    deps_.stats.RemoveDeleted(deleted_);
    deps_.deleted_unread.RemoveDeleted(deleted_);
    deps_.services.RemoveMetrics(deleted_);
  });
}

}  // namespace orbitmq::broker
