// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"

namespace orbitmq {

// A host name or IP address (IPv6 without brackets), and a TCP port.
struct Endpoint {
  std::string host;
  uint16_t port = 0;
  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
  // Returns "host:port"; an IPv6 address is written "[::1]:9876".
  std::string ToString() const;
};

// Accepts "host:port", "[v6]:port" and, for Java peers, "v6-without-brackets:port" (split at the last colon).
// On kInvalidArgument, the error quotes the input and describes the problem.
Result<Endpoint> ParseEndpoint(std::string_view text);
// Like ParseEndpoint, but also accepts port 0, with which a server picks a free port.
Result<Endpoint> ParseListenAddress(std::string_view text);
// Parses a list such as "a:1;b:2" (namesrvAddr). Empty entries are skipped; an empty list is
// kInvalidArgument.
Result<std::vector<Endpoint>> ParseEndpoints(std::string_view text);

}  // namespace orbitmq
