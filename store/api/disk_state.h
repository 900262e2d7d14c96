// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

#include "common/env/file_system.h"
#include "store/api/store_options.h"

namespace orbitmq::store {

// What the disk limits mean for a disk at its present usage.
struct DiskState {
  double used_ratio = 0;      // The usage that is compared with the limits.
  int64_t reserve_bytes = 0;  // Sends are rejected below this much free space.
  bool above_max = false;     // Expired segments are deleted at any hour.
  // A leader gives up expired messages that are unread. A follower waits longer, so that on equal disks the
  // leader decides. Both come well before sends are rejected.
  int64_t leader_short_bytes = 0;  // By how much the disk is short of space; 0 if it is not.
  int64_t follower_short_bytes = 0;
  bool nearly_full = false;  // Above disk_ratio_force or disk_ratio_reject.
  bool must_force = false;   // Unexpired segments are deleted.
  bool full = false;         // Sends are rejected.
  bool exhausted = false;    // Hardly any of the reserve is left.
};

// The options that JudgeDisk needs, with the current values of those that change at run time.
struct DiskLimits {
  explicit DiskLimits(const StoreOptions& store)
      : options(store), ratio_max(store.disk_ratio_max), delete_unexpired(store.delete_unexpired) {}
  DiskLimits(const StoreOptions& store, const RetentionRules& rules)
      : options(store), ratio_max(rules.disk_ratio_max), delete_unexpired(rules.delete_unexpired) {}

  const StoreOptions& options;
  double ratio_max;
  bool delete_unexpired;
};

// The one rule for disk space, which the store applies every second. `space.total_bytes` must be positive.
// `log_bytes` is the size of the log; pass INT64_MAX if it is unknown. Threads: any.
DiskState JudgeDisk(const DiskLimits& limits, const DiskSpace& space, int64_t log_bytes);

}  // namespace orbitmq::store
