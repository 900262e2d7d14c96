// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "common/base/memory_budget.h"

namespace orbitmq::net {

class ServerConnection;

// Serves a protocol other than remoting on one connection of an RpcServer. The ServerConnection owns the
// session, and applies TLS, the idle timeout, time slices and the memory budgets as for any other peer.
//
// Threads: the connection's I/O executor.
class ProtocolSession {
 public:
  virtual ~ProtocolSession() = default;
  // Consumes all of `input`, which is at most kInputBytesMax long.
  static constexpr size_t kInputBytesMax = size_t{32} << 10;
  virtual void OnInput(std::string_view input) = 0;
  // The memory of requests that have not arrived completely.
  virtual size_t unfinished_bytes() const = 0;
  // The memory of responses that the protocol's flow control is holding back.
  virtual size_t unsent_bytes() const = 0;
  // The memory that handlers hold for responses that they write once the peer has read earlier ones.
  virtual size_t held_bytes() const = 0;
  // An upper estimate of all memory of the session, including the three amounts above.
  virtual size_t memory_bytes() const = 0;
  // The server is about to stop. Tells the peer to finish its requests and to connect again.
  virtual void GoAway() = 0;
  // Passes any batched output to the connection.
  virtual void Flush() = 0;
  // The connection has written all output to its socket.
  virtual void OnDrained() = 0;
  // The connection has had no traffic for a quarter of its idle timeout.
  virtual void OnIdle() = 0;
  // The last call. It may be made from within the session's own call to the connection.
  virtual void OnClosed() = 0;
};

// The connection outlives the session's OnClosed. May be called on several I/O executors concurrently.
using ProtocolFactory = std::function<std::shared_ptr<ProtocolSession>(ServerConnection& connection)>;

// Counts a request of a ProtocolSession against the in-flight limits of its connection and of the server,
// until it is destroyed. Move-only. Threads: any.
class RequestCharge final {
 public:
  RequestCharge() = default;
  RequestCharge(std::shared_ptr<ServerConnection> connection, size_t bytes);
  RequestCharge(RequestCharge&&) noexcept = default;
  RequestCharge& operator=(RequestCharge&&) = delete;
  ~RequestCharge();

  // For a long-polling request, which would otherwise hold the budget for seconds.
  void ReleaseServerShare() { units_.Release(); }

 private:
  std::shared_ptr<ServerConnection> connection_;
  size_t bytes_ = 0;
  MemoryBudget::Units units_;
};

}  // namespace orbitmq::net
