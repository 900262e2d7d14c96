// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>

#include "client/producer/async_budget.h"
#include "client/producer/ordered_keys.h"
#include "client/producer/sender.h"
#include "client/runtime/callback_thread.h"
#include "client/runtime/client_observer.h"

namespace orbitmq::client {

// What the parts of one producer's accumulator share. They may outlive the producer.
struct SendContext {
  // Immutable.
  std::shared_ptr<ClientRuntime> runtime;
  ProducerOptions options;  // With the effective `async_timeout` and `batch_bytes_max`.
  Namespace name_space;
  std::shared_ptr<ClientLog> log;
  std::shared_ptr<CallbackThread> callbacks;
  std::shared_ptr<AsyncBudget> budget;
  std::shared_ptr<OrderedKeys> keys;         // Null unless the producer is ordered.
  std::shared_ptr<ClientObserver> observer;  // May be null.

  // Owned by the loop.
  std::unique_ptr<PendingSends> pending = std::make_unique<PendingSends>(runtime->loop());
  Sender* sender = nullptr;           // Null before the start and after the shutdown.
  uint64_t closed_from = UINT64_MAX;  // The serial of the first send that came too late for the shutdown.
  bool cancelled = false;             // The shutdown has stopped waiting for the earlier ones.

  MonoTime Now() const { return runtime->env().clock().Monotonic(); }
};

}  // namespace orbitmq::client
