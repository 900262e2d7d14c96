// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/endpoint.h"
#include "common/env/env.h"
#include "remoting/transport/tls.h"
#include "tools/admin/client/admin_connection.h"

namespace orbitmq::tools::console {

struct ConsoleOptions {
  Endpoint listen{"127.0.0.1", 8080};  // Port 0 picks a free port.
  // How to reach the cluster. Its credentials are ignored: requests are signed as the user who has logged in.
  AdminConnection::Options cluster{};
  net::TlsOptions tls{};  // For browsers. Without a certificate, the console serves plain HTTP.
  bool read_only = false;
  // Whether a console that listens beyond loopback serves a cluster without access control.
  bool allow_anonymous = false;
  // Set if the brokers are known to enforce access control. Otherwise the console finds out by itself.
  bool require_login = false;
  // Host names under which browsers may reach the console, besides localhost and that of `listen`.
  std::vector<std::string> allowed_hosts{};
};

// The web console: an HTTP server for a single-page application and its JSON API. It is a client of the
// cluster, like mqadmin. docs/internals/console.md describes the design.
//
// Threads: any. The destructor interrupts the jobs, and waits for requests to the cluster that are in flight.
class Console {
 public:
  // Starts serving, without waiting for the cluster. `env` must be real, and outlive the console. Errors:
  // kAlreadyExists if the port is in use; kInvalidArgument for another bad address or a bad TLS file.
  static Result<std::unique_ptr<Console>> Start(Env& env, ConsoleOptions options);
  virtual ~Console() = default;

  // Such as "http://127.0.0.1:8080".
  virtual const std::string& url() const = 0;
  virtual bool loopback_only() const = 0;
  // Whether the brokers enforce access control. Blocks.
  virtual Result<bool> ProbeAccessControl() = 0;
};

}  // namespace orbitmq::tools::console
