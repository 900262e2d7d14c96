// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "namesrv/namesrv_options.h"

namespace orbitmq::namesrv {

// A NameServer: tracks which brokers are alive and which topics they serve, and serves these routes to
// clients. Only the KV config is persistent. After a restart, the NameServer rebuilds everything else from
// the brokers' next registrations. It may also host a controller, which shares no state with the routes.
//
// Threads: Start and the destructor on any thread except the NameServer's own executors; everything else from
// any thread. The destructor closes all connections immediately; Shutdown sends pending replies first.
class Namesrv {
 public:
  // Starts listening and serving. A kAlreadyExists error names the port in use; kCorrupt and kIoError name
  // the KV config file.
  static Result<std::unique_ptr<Namesrv>> Start(Env& env, NamesrvOptions options);
  virtual ~Namesrv() = default;

  // The address in use, with the real port if port 0 was requested.
  virtual const Endpoint& local() const = 0;
  // Calls Controller::AwaitPeers of an embedded controller, and SharedUsers::AwaitCopies.
  virtual Status AwaitControllers() = 0;
  // Sends pending replies and closes all connections. `done` runs on an executor of this object. Destroy this
  // object only after that call has returned.
  virtual void Shutdown(Completion<Done> done) = 0;
};

}  // namespace orbitmq::namesrv
