// SPDX-License-Identifier: Apache-2.0
#include "store/api/disk_state.h"

#include <algorithm>
#include <cmath>

namespace orbitmq::store {
namespace {

constexpr double kExhaustedRatio = 0.99;
// The least distance between giving up unread messages and the limit at which producers or unexpired messages
// suffer.
constexpr double kShortMarginRatio = 0.05;
// A copy has more properties than its original, and needs entries in a queue and in the indexes.
constexpr double kCopyGrowthFactor = 1.25;

}  // namespace

DiskState JudgeDisk(const DiskLimits& limits, const DiskSpace& space, int64_t log_bytes) {
  const StoreOptions& options = limits.options;
  const DiskSpace base = space.Last(options.disk_ratio_base_bytes);
  const auto total = static_cast<double>(base.total_bytes);
  double reserve = (1 - options.disk_ratio_reject) * total;
  DiskState state{.used_ratio = base.used_ratio(), .exhausted = base.used_ratio() > kExhaustedRatio};
  if (options.keep_room_for_copies && !limits.delete_unexpired) {
    // The oldest segment may consist of pending messages. Its padding takes no space, hence the third bound.
    const auto on_disk = static_cast<int64_t>(space.total_bytes - space.free_bytes);
    const double copies =
        kCopyGrowthFactor * static_cast<double>(std::min({options.segment_bytes, log_bytes, on_disk}));
    if (copies > reserve) {
      state.used_ratio = 1 - (static_cast<double>(space.free_bytes) - (copies - reserve)) / total;
      state.used_ratio = std::clamp(state.used_ratio, 0.0, 1.0);
      reserve = copies;
    }
  }
  const double used = state.used_ratio;
  const double nearly_full = std::min(options.disk_ratio_force, options.disk_ratio_reject);
  const double harmful = limits.delete_unexpired ? nearly_full : options.disk_ratio_reject;
  const double leader_short = std::min(limits.ratio_max, harmful - kShortMarginRatio);
  const auto bytes_above = [&](double ratio) {
    return static_cast<int64_t>(std::ceil(std::max(0.0, used - ratio) * total));
  };
  state.reserve_bytes = std::llround(reserve);
  state.above_max = used > limits.ratio_max;
  state.leader_short_bytes = bytes_above(leader_short);
  state.follower_short_bytes = bytes_above((leader_short + harmful) / 2);
  state.nearly_full = used > nearly_full;
  state.must_force = limits.delete_unexpired && used > options.disk_ratio_force;
  state.full = used > options.disk_ratio_reject;
  return state;
}

}  // namespace orbitmq::store
