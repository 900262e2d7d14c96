// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>

#include "client/client_instance.h"

namespace orbitmq::client {

// Notices that a master which hangs, or whose machine is gone, has been replaced. Such a master closes no
// connection, so sends would wait for it until their time is up. While a master with replicas leaves sends
// unanswered, this asks for its route. Once the route has dropped it, this closes the connection: the sends
// fail with kUnknown, and their sender tries again.
//
// Threads: owned by the client's loop.
class MasterWatch final {
 public:
  explicit MasterWatch(ClientInstance& instance) : instance_(instance) {}

  struct Watched {
    MessageQueue queue;  // Of one of the sends.
    int64_t unanswered = 0;
    MonoTime silent_since;
  };
  // A send has gone to `master`. Pass the result to Ended when the send has been answered or has failed.
  Watched* Sent(const Endpoint& master, const MessageQueue& queue);
  void Ended(Watched* watched, const Status& outcome);

 private:
  void Look();

  ClientInstance& instance_;
  std::map<Endpoint, Watched> masters_;
  Timer timer_;  // Runs while there are any.
};

}  // namespace orbitmq::client
