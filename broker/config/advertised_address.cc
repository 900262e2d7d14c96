// SPDX-License-Identifier: Apache-2.0
#include "broker/config/advertised_address.h"

#include <algorithm>
#include <iterator>

#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "remoting/transport/address_list.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kHostNameBytesMax = 253;  // RFC 1035, without the last dot.

// The first two octets of an IPv4 address, such as "172.17.". Docker bridges are /16 networks by default.
std::string_view NetworkOf(std::string_view host) {
  if (!ParseHostAddress(host, 0).ok()) return {};
  const size_t dot = host.find('.', host.find('.') + 1);
  return dot == std::string_view::npos ? std::string_view() : host.substr(0, dot + 1);
}

bool IsDockerBridge(std::string_view host, const ProcessIdentity& identity) {
  return host.starts_with("172.17.") ||
         std::ranges::find(identity.bridge_ips, host) != identity.bridge_ips.end();
}

// Container engines resolve service names with an underscore.
bool IsHostNameByte(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '.' ||
         c == '_';
}

}  // namespace

Status CheckAdvertisedHost(std::string_view host) {
  if (ParseHostAddress(host, 0).ok()) return {};
  // Treat a name with only digits and dots as a mistyped IP address.
  const bool all_digits =
      std::ranges::all_of(host, [](char c) { return c == '.' || (c >= '0' && c <= '9'); });
  const bool name = !host.empty() && host.size() <= kHostNameBytesMax && !all_digits && host.front() != '-' &&
                    host.front() != '.' && std::ranges::all_of(host, IsHostNameByte);
  if (name) return {};
  return {StatusCode::kInvalidArgument,
          StrCat("'", Printable(host), "' is neither an IP address nor a host name")};
}

net::Exposure ExposureOf(const BrokerOptions& options) {
  net::Exposure broker{.access = options.access,
                       .tls = options.tls,
                       .bind_address = options.bind_address,
                       .metrics_host = options.metrics.own_host(),
                       .advertised_host = options.broker_ip1,
                       .plaintext_replication = options.ha_plain_text_enable,
                       .prefers_loopback = !options.embedded_namesrv_addr.empty()};
  broker.AddHost("brokerIP1", options.broker_ip1);
  broker.AddHost("brokerIP2", options.broker_ip2);
  broker.AddEndpoints("externalAddress", options.external_address);
  broker.AddEndpoints("namesrvAddr", options.namesrv_addr);
  broker.AddEndpoints("haMasterAddress", options.ha_master_address);
  if (options.enable_controller_mode) broker.AddEndpoints("controllerAddr", options.controller_addr);
  return broker;
}

void ResolveAddresses(const ProcessIdentity& identity, BrokerOptions& options) {
  if (options.bind_address.empty()) options.bind_address = net::DefaultBindAddress(ExposureOf(options));
  // Message ids cannot hold a host name, and the broker must listen where they lead.
  if (options.bind_address == "localhost") options.bind_address = "127.0.0.1";
  if (options.broker_ip1.empty())
    options.broker_ip1 = net::IsWildcard(options.bind_address) ? identity.ip : options.bind_address;
  if (options.broker_ip2.empty()) options.broker_ip2 = options.broker_ip1;
}

Endpoint AdvertisedEndpoint(const BrokerOptions& options, uint16_t port) {
  return {options.broker_ip1,
          options.advertised_port > 0 ? static_cast<uint16_t>(options.advertised_port) : port};
}

std::string PublishedAddress(const BrokerOptions& options, const BrokerIdentity& identity) {
  return options.readvertised_address.empty() ? identity.address : options.readvertised_address;
}

Result<std::vector<std::string>> Readvertise(const BrokerIdentity& identity,
                                             std::vector<ConfigEntry>& entries, BrokerOptions& options) {
  const auto sets_address = [](const ConfigEntry& entry) {
    return entry.key == "brokerIP1" || entry.key == "listenPort";
  };
  std::vector<ConfigEntry> taken;
  std::ranges::copy_if(entries, std::back_inserter(taken), sets_address);
  std::erase_if(entries, sets_address);
  const int32_t previous_port = options.listen_port;
  const ConfigReport report = ApplyConfig({BrokerOptionTable().Bind(options)}, taken, ApplyMode::kStart);
  if (Status applied = report.status(); !applied.ok()) return applied;
  if (report.changed.empty()) return report.changed;
  if (Status valid = CheckAdvertisedHost(options.broker_ip1); !valid.ok()) return valid.Annotate("brokerIP1");
  auto address = ParseEndpoint(PublishedAddress(options, identity));
  if (!address.ok()) return address.status();
  address->host = options.broker_ip1;
  if (options.listen_port != previous_port) {
    if (options.listen_port == 0)
      return Status(StatusCode::kInvalidArgument, "listenPort: clients cannot connect to port 0");
    address->port = static_cast<uint16_t>(options.listen_port);
    options.advertised_port = 0;
  }
  options.readvertised_address = address->ToString();
  return report.changed;
}

HostAddress StoreHostOf(const BrokerOptions& options, const ProcessIdentity& identity, uint16_t port) {
  const Endpoint advertised = AdvertisedEndpoint(options, port);
  if (auto host = ParseHostAddress(advertised.host, advertised.port); host.ok()) return *host;
  if (auto host = ParseHostAddress(identity.ip, port); host.ok()) return *host;
  HostAddress none;
  none.port = port;
  return none;
}

std::optional<std::string> AdvertisedAddressWarning(const BrokerOptions& options,
                                                    const ProcessIdentity& identity) {
  const std::string& advertised = options.broker_ip1;
  const bool loopback = net::IsLoopback(advertised);
  if (!loopback && !IsDockerBridge(advertised, identity)) return std::nullopt;
  const auto nameservers = ParseEndpoints(options.namesrv_addr);
  if (!nameservers.ok()) return std::nullopt;  // No NameServer is configured.
  const auto remote = std::ranges::find_if(*nameservers, [&](const Endpoint& server) {
    return !net::IsLoopback(server.host) && (loopback || NetworkOf(server.host) != NetworkOf(advertised));
  });
  if (remote == nameservers->end()) return std::nullopt;
  return StrCat("the NameServer ", remote->ToString(), " will advertise this broker to clients as ",
                advertised,
                loopback ? ", a loopback address that other machines cannot reach"
                         : ", which looks like a Docker bridge address that other machines cannot reach",
                "; set brokerIP1 to an address or host name that clients can reach");
}

}  // namespace orbitmq::broker
