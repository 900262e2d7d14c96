// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>

#include "client/producer/async_budget.h"
#include "client/producer/ordered_keys.h"
#include "client/producer/pending_sends.h"
#include "client/runtime/callback_thread.h"
#include "client/runtime/client_observer.h"
#include "client/runtime/client_runtime.h"
#include "client/runtime/name_space.h"

namespace orbitmq::client {

class BrokerLinks;

// What the parts of one accumulator share. They may outlive the producer.
struct SendContext {
  // Immutable. The pointers after `name_space` may be null if no send needs them.
  std::shared_ptr<ClientRuntime> runtime;
  ProducerOptions options;  // From ResolveProducerOptions.
  Namespace name_space{};
  std::shared_ptr<ClientLog> log{};
  std::shared_ptr<CallbackThread> callbacks{};
  std::shared_ptr<AsyncBudget> budget{};
  std::shared_ptr<OrderedKeys> keys{};
  std::shared_ptr<ClientObserver> observer{};
  // A send fails immediately if its topic has never had a route, and no broker would create it.
  bool fail_without_topic = false;

  // Owned by the loop.
  std::unique_ptr<PendingSends> pending = std::make_unique<PendingSends>(runtime->loop());
  BrokerLinks* brokers = nullptr;     // Null before the start and after the shutdown.
  uint64_t closed_from = UINT64_MAX;  // The serial of the first send that came too late for the shutdown.
  bool cancelled = false;             // The shutdown has stopped waiting for the earlier ones.

  MonoTime Now() const { return runtime->env().clock().Monotonic(); }
};

}  // namespace orbitmq::client
