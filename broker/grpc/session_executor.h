// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <utility>

#include "common/env/executor.h"
#include "common/env/fair_queue.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker::grpc {

// Runs one session's tasks on an I/O executor through its FairQueue. A small call can cause a lot of work,
// such as decompression or a long route, so the steps of different clients take turns in time slices.
//
// Threads: any. Destroy it on the I/O executor, or after that has stopped; queued tasks are then dropped.
class SessionExecutor final : public Executor {
 public:
  SessionExecutor(Executor& io, FairQueue& queue, uint64_t session_id)
      : io_(io), queue_(queue), session_id_(session_id) {}

  // Returns true even if the I/O executor has stopped.
  bool Post(Task task) override {
    queue_.Post(session_id_, lifetime_.Guard(std::move(task)));
    return true;
  }
  Timer PostAt(MonoTime when, Task task) override { return io_.PostAt(when, std::move(task)); }
  bool Current() const override { return io_.Current(); }
  void Stop() override {}
  ExecutorKind kind() const override { return io_.kind(); }

 private:
  Executor& io_;
  FairQueue& queue_;
  const uint64_t session_id_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker::grpc
