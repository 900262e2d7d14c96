// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/proxy_protocol.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "common/base/strings.h"
#include "common/message/message_codec.h"

namespace orbitmq::net {
namespace {

using ParsedProxyHeader = std::optional<ProxyHeader>;

// Neither can begin a remoting frame, TLS or HTTP/2.
constexpr std::string_view kTextSignature = "PROXY ";
constexpr std::string_view kBinarySignature("\r\n\r\n\0\r\nQUIT\n", 12);
constexpr size_t kTextHeaderBytesMax = 107;
constexpr size_t kBinaryHeaderBytesMax = 4096;

Status BadProxyHeader(std::string_view why) {
  return {StatusCode::kCorrupt, StrCat("bad PROXY header: ", why)};
}

// A dual-stack balancer maps IPv4 clients into one IPv6 /64, which would count as a single address.
Endpoint ClientEndpoint(HostAddress host, uint16_t port) {
  constexpr uint8_t kMappedPrefix[] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  if (host.ipv6 && std::equal(std::begin(kMappedPrefix), std::end(kMappedPrefix), host.bytes.begin())) {
    std::copy_n(host.bytes.begin() + std::size(kMappedPrefix), 4, host.bytes.begin());
    host.ipv6 = false;
  }
  return {host.IpText(), port};
}

// "PROXY TCP4 SOURCE DESTINATION SOURCE_PORT DESTINATION_PORT\r\n".
Result<ParsedProxyHeader> ParseTextHeader(std::string_view input) {
  const size_t end = input.substr(0, kTextHeaderBytesMax).find("\r\n");
  if (end == std::string_view::npos) {
    if (input.size() < kTextHeaderBytesMax) return ParsedProxyHeader();
    return BadProxyHeader("the line is too long");
  }
  const std::string_view line = input.substr(0, end);
  const std::vector<std::string_view> words = Split(line, ' ');
  ProxyHeader header{.bytes = end + 2};
  if (words.size() > 1 && words[1] == "UNKNOWN") return ParsedProxyHeader(header);
  if (words.size() != 6 || (words[1] != "TCP4" && words[1] != "TCP6")) return BadProxyHeader(Printable(line));
  const Result<HostAddress> host = ParseHostAddress(words[2], 0);
  const std::optional<uint16_t> port = ParseInt<uint16_t>(words[4]);
  if (!host.ok() || !port) return BadProxyHeader(Printable(line));
  header.client = ClientEndpoint(*host, *port);
  return ParsedProxyHeader(header);
}

Result<ParsedProxyHeader> ParseBinaryHeader(std::string_view input) {
  constexpr uint8_t kLocalCommand = 0x20;
  constexpr uint8_t kProxyCommand = 0x21;
  constexpr uint8_t kTcpOverIpv4 = 0x11;
  constexpr uint8_t kTcpOverIpv6 = 0x21;
  ByteReader in(input);
  (void)in.ReadBytes(kBinarySignature.size());
  const auto command = in.Read<uint8_t>();
  const auto transport = in.Read<uint8_t>();
  const auto length = in.Read<uint16_t>();
  if (!in.ok()) return ParsedProxyHeader();
  ProxyHeader header{.bytes = in.position() + length};
  if (command != kLocalCommand && command != kProxyCommand)
    return BadProxyHeader("unknown version or command");
  if (header.bytes > kBinaryHeaderBytesMax) return BadProxyHeader("it exceeds 4 KiB; send fewer extensions");
  if (input.size() < header.bytes) return ParsedProxyHeader();
  if (command == kLocalCommand || (transport != kTcpOverIpv4 && transport != kTcpOverIpv6))
    return ParsedProxyHeader(header);
  HostAddress host;
  host.ipv6 = transport == kTcpOverIpv6;
  ByteReader addresses(in.ReadBytes(length));
  const std::string_view source = addresses.ReadBytes(host.ipv6 ? 16 : 4);
  (void)addresses.ReadBytes(source.size());
  const auto port = addresses.Read<uint16_t>();
  (void)addresses.Read<uint16_t>();
  if (!addresses.ok()) return BadProxyHeader("its addresses are truncated");
  std::ranges::copy(source, host.bytes.begin());
  header.client = ClientEndpoint(host, port);
  return ParsedProxyHeader(header);
}

}  // namespace

Result<std::optional<ProxyHeader>> ParseProxyHeader(std::string_view input) {
  if (input.starts_with(kTextSignature)) return ParseTextHeader(input);
  if (input.starts_with(kBinarySignature)) return ParseBinaryHeader(input);
  if (kTextSignature.starts_with(input) || kBinarySignature.starts_with(input)) return ParsedProxyHeader();
  return Status(StatusCode::kCorrupt,
                "missing PROXY header; make the load balancer send it, or remove its address from "
                "proxyProtocolAddresses (grpcProxyProtocolAddresses for the gRPC port)");
}

void ProxiedConnection::ReadHeader(MonoTime now, UniqueFunction<void(const Status&)> then) {
  after_header_ = std::move(then);
  deadline_ = executor().PostAt(now + kHeaderTimeout, [this] {
    EndHeader({StatusCode::kTimeout, "no PROXY header has arrived within 10 s"});
  });
  raw_->Start(this);
}

void ProxiedConnection::EndHeader(const Status& status) {
  deadline_.Cancel();
  std::exchange(after_header_, {})(status);
}

size_t ProxiedConnection::OnInput(std::string_view input) {
  if (events_ != nullptr) return events_->OnInput(input);
  const Result<ParsedProxyHeader> parsed = ParseProxyHeader(input);
  if (parsed.ok() && !*parsed) return 0;
  if (parsed.ok() && (*parsed)->client) remote_ = *(*parsed)->client;
  const Lifetime::Watch lifetime = lifetime_.watch();
  EndHeader(parsed.status());
  if (lifetime.expired()) return input.size();
  const size_t header_bytes = (*parsed)->bytes;
  return header_bytes + (header_bytes == input.size() ? 0 : events_->OnInput(input.substr(header_bytes)));
}

void ProxiedConnection::OnDrained() {
  if (events_ != nullptr) events_->OnDrained();
}

void ProxiedConnection::OnClosed(const Status& why) {
  if (events_ != nullptr) return events_->OnClosed(why);
  EndHeader({StatusCode::kUnavailable, "the peer closed the connection"});
}

}  // namespace orbitmq::net
