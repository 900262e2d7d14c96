// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/observing.h"
#include "orbitmq/time.h"

namespace orbitmq {

enum class ClientLogLevel : uint8_t { kDebug, kInfo, kWarn, kError };

// Receives one log line without a newline: "message key=value ...". A line never contains a message body or a
// credential. The SDK calls the callback on any of its threads, on several at a time, and in destructors that
// wait. It must not block and must not call the SDK.
using ClientLogCallback = std::function<void(ClientLogLevel level, std::string_view line)>;

// TLS for the connections to NameServers and brokers. The paths name PEM files; an empty path is not used.
struct ClientTlsOptions {
  bool enabled = false;
  std::string trusted_ca_path;  // Empty = the system's trusted certificates.
  std::string certificate_path;
  std::string private_key_path;
  std::string private_key_password;
  // Check the server's certificate chain and host name. Switch this off only in tests.
  bool verify_peer = true;
};

// Who the client is, for servers with access control. This version cannot sign requests: if any member is
// set, Start() fails with kNotSupported, so that no application believes that it has been authenticated.
struct ClientCredentials {
  std::string access_key{};
  std::string secret_key{};
  std::string security_token{};  // Only for temporary credentials.
};

// Options that producers and consumers have in common. Clients of one process with the same client id share
// connections, routes and heartbeats. They must agree on all options except `log` and those after it.
//
// Threads: all clients of a process share one thread for their connections. Each producer has one more thread
// for its callbacks, which starts with the first asynchronous send. Each consumer has threads that run its
// listener. All these threads block all signals, and they have ended when the destructor of the last client
// has returned.
//
// fork(): clients stay with the parent process. In the child process, every call of such a client fails at
// once with kFailedPrecondition, and its destructor does nothing. The child can start new clients. The same
// holds for daemon(), because it forks. A child that is forked inside a callback or listener must end with
// exec or _exit.
struct ClientOptions {
  // All NameServers: "host:port;host:port". A host is a name, an IPv4 address or an IPv6 address in brackets.
  // Empty = take the environment variable NAMESRV_ADDR.
  std::string namesrv_addr;
  // The address in the client id. Empty = the first address of this machine that is not loopback.
  std::string client_ip;
  // The client id is client_ip@instance_name. "DEFAULT" becomes pid#number. Clients with the same options get
  // the same number, but a second member of the same group gets a new one, so you need not name members.
  // Clients with a name of your own must have the same options: Start() refuses a client that differs from
  // the first one with this name, and its error names the option.
  std::string instance_name = "DEFAULT";
  // Appended to the client id as @unit_name. Empty = none.
  std::string unit_name;
  // Time limit of one request that is neither a send nor a pull; 1 ms .. 1 day.
  Millis request_timeout{3000};
  // How often the client asks for routes, sends heartbeats to brokers, and commits offsets; 1 s .. 1 day
  // each.
  Millis route_poll_interval{30000};
  Millis heartbeat_interval{30000};
  Millis offset_persist_interval{5000};
  ClientTlsOptions tls;
  ClientCredentials credentials{};
  // The log of this client. Lines about shared connections go to all clients that share them. Unset = no log:
  // the SDK never writes to a stream or file by itself. The SDK does not call `log` after the client's
  // destructor has returned. It logs a repeated warning once a minute, with a count.
  ClientLogCallback log;
  ClientLogLevel log_level = ClientLogLevel::kInfo;
  // See orbitmq/observing.h. Producers use the first list, consumers the second; no entry may be empty. Keep
  // what hooks and `metrics` use alive as long as what the client's callbacks or listener use.
  std::vector<SendHook> send_hooks{};
  std::vector<ConsumeHook> consume_hooks{};
  TraceOptions trace{};
  // Gets the figures of this client every `metrics_interval` (100 ms .. 1 day). Unset = nothing is counted.
  MetricsCallback metrics{};
  Millis metrics_interval{10000};
};

}  // namespace orbitmq
