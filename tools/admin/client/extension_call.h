// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "remoting/protocol/command.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

// Sends a request that only OrbitMQ brokers serve, and returns the successful response. An error includes the
// broker's address. Another broker causes kNotSupported, whose text names `feature`. Blocks.
Result<proto::Command> CallExtension(AdminConnection& admin, const Endpoint& broker, proto::Command request,
                                     std::string_view feature);

// Repeats a request while the broker responds that it is waiting for something.
// Threads: the thread that runs the operation.
class BrokerWait final {
 public:
  BrokerWait(Cluster& cluster, const Endpoint& broker) : cluster_(cluster), broker_(broker.ToString()) {}
  // Pauses before the next attempt. Errors: kTimeout if `waiting_for` has not changed for the request
  // timeout, kCancelled if the user interrupts.
  Status Pause(const std::string& waiting_for);

 private:
  Cluster& cluster_;
  const std::string broker_;
  std::string waiting_for_;
  MonoTime deadline_{};
};

// The error of an operation that stopped because AdminObserver::Interrupted returned true.
Status InterruptedError();

}  // namespace orbitmq::tools
