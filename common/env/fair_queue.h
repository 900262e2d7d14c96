// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>

#include "common/base/clock.h"
#include "common/env/executor.h"

namespace orbitmq {

// Runs tasks on an executor on behalf of many clients, so that a client with a lot of work delays neither the
// other clients nor the executor's own tasks, timers and sockets. Clients take turns, one task at a time, and
// the queue yields the executor after each time slice.
//
// Threads: any. The executor and the clock must outlive this object. Queued tasks still run after it has been
// destroyed; they are destroyed without running if the executor stops.
// Invariants:
//   1. The tasks of one client run in the order in which they were posted.
//   2. A task never overtakes one that was posted directly to the executor before it.
class FairQueue final {
 public:
  // A task is never interrupted, so a slice can exceed this by the duration of one task.
  static constexpr Duration kTimeSlice = std::chrono::milliseconds(1);

  FairQueue(Executor& executor, const Clock& clock);

  // `client` is any id, usually that of a connection. The queue is unbounded; callers limit it.
  void Post(uint64_t client, Task task);

 private:
  struct State;
  class Slice;

  std::shared_ptr<State> state_;
};

}  // namespace orbitmq
