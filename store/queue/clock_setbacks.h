// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "common/base/ids.h"
#include "common/base/snapshot_cell.h"
#include "orbitmq/time.h"

namespace orbitmq::store {

// The log offsets at which store times may step back, because a clock was set back or a master with a slower
// clock took over. Between two of them, a search by store time may skip records.
//
// Threads: offsets() on any; the others on the dispatch executor (recovery before that).
class ClockSetbacks final {
 public:
  // Continues after the record that contains `last`, with the offsets that a checkpoint has saved.
  void Restore(std::vector<LogOffset> offsets, LogOffset last, WallTime store_time);
  // Call for each dispatched record. After a truncation, offsets may repeat.
  void Observe(LogOffset offset, WallTime store_time) {
    if (offset <= last_ || store_time < latest_ - kTolerance) Add(offset);
    last_ = offset;
    if (store_time > latest_) latest_ = store_time;
  }
  // Ascending. Only the newest kOffsetsMax are kept.
  std::shared_ptr<const std::vector<LogOffset>> offsets() const { return offsets_.Get(); }
  void RemoveBelow(LogOffset log_min);

 private:
  void Add(LogOffset offset);

  // The clocks of successive masters always differ a little.
  static constexpr std::chrono::seconds kTolerance{1};
  static constexpr size_t kOffsetsMax = 1000;
  SnapshotCell<std::vector<LogOffset>> offsets_;
  LogOffset last_{-1};
  WallTime latest_{};  // Since the last of `offsets_`.
};

}  // namespace orbitmq::store
