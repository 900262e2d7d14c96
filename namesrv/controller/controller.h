// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/limits/limit_table.h"
#include "namesrv/controller/controller_options.h"
#include "remoting/access/cluster_access.h"
#include "remoting/http/metrics_server.h"
#include "remoting/rpc/server_options.h"

namespace orbitmq::controller {

// The settings that a controller inherits from its host process, which is mqcontroller or a NameServer.
struct ControllerHost {
  std::string bind_address;  // Empty until ResolveBindAddress has chosen one.
  std::string home;          // rocketmqHome.
  std::string config_file;   // Where remote option changes are saved; empty = they last only until restart.
  net::TlsServerSettings tls;
  net::MetricsSettings metrics = net::MetricsSettings::OnPort(5559);
  LimitOptions limits{};
  net::AccessOptions access{};
  // A NameServer's, so that the process has one audit log and one copy of the users. It must outlive the
  // controller.
  net::ClusterAccess* shared_access = nullptr;
  std::vector<ConfigEntry> overrides{};  // The environment variables and --set entries of the process.
};
// The mqcontroller options for bind_address and home.
const OptionTable<ControllerHost>& ControllerHostTable();

net::Exposure ExposureOf(const ControllerOptions& options, const ControllerHost& host);
// Fills in an omitted bindAddress, and returns the result of net::CheckExposure.
Status ResolveBindAddress(const ControllerOptions& options, ControllerHost& host);

// A controller: together with its peers, it elects the master of each replica group and records which
// replicas are in sync. It has no knowledge of topics or routes.
//
// Threads: Start, AwaitPeers and the destructor on any thread except the controller's own executors;
// everything else from any thread. There is nothing to flush at shutdown, so the destructor closes everything
// immediately.
class Controller {
 public:
  // A kInvalidArgument error names the option, kAlreadyExists the port or directory in use, and kCorrupt and
  // kIoError the file.
  static Result<std::unique_ptr<Controller>> Start(Env& env, ControllerOptions options, ControllerHost host);
  virtual ~Controller() = default;

  virtual const Endpoint& local() const = 0;
  // Waits up to two seconds until each peer has responded once or was found unreachable. kInvalidArgument:
  // this controller is new, and a peer's options conflict with its own. A standalone controller then waits
  // for the users (SharedUsers::AwaitCopies). Call it at most once. Blocks the thread, so simulations cannot
  // use it.
  virtual Status AwaitPeers() = 0;
  // The controller's metric families for /metrics, at most one second old.
  virtual std::string Metrics() const = 0;
};

}  // namespace orbitmq::controller
