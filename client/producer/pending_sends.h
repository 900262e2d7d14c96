// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>

#include "common/base/completion.h"
#include "common/env/executor.h"

namespace orbitmq::client {

// Counts a producer's unfinished sends, so that a flush or a shutdown can wait for them.
//
// Threads: owned by the client's loop.
class PendingSends final {
  struct Remover {
    uint64_t serial;
    void operator()(PendingSends* sends) const { sends->Remove(serial); }
  };

 public:
  explicit PendingSends(Executor& loop) : loop_(loop) {}

  // A send is pending until its token is reset, which must happen in the task that completes it.
  using Token = std::unique_ptr<PendingSends, Remover>;
  Token Add() { return TokenOf(Begin()); }
  // The same without a token, for a send whose state must be small. Serials increase.
  uint64_t Begin();
  void Remove(uint64_t serial);
  Token TokenOf(uint64_t serial) { return Token(this, Remover{serial}); }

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
