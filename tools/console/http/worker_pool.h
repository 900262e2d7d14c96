// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/env.h"

namespace orbitmq::tools::console {

// Runs blocking tasks on threads that it starts when they are first needed, so that an unused console costs
// almost nothing.
// Threads: any.
class WorkerPool final {
 public:
  WorkerPool(Env& env, std::string name, size_t threads_max)
      : env_(env), name_(std::move(name)), threads_max_(threads_max) {}
  ~WorkerPool() { Stop(); }

  // Returns false, and drops the task, if too many are queued or the pool has stopped.
  bool Submit(Task task);
  // Drops the queued tasks and waits for the running ones.
  void Stop();

 private:
  void RunQueued(Executor& thread);

  Env& env_;
  const std::string name_;
  const size_t threads_max_;
  Mutex mutex_;
  bool stopped_ ORBITMQ_GUARDED_BY(mutex_) = false;
  std::deque<Task> queued_ ORBITMQ_GUARDED_BY(mutex_);
  std::vector<std::unique_ptr<Executor>> threads_ ORBITMQ_GUARDED_BY(mutex_);
  std::vector<Executor*> idle_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::tools::console
