// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>

#include "store/log/commit_log.h"

namespace orbitmq::store {

// Writes zeros just beyond the end of the log while syncs are small (decision 0019). A sync that reaches a
// new block of a sparse file must also commit the file system's journal, which can cost as much as the data.
// Large syncs spread that cost, and would suffer more from writing every byte twice.
//
// Threads: the sync executor.
// Invariant: it writes only at or beyond `appended`, so the caller must keep other writers out of Prepare.
class BlockPreparer final {
 public:
  // A sync of at most this size is small.
  static constexpr int64_t kSmallSyncBytes = int64_t{16} << 10;
  // The number of consecutive small syncs after which the load counts as light.
  static constexpr int kLightAfter = 16;
  // Written at a time, when less than half of it is left. Larger steps lengthen the latency tail.
  static constexpr int64_t kStepBytesMax = int64_t{128} << 10;

  explicit BlockPreparer(CommitLog& log) : log_(log) {}

  // Call after each sync. Returns whether Prepare is due.
  bool CountSync(int64_t bytes);
  // Does not wait for the disk. A full disk is not an error, because records need no prepared blocks.
  Status Prepare();

 private:
  int64_t step_bytes() const;

  CommitLog& log_;
  int small_syncs_ = 0;
  std::weak_ptr<SegmentFile> segment_;  // A truncation replaces the file with a sparse one.
  LogOffset prepared_end_;
};

}  // namespace orbitmq::store
