// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/completion.h"
#include "common/base/endpoint.h"
#include "common/env/executor.h"

namespace orbitmq {

// Receives the events of one Connection. All calls are made on the connection's executor.
class ConnectionEvents {
 public:
  virtual ~ConnectionEvents() = default;
  // `input` holds all bytes that have been received but not consumed. Returns the number of leading bytes
  // consumed; the remainder is passed again when more data arrives. Views into `input` are valid only during
  // the call.
  virtual size_t OnInput(std::string_view input) = 0;
  // Called when all pending data has been sent, or when a large PendingBytes falls to the low-water mark.
  virtual void OnDrained() = 0;
  // The final event. `why` is OK if the peer closed the connection gracefully. The connection is no longer
  // usable and may be destroyed, even from within this call.
  virtual void OnClosed(const Status& why) = 0;
};

// A byte stream that is bound to one executor. Destroying it closes the connection without calling OnClosed.
//
// Threads: it is created and used only on executor().
class Connection {
 public:
  virtual ~Connection() = default;
  // Starts reading. Call it once; `events` must outlive the connection.
  virtual void Start(ConnectionEvents* events) = 0;
  // Queues the pieces for sending. Never blocks or fails; OnClosed reports a broken connection.
  virtual void Write(BytesChain pieces) = 0;
  // The number of bytes passed to Write that have not been sent yet.
  virtual size_t PendingBytes() const = 0;
  // Pause and resume calls to OnInput. While paused, the peer's data stays in the kernel (back-pressure).
  virtual void PauseReading() = 0;
  virtual void ResumeReading() = 0;
  // Sends the pending data, for a few seconds at most, and closes the connection. OnClosed follows.
  virtual void CloseAfterFlush() = 0;
  virtual const Endpoint& local() const = 0;
  virtual const Endpoint& remote() const = 0;
  // The common name in the peer's verified TLS certificate. Empty if there is none, or before the handshake.
  virtual std::string certificate_name() const { return {}; }
  virtual Executor& executor() const = 0;

  struct Footprint {
    size_t bytes = 0;  // An upper estimate of the memory beyond that of an idle connection.
    bool handshaking = false;
  };
  // Frees the spare buffers of the TLS layer, if there is one, and returns what it still holds.
  virtual Footprint ShrinkBuffers() { return {}; }
};

class Listener {
 public:
  virtual ~Listener() = default;  // Stops accepting. Accepted connections stay open.
  // The address in use, with the real port if port 0 was requested.
  virtual const Endpoint& local() const = 0;
  // Approximately how many connections the operating system allows this process.
  virtual int64_t connections_max() const { return INT64_MAX; }
};

// Called on the new connection's executor, before any input.
using AcceptHandler = std::shared_ptr<UniqueFunction<void(std::unique_ptr<Connection>)>>;

struct ListenOptions {
  Endpoint address;                  // Port 0 = any free port. Host "" or "0.0.0.0" = every address.
  std::vector<Executor*> executors;  // Must be kIo. New connections are assigned round-robin.
};

// Threads: any.
class Network {
 public:
  virtual ~Network() = default;
  // Returns kAlreadyExists if the port is in use (the error names it), and kIoError for other failures.
  // Blocks for a DNS lookup if the address is a host name.
  virtual Result<std::unique_ptr<Listener>> Listen(const ListenOptions& options, AcceptHandler on_accept) = 0;
  // Resolves the host on another thread and connects; `done` runs on `on`. `timeout` starts when the host is
  // resolved, because a lookup that is slower than `timeout` would otherwise never lead to a connection. The
  // lookup can add up to a minute. Fails with kUnavailable if the connection is refused or times out, or if
  // the host is unreachable or unknown.
  virtual void Connect(const Endpoint& to, Executor& on, Duration timeout,
                       Completion<std::unique_ptr<Connection>> done) = 0;
  // Resolves the host to its IP addresses on another thread. Fails with kUnavailable if the host is unknown.
  // `done` runs on `on`, which must be kIo, or not at all if that executor stops first.
  using LookupHandler = UniqueFunction<void(Result<std::vector<std::string>>)>;
  virtual void LookUp(const std::string& host, Executor& on, LookupHandler done) = 0;
  // Returns whether a Connect has started a DNS lookup of `host` that has not finished.
  virtual bool IsResolving(const std::string& /*host*/) const { return false; }
};

// Returns a suffix for the text of an error that reports a wait for `host`; empty unless DNS is the cause.
inline std::string PendingDnsOf(const Network& network, const std::string& host) {
  return network.IsResolving(host) ? ": DNS resolution of host '" + host + "' has not finished" : "";
}

}  // namespace orbitmq
