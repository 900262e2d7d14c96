// SPDX-License-Identifier: Apache-2.0
#include "store/write/flusher.h"

#include <algorithm>

#include "common/base/injected_bug.h"

namespace orbitmq::store {
namespace {

// Smaller amounts are cheap enough to leave to the next sync.
constexpr int64_t kWritebackBytesMin = int64_t{192} << 10;
// Bounds the number of pieces when the log grows fast.
constexpr Duration kWritebackAfter = std::chrono::milliseconds(4);
// Writeback skips the last page, whatever the page size: on some disks an append to a page under writeback
// blocks.
constexpr int64_t kPageBytesMax = int64_t{64} << 10;

}  // namespace

Flusher::Flusher(Dependencies deps)
    : deps_(std::move(deps)), step_task_(deps_.flush_executor, [this] { return Step(); }) {}

void Flusher::Start() { ArmTimer(); }

void Flusher::ArmTimer() {
  timer_ = deps_.flush_executor.PostAt(deps_.clock.Monotonic() + deps_.options.flush_interval, [this] {
    step_task_.Signal();
    ArmTimer();
  });
}

void Flusher::SignalAppended() {
  if (deps_.options.flush_mode == FlushMode::kSync || !deps_.waiters.empty()) return step_task_.Signal();
  if (deps_.commit_log.appended() - writeback_end() < kWritebackBytesMin || writeback_armed_.exchange(true)) {
    return;
  }
  deps_.flush_executor.PostAt(deps_.clock.Monotonic() + kWritebackAfter, [this] { WriteBack(); }).Detach();
}

LogOffset Flusher::writeback_end() const {
  return std::max(deps_.commit_log.flushed(), LogOffset{written_back_.load(std::memory_order_relaxed)});
}

void Flusher::WriteBack() {
  CHECK_ON(deps_.flush_executor);
  const LogOffset to = deps_.commit_log.appended() - kPageBytesMax;
  if (!deps_.write_state.failed()) deps_.commit_log.StartWriteback(writeback_end(), to);
  written_back_.store(to.value, std::memory_order_relaxed);
  writeback_armed_.store(false);
}

void Flusher::FlushTo(LogOffset to, Task then) {
  (void)deps_.flush_executor.Post([this, to, t = std::move(then)]() mutable {
    if (deps_.commit_log.flushed() < to) (void)Step();
    t();
  });
}

Progress Flusher::Step() {
  CHECK_ON(deps_.flush_executor);
  if (deps_.write_state.failed()) {
    deps_.waiters.FailAll(deps_.write_state.failure());
    return Progress::kIdle;
  }
  const LogOffset from = deps_.commit_log.flushed();
  const LogOffset to = deps_.commit_log.appended();
  if (from < to && !Flush(from, to)) {
    deps_.on_flushed(0);
    return Progress::kIdle;
  }
  deps_.waiters.CompleteUpTo(to);
  if (from < to) deps_.on_flushed(to - from);
  const bool urgent = deps_.options.flush_mode == FlushMode::kSync || !deps_.waiters.empty();
  return urgent && deps_.commit_log.appended() > to ? Progress::kMore : Progress::kIdle;
}

bool Flusher::Flush(LogOffset from, LogOffset to) {
  if (BugInjected(Bug::kFlushedBeforeSync)) {
    // Raises `flushed` first and syncs 5 ms later.
    deps_.commit_log.AdvanceFlushed(to);
    auto late = [this, from, to] { (void)deps_.commit_log.SyncRange(from, to); };
    const MonoTime when = deps_.clock.Monotonic() + std::chrono::milliseconds(5);
    deps_.flush_executor.PostAt(when, std::move(late)).Detach();
    return true;
  }
  if (deps_.stages != nullptr) deps_.stages->Enter(AppendStage::kSync, deps_.clock.Monotonic());
  const Status s = deps_.commit_log.SyncRange(from, to);
  if (deps_.stages != nullptr) deps_.stages->Enter(AppendStage::kQueue, deps_.clock.Monotonic());
  if (!s.ok()) {
    deps_.write_state.Fail(s);
    deps_.log.Error("failed to sync the commit log",
                    {{"status", s.ToString()}, {"flushed", from.value}, {"appended", to.value}});
    deps_.waiters.FailAll(deps_.write_state.failure());
    return false;
  }
  mark_.Advance(to);  // The next checkpoint syncs it. A sync here would double the latency of SYNC_FLUSH.
  deps_.commit_log.AdvanceFlushed(to);
  written_back_.store(to.value, std::memory_order_relaxed);  // Decreases after a truncation.
  flush_count_.fetch_add(1, std::memory_order_relaxed);
  return true;
}

}  // namespace orbitmq::store
