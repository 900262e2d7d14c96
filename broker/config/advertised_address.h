// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/config/broker_options.h"
#include "common/base/endpoint.h"
#include "common/env/env.h"
#include "common/message/message_codec.h"

namespace orbitmq::broker {

// Checks for brokerIP1 and brokerIP2, the addresses advertised to clients and slaves. Pure functions.

// Accepts an IPv4 or IPv6 literal or a host name (letters, digits, '-', '_', '.', at most 253 bytes).
// Otherwise returns kInvalidArgument.
Status CheckAdvertisedHost(std::string_view host);

// The address at which clients and other servers reach a broker that listens on `port`.
Endpoint AdvertisedEndpoint(const BrokerOptions& options, uint16_t port);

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
