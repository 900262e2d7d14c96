// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <optional>

#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "store/lifecycle/retention.h"
#include "store/write/write_path.h"

namespace orbitmq::store {

// Ends the active segment of a quiet leader once its first message has expired, because only a complete
// segment can be deleted (decision 0191). It fills the segment with padding, one record at a time and each
// after the replicas have the previous one, so that a send never waits behind more than one. The zeros in the
// padding take no disk space.
//
// Threads: the disk executor, except for OnMessage.
class SegmentCloser final {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk_executor;
    const CommitLog& commit_log;
    WritePath& writes;
    const Retention& retention;
    const StoreOptions& options;
  };
  explicit SegmentCloser(Dependencies deps) : deps_(deps) {}

  void Start();
  // Call it for each message before `dispatched` passes it, and for the last record that recovery has found.
  void OnMessage(WallTime store_time) { newest_message_.store(store_time, std::memory_order_relaxed); }

 private:
  void Schedule(Duration delay);
  void Step();
  bool IsDue(const SegmentFile& active) const;
  void AppendPadding(const SegmentFile& active);

  Dependencies deps_;
  std::atomic<WallTime> newest_message_{};  // The epoch if it is unknown.
  std::optional<LogOffset> closing_;        // The beginning of the segment that is being filled.
  LogOffset padded_end_;
  MonoTime padded_at_{};
  Timer timer_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::store
