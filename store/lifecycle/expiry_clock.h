// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <optional>
#include <string>

#include "common/base/snapshot_cell.h"
#include "common/env/env.h"
#include "store/api/topic_retention.h"

namespace orbitmq::store {

// The time by which messages expire (decision 0191). It is the wall clock, except that after a forward jump
// it continues at its old pace until the jump has lasted for the delay. Downtime cannot be told from a jump,
// so it counts as one.
//
// Threads: Now and lead on any; Load before the executors run; Tick on the disk executor.
// Format: docs/internals/store-format/checkpoints.md "Expiry clock".
class ExpiryClock final {
 public:
  ExpiryClock(Env& env, const std::string& root, Duration delay);

  // Continues where the last run ended. `newest_record` is the store time at the end of the log, if any.
  void Load(std::optional<WallTime> newest_record);
  // Call it every second.
  void Tick(Duration delay);

  WallTime Now() const;
  ClockLead lead() const { return *lead_.Get(); }

 private:
  // An offset is a time of day minus the monotonic clock. It is constant unless the wall clock is set.
  struct Jump {
    Millis offset{};  // The lowest since the jump.
    MonoTime since{};
    bool while_running = false;
  };
  Millis Uptime() const;
  Millis WallOffset() const;
  void Advance(Duration delay);
  void Save();

  Env& env_;
  const std::string path_;
  std::atomic<bool> enabled_;
  std::atomic<Millis> trusted_offset_;
  Millis last_offset_;
  std::optional<Jump> jump_;
  bool has_file_ = false;
  MonoTime next_save_{};
  SnapshotCell<ClockLead> lead_;
};

}  // namespace orbitmq::store
