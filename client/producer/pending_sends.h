// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>

#include "common/base/completion.h"
#include "common/env/executor.h"

namespace orbitmq::client {

// Counts a producer's unfinished sends, so that a flush or a shutdown can wait for them.
//
// Threads: owned by the client's loop.
class PendingSends final {
 public:
  explicit PendingSends(Executor& loop) : loop_(loop) {}

  // Serials increase. A send must be removed in the task that completes it.
  uint64_t Begin();
  void Remove(uint64_t serial);

  // Calls `done` once all sends that are pending now have completed, or with kTimeout at `deadline`, which
  // may be kNever.
  void Await(MonoTime deadline, Completion<Done> done);
  size_t size() const { return size_; }
  uint64_t next_serial() const { return next_serial_; }

 private:
  struct Waiter {
    uint64_t end_serial = 0;  // It waits for the sends below this serial.
    size_t sends_left = 0;
    Completion<Done> done;
    Timer deadline;
  };

  Executor& loop_;
  uint64_t next_serial_ = 0;
  size_t size_ = 0;
  std::list<Waiter> waiters_;
};

}  // namespace orbitmq::client
