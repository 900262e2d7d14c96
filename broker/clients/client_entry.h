// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// A client, as described by its last heartbeat.
struct ClientEntry {
  // Empty without authentication. Different users' clients may have the same id.
  std::string_view user() const { return principal == nullptr ? std::string_view() : principal->user(); }

  std::shared_ptr<net::Peer> peer;
  std::string client_id;
  proto::Language language = proto::Language::kUnknown;
  int32_t version = 0;
  MonoTime last_heartbeat;
  WallTime last_heartbeat_wall;
  net::PrincipalRef principal{};  // Null without authentication.
  // A gRPC client has an entry for each endpoint that its calls reach. Only one with its Telemetry stream can
  // pass requests on to it.
  bool grpc = false;
  bool reachable = true;
  bool uses_transactions = true;  // False for a gRPC client that may have no transaction checker.
};

// Combines the entries of each gRPC client into one, which is reachable if any is.
std::vector<ClientEntry> OnePerClient(std::vector<ClientEntry> entries);

}  // namespace orbitmq::broker
