// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/env/network.h"
#include "remoting/transport/connection_layer.h"
#include "remoting/transport/unauthenticated_peers.h"

namespace orbitmq::net {

// Wraps an accepted connection, below TLS, and charges it to UnauthenticatedPeers until its peer has
// authenticated. It also delays the TLS handshake while too many are in progress, and enforces its deadline.
// A connection that it closes gets OnClosed with kResourceExhausted.
//
// Threads: the connection's executor.
class GuardedConnection final : public ConnectionLayer {
 public:
  static constexpr Duration kHandshakeTimeout = std::chrono::seconds(10);

  struct Options {
    std::shared_ptr<UnauthenticatedPeers> peers;
    size_t connections_max = SIZE_MAX;  // See UnauthenticatedPeers::Add.
    bool accepts_tls = false;
    bool requires_tls = false;  // The deadline then runs before the first byte too.
  };
  GuardedConnection(const Clock& clock, Options options, std::unique_ptr<Connection> raw);
  ~GuardedConnection() override { Release(); }

  // Returns what the layers above hold, or nullopt once they have abandoned the connection. Set it before
  // Start.
  using Meter = UniqueFunction<std::optional<Footprint>()>;
  void SetMeter(Meter meter) { meter_ = std::move(meter); }
  // Reads the meter, which also happens after each input. Returns false if the connection is being closed.
  bool Measure();
  // The peer has completed a public query. From now on only its buffers are charged.
  void MarkServed() { counted_ = false; }
  // The peer has authenticated. From now on this object only forwards.
  void Release();

  void Start(ConnectionEvents* events) override;

  size_t OnInput(std::string_view input) override;
  void OnDrained() override;
  void OnClosed(const Status& why) override;

 private:
  enum class State : uint8_t { kNew, kWaitingForHandshake, kHandshaking, kOpen, kReleased, kClosed };

  size_t Forward(std::string_view input);
  void BeginHandshakeOrWait();
  void StartDeadline();
  bool Charge(size_t buffer_bytes);
  // May destroy this object.
  void Close(std::string_view why);

  const Clock& clock_;
  Options options_;  // `peers` is null after Release.
  UnauthenticatedPeers::Id id_ = 0;
  UnauthenticatedPeers::Usage charged_;
  Meter meter_;
  ConnectionEvents* events_ = nullptr;
  State state_ = State::kNew;
  bool counted_ = true;
  bool encrypted_ = false;
  bool evicted_ = false;
  size_t buffer_bytes_ = 0;    // At the last measurement.
  size_t leftover_bytes_ = 0;  // The memory in which `raw_` keeps unconsumed input.
  std::string hello_;          // The input that has arrived while the handshake waits.
  MonoTime waiting_since_{};
  Timer deadline_;
  Timer retry_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::net
