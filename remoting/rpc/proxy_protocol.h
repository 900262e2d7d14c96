// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "common/env/lifetime.h"
#include "common/env/network.h"
#include "remoting/transport/connection_layer.h"

namespace orbitmq::net {

// What a load balancer sends before a client's first byte, in version 1 or 2 of HAProxy's PROXY protocol.
struct ProxyHeader {
  size_t bytes = 0;
  std::optional<Endpoint> client{};  // Absent for the balancer's own connections, such as health checks.
};
// Parses the start of a connection. Returns nullopt if it needs more input, and kCorrupt for a header that is
// missing, malformed or larger than 4 KiB. Extensions (TLVs) are skipped.
Result<std::optional<ProxyHeader>> ParseProxyHeader(std::string_view input);

// Removes the PROXY header from an accepted connection, and reports the client's address as remote(). The
// header is mandatory: if a balancer could omit it, its clients could send their own.
//
// Threads: the connection's executor.
class ProxiedConnection final : public ConnectionLayer {
 public:
  static constexpr Duration kHeaderTimeout = std::chrono::seconds(10);

  explicit ProxiedConnection(std::unique_ptr<Connection> raw)
      : ConnectionLayer(std::move(raw)), remote_(raw_->remote()) {}
  // `then` runs once, in a later task. After OK it must start or destroy this connection, and after an error
  // destroy it. Errors: kCorrupt, kTimeout, or kUnavailable if the peer has closed the connection.
  void ReadHeader(MonoTime now, UniqueFunction<void(const Status&)> then);

  void Start(ConnectionEvents* events) override { events_ = events; }
  const Endpoint& remote() const override { return remote_; }

  size_t OnInput(std::string_view input) override;
  void OnDrained() override;
  void OnClosed(const Status& why) override;

 private:
  // May destroy this object.
  void EndHeader(const Status& status);

  Endpoint remote_;
  UniqueFunction<void(const Status&)> after_header_;
  ConnectionEvents* events_ = nullptr;
  Timer deadline_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::net
