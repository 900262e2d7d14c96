// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/completion.h"
#include "common/base/endpoint.h"
#include "common/env/env.h"
#include "remoting/transport/tls.h"

namespace orbitmq::tools::console {

using NameValues = std::vector<std::pair<std::string, std::string>>;

struct WebRequest {
  std::string method{};
  std::vector<std::string> path{};               // The segments between slashes, decoded. Empty for "/".
  NameValues query{};                            // Decoded.
  std::map<std::string, std::string> headers{};  // With lower-case names.
  std::string body{};
  std::string peer{};  // The client's IP address.

  // Empty if the header is absent. `name` must be in lower case.
  std::string Header(const std::string& name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? std::string() : found->second;
  }
};

struct WebResponse {
  int status = 200;
  NameValues headers{};
  std::string body{};
};

// Sends the response. Call it once, on any thread, before the server is destroyed.
using Responder = UniqueFunction<void(WebResponse response)>;

// An HTTP server on libevent's evhttp, with a thread of its own. It needs a real Env.
// Threads: the handler runs on the server's thread and must not block.
class WebServer {
 public:
  struct Options {
    Endpoint listen{};                       // Port 0 picks a free port.
    std::shared_ptr<net::TlsContext> tls{};  // Null for plain HTTP.
    UniqueFunction<void(WebRequest request, Responder respond)> handler{};
  };
  // Binds the port. Requests wait until Serve. Errors: kAlreadyExists if the port is in use, and otherwise
  // kInvalidArgument.
  static Result<std::unique_ptr<WebServer>> Listen(Env& env, Options options);
  virtual ~WebServer() = default;

  virtual void Serve() = 0;
  virtual uint16_t port() const = 0;
  virtual bool loopback_only() const = 0;
};

}  // namespace orbitmq::tools::console
