// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/env.h"
#include "remoting/transport/address_list.h"

namespace orbitmq::net {

struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
};

struct HttpServerOptions {
  Endpoint listen;
  Executor* io = nullptr;      // Of kind kIo; owns the connections.
  Executor* worker = nullptr;  // Runs the PathHandler, which may block.
  // If set, other addresses get 403 for every path that `probe` does not answer.
  std::optional<AddressList> clients{};
  // Answers health probes from any address, and returns nullopt for other paths. It runs on `io`, so that a
  // busy worker cannot fail a probe, and must not block.
  std::function<std::optional<HttpResponse>(std::string_view path)> probe{};
};

// A minimal HTTP server for Prometheus and curl. It serves GET and HEAD over HTTP/1.0 and 1.1, one request at
// a time per connection. It uses Env's Network so that it also runs in the simulator (decision 0050).
//
// remoting/http/limits.h bounds the number of connections, the size of a request head, and the time a client
// has to read a response and send a complete request. At the connection limit, a new connection evicts the
// longest-idle one, but an address outside `clients` never evicts one inside it. Malformed requests get 400
// and other methods get 405; both close the connection.
//
// Threads: call Start and the destructor on any thread except that of `io`. The destructor stops listening
// and closes all connections. `handler` runs on `worker`, one request at a time, and must stay valid until
// `worker` has stopped.
class HttpServer final {
 public:
  using PathHandler = UniqueFunction<HttpResponse(std::string_view path)>;
  // Fails with kAlreadyExists, naming the port, if the port is in use.
  static Result<std::unique_ptr<HttpServer>> Start(Env& env, HttpServerOptions options, PathHandler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;
  const Endpoint& local() const { return local_; }

 private:
  struct Core;
  class Session;
  static bool EvictIfFull(Core& core, bool for_listed);
  explicit HttpServer(std::shared_ptr<Core> core) : core_(std::move(core)) {}

  const std::shared_ptr<Core> core_;
  std::unique_ptr<Listener> listener_;
  Endpoint local_;
};

}  // namespace orbitmq::net
