// SPDX-License-Identifier: Apache-2.0
#include "common/base/endpoint.h"

#include "common/base/strings.h"

namespace orbitmq {
namespace {

constexpr size_t kHostBytesMax = 255;

Status InvalidAddress(std::string_view text, std::string_view why) {
  return {StatusCode::kInvalidArgument,
          StrCat("address \"", Printable(text), "\": ", why, "; expected host:port or [ipv6]:port")};
}

bool IsHostCharacter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '-' ||
         c == '_' || c == ':' || c == '%';
}

}  // namespace

std::string Endpoint::ToString() const {
  if (host.find(':') != std::string::npos) return StrCat('[', host, "]:", port);
  return StrCat(host, ':', port);
}

Result<Endpoint> ParseEndpoint(std::string_view text) {
  const std::string_view trimmed = Trim(text);
  if (trimmed.find_first_of(", \t\n") != std::string_view::npos)
    return InvalidAddress(text, "addresses are separated by ';'");
  if (trimmed.find("://") != std::string_view::npos)
    return InvalidAddress(text, "a URL scheme is not allowed");
  const size_t colon = trimmed.rfind(':');
  if (colon == std::string_view::npos) return InvalidAddress(text, "missing port");
  std::string_view host = trimmed.substr(0, colon);
  if (host.starts_with('[')) {
    if (!host.ends_with(']')) return InvalidAddress(text, "missing ']' before the port");
    host = host.substr(1, host.size() - 2);
    if (host.find(':') == std::string_view::npos)
      return InvalidAddress(text, "brackets must contain an IPv6 address");
  }
  if (host.empty()) return InvalidAddress(text, "missing host");
  if (host.size() > kHostBytesMax) return InvalidAddress(text, "the host is longer than 255 characters");
  for (const char c : host) {
    if (!IsHostCharacter(c)) return InvalidAddress(text, "invalid character in host");
  }
  const auto port = ParseInt<uint16_t>(trimmed.substr(colon + 1));
  if (!port) return InvalidAddress(text, "the port is not a number in 0..65535");
  return Endpoint{std::string(host), *port};
}

Result<Endpoint> ParseListenAddress(std::string_view text) {
  if (!text.ends_with(":0")) return ParseEndpoint(text);
  auto address = ParseEndpoint(StrCat(text, "1"));
  if (address.ok()) address->port = 0;
  return address;
}

Result<std::vector<Endpoint>> ParseEndpoints(std::string_view text) {
  std::vector<Endpoint> out;
  for (const std::string_view piece : Split(text, ';')) {
    if (IsBlank(piece)) continue;
    auto endpoint = ParseEndpoint(piece);
    if (!endpoint) return endpoint.status();
    out.push_back(*std::move(endpoint));
  }
  if (out.empty()) {
    return Status(StatusCode::kInvalidArgument,
                  "the address list is empty; expected one or more host:port entries separated by ';'");
  }
  return out;
}

}  // namespace orbitmq
