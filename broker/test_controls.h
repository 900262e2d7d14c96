// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/mutex.h"
#include "common/env/env.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

class MasterServices;

// What a TestBroker can do to the broker that it has started (decision 0205). No other broker has this
// object. The commands are:
//
//     clock LEAD_MS     Keep the wall clock this far ahead of the machine's. The lead cannot shrink.
//     fail COUNT CODE   Reject the next COUNT send requests with this response code.
//
// Threads: RejectsSend on any. The other methods are called by one thread at a time, which is not one of the
// broker's.
class TestControls final {
 public:
  // `root` is the data directory.
  TestControls(Env& real_env, std::string root);
  ~TestControls();

  // The Env to run the broker in. Its wall clock leads. Its monotonic clock does not, so that heartbeats,
  // locks and timeouts keep their pace.
  Env& env();
  // For times that are compared with the clock of a peer.
  Env& real_env() { return real_env_; }

  // Called once the broker's services exist. Do not call Run after the broker has begun to shut down.
  void Attach(MasterServices& services) { services_ = &services; }
  // Returns false if the command is invalid or has failed. Blocks until it has taken effect.
  bool Run(std::string_view command);

  // Returns true if `request` is a send that must fail, and has been answered.
  bool RejectsSend(net::ServerRequest& request);

 private:
  class LeadingEnv;
  bool SetLead(Millis lead);
  Status KeepExpiryTime();

  Env& real_env_;
  const std::string root_;
  const std::unique_ptr<LeadingEnv> env_;
  MasterServices* services_ = nullptr;

  Mutex mutex_;
  int32_t failures_left_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  int32_t failure_code_ ORBITMQ_GUARDED_BY(mutex_) = 0;
};

}  // namespace orbitmq::broker
