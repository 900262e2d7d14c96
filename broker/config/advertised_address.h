// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "common/base/endpoint.h"
#include "common/env/env.h"
#include "common/message/message_codec.h"
#include "remoting/access/exposure.h"

namespace orbitmq::broker {

// Checks for brokerIP1 and brokerIP2, the addresses advertised to clients and slaves. Pure functions.

// Accepts an IPv4 or IPv6 literal or a host name (letters, digits, '-', '_', '.', at most 253 bytes).
// Otherwise returns kInvalidArgument.
Status CheckAdvertisedHost(std::string_view host);

// Every address on which the broker listens, that it advertises, or at which it expects a peer.
net::Exposure ExposureOf(const BrokerOptions& options);

// Fills in bindAddress, brokerIP1 and brokerIP2 where they are omitted.
void ResolveAddresses(const ProcessIdentity& identity, BrokerOptions& options);

// The address at which clients and other servers reach a broker that listens on `port`.
Endpoint AdvertisedEndpoint(const BrokerOptions& options, uint16_t port);

// The "host:port" under which the broker is registered. It is identity.address unless Readvertise has changed
// it. Records and message ids keep the original address, as in Apache.
std::string PublishedAddress(const BrokerOptions& options, const BrokerIdentity& identity);

// Removes brokerIP1 and listenPort from the `entries` of a run-time update, so that they are never saved, and
// makes them the published address in `options`. Testcontainers modules do this with Apache's broker, once
// the container engine has chosen the published port. Returns the keys that changed, or kInvalidArgument.
Result<std::vector<std::string>> Readvertise(const BrokerIdentity& identity,
                                             std::vector<ConfigEntry>& entries, BrokerOptions& options);

// The address stored in records and message ids by a broker that listens on `port`. These formats cannot hold
// a host name, so if brokerIP1 is a host name, the machine's IP address is used instead. It is paired with
// `port`, because advertisedPort is mapped only at brokerIP1.
HostAddress StoreHostOf(const BrokerOptions& options, const ProcessIdentity& identity, uint16_t port);

// Returns a warning with a remedy if clients probably cannot reach brokerIP1: a NameServer is remote, but
// brokerIP1 is a loopback address, is in Docker's default bridge (172.17.0.0/16), or is this machine's
// address in another Docker bridge. Otherwise returns nullopt.
std::optional<std::string> AdvertisedAddressWarning(const BrokerOptions& options,
                                                    const ProcessIdentity& identity);

}  // namespace orbitmq::broker
