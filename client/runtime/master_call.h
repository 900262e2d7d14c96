// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/runtime/client_instance.h"
#include "common/base/completion.h"
#include "common/base/reason.h"

namespace orbitmq::client {

// A request that must be served by the master of a replica group.
struct MasterCall {
  std::string topic;  // A topic whose route includes the broker.
  std::string broker_name;
  Duration timeout{0};
  // Sends the request. May be called several times.
  std::function<void(const Endpoint& master, Duration timeout, Completion<Done> done)> send;
};

// Whether a healthy broker rejected the request because of a quota.
inline bool IsThrottled(const Status& error) { return error.reason() == Reason::kQuotaExceeded; }

// Sends the request, and retries until the timeout as long as it definitely had no effect (no master, no
// connection, or a broker that is starting, stopping or overloaded). A quota rejection is not retried.
// Threads: call on the loop, where `done` also runs.
void CallMaster(const std::shared_ptr<ClientInstance>& instance, MasterCall call, Completion<Done> done);

}  // namespace orbitmq::client
