// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>

#include "common/base/clock.h"
#include "common/env/coalesced_task.h"
#include "common/env/executor.h"
#include "common/env/log.h"
#include "store/api/append_stage.h"
#include "store/log/commit_log.h"
#include "store/log/flush_mark.h"
#include "store/write/commit_waiters.h"
#include "store/write/write_state.h"

namespace orbitmq::store {

// Makes the log durable: under SYNC_FLUSH after every append, under ASYNC_FLUSH every flush_interval or when
// an append waits for a flush. Appends accumulate during an fdatasync, and the next one covers them all.
// Under SYNC_FLUSH the flusher runs on the log executor, which syncs each batch right after writing it and so
// saves each append two thread hops (decision 0019). Under ASYNC_FLUSH it starts writeback in small pieces
// between syncs, because flushing many megabytes in one call stalls appends for milliseconds (decision 0110).
//
// Threads: Start on Dependencies::flush_executor; all other methods on any thread. Invariant: `flushed`
// advances only after fdatasync has returned, and never again after a failed fdatasync (fail-stop).
class Flusher final {
 public:
  struct Dependencies {
    Clock& clock;
    Logger& log;
    Executor& flush_executor;
    FileSystem& files;
    CommitLog& commit_log;
    CommitWaiters& waiters;
    WriteState& write_state;
    StageTracker* stages;  // Null when appends do not wait for syncs.
    const StoreOptions& options;
    // `flushed` has risen by this many bytes, or by 0 if flushing failed.
    UniqueFunction<void(int64_t)> on_flushed;
  };
  explicit Flusher(Dependencies deps);

  void Start();  // Arms the interval timer.
  void Signal() { step_task_.Signal(); }
  // Call after an append. Flushes now only if the flush mode or a waiter requires it.
  void SignalAppended();
  // Flushes up to `to` if necessary, then runs `then` on the flush executor. `then` also runs after a
  // failure; check WriteState::failed().
  void FlushTo(LogOffset to, Task then);
  // Flushes everything that is appended when the flush begins.
  void FlushAll(Task then) { FlushTo({INT64_MAX}, std::move(then)); }
  int64_t flush_count() const { return flush_count_.load(std::memory_order_relaxed); }
  // The store sets it before Start, and on the disk executor while nothing is left to flush.
  FlushMark& mark() { return mark_; }

 private:
  Progress Step();
  bool Flush(LogOffset from, LogOffset to);
  void ArmTimer();
  // Writeback has been started up to this offset.
  LogOffset writeback_end() const;
  void WriteBack();

  Dependencies deps_;
  std::atomic<int64_t> flush_count_{0};
  std::atomic<int64_t> written_back_{0};
  std::atomic<bool> writeback_armed_{false};
  FlushMark mark_{deps_.files, deps_.options.root};
  Timer timer_;
  CoalescedTask step_task_;
};

}  // namespace orbitmq::store
