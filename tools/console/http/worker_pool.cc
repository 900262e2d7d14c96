// SPDX-License-Identifier: Apache-2.0
#include "tools/console/http/worker_pool.h"

#include "tools/console/http/limits.h"

namespace orbitmq::tools::console {

bool WorkerPool::Submit(Task task) {
  const MutexLock lock(mutex_);
  if (stopped_ || queued_.size() >= limits::kConsoleQueuedMax) return false;
  if (idle_.empty() && threads_.size() < threads_max_) {
    auto thread = env_.TryNewExecutor(
        {.name = name_, .kind = ExecutorKind::kMayBlock, .urgency = Urgency::kBackground});
    if (thread.ok()) idle_.push_back(threads_.emplace_back(*std::move(thread)).get());
    if (threads_.empty()) return false;
  }
  queued_.push_back(std::move(task));
  if (!idle_.empty()) {
    Executor* thread = idle_.back();
    idle_.pop_back();
    thread->Post([this, thread] { RunQueued(*thread); });
  }
  return true;
}

void WorkerPool::RunQueued(Executor& thread) {
  while (true) {
    Task task;
    {
      const MutexLock lock(mutex_);
      if (queued_.empty()) return idle_.push_back(&thread);
      task = std::move(queued_.front());
      queued_.pop_front();
    }
    task();
  }
}

void WorkerPool::Stop() {
  // Both are destroyed without the lock.
  std::vector<std::unique_ptr<Executor>> threads;
  std::deque<Task> dropped;
  const MutexLock lock(mutex_);
  stopped_ = true;
  threads.swap(threads_);
  dropped.swap(queued_);
}

}  // namespace orbitmq::tools::console
