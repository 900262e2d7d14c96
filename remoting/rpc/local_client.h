// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "common/base/completion.h"
#include "common/env/network.h"
#include "remoting/protocol/command.h"

namespace orbitmq::net {

struct LocalClientOptions {
  // The peer address that handlers and the access check see, such as the address of a front end's own client.
  Endpoint remote{};
  // The user whom the front end has authenticated, or empty. The server accepts this connection's requests as
  // that user's, without a signature.
  std::string user{};
  // Tells apart clients that share `remote`, so that each has its own share of the limits. May be empty.
  std::string name{};
  // The server's I/O executor on which the connection runs. If null, the server chooses one.
  Executor* io = nullptr;
  // Receives the requests that the server sends to this peer, such as transaction checks and rebalance
  // notifications. Reply to a two-way request with LocalClient::Respond. If null, such requests time out at
  // the server.
  UniqueFunction<void(proto::Command)> on_request{};
  // Called once when the connection closes for any reason. May be null.
  Task on_closed{};
};

// A connection to an RpcServer of this process that needs no socket; see RpcServer::NewLocalClient. It lets
// another front end, such as a protocol translator, act for one of its own clients. The server treats it like
// any other connection: the same handlers, access check, acknowledgement rules and memory budgets apply, and
// closing it unregisters its producers and consumers. Its requests count against the server's request memory
// but never wait for it, so the front end must apply that limit to its own clients.
//
// Threads: any. All callbacks run on one io executor of the server, never inside a call of this class, and
// must not block. Destroy the client before that executor; destroying it closes the connection.
class LocalClient final {
 public:
  class Pipe;
  // Called by RpcServer. `accept` receives the server's end of the connection on `io`. `queued_bytes_max`
  // limits the requests that the server has not read yet.
  LocalClient(const Clock& clock, Executor& io, size_t queued_bytes_max, LocalClientOptions options,
              UniqueFunction<void(std::unique_ptr<Connection>)> accept);
  ~LocalClient();
  LocalClient(const LocalClient&) = delete;
  LocalClient& operator=(const LocalClient&) = delete;

  // `done` receives the response regardless of its code. Errors before the request is submitted: the encoding
  // error, kBusy while the server applies back-pressure, or kUnavailable if the connection is closed. Errors
  // afterwards: kUnknown if the call times out or the connection closes. kCancelled means that the executor
  // has stopped.
  void Call(proto::Command request, Duration timeout, Completion<proto::Command> done);
  // Like a one-way request on a socket, it is dropped silently if it cannot be submitted.
  void Oneway(proto::Command request);
  // Responds to the server's request with this opaque.
  void Respond(Opaque opaque, proto::Command response);

 private:
  std::shared_ptr<Pipe> pipe_;
};

}  // namespace orbitmq::net
