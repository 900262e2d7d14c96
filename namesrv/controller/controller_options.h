// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/base/endpoint.h"
#include "common/config/config.h"
#include "remoting/access/exposure.h"

namespace orbitmq::controller {

// A controller's options, from the configuration file of mqcontroller or of the hosting NameServer. The names
// are Apache's, although this controller does not use DLedger.
struct ControllerOptions {
  std::string group;
  std::string peers;
  std::string self_id;
  std::string store_path;
  bool elect_unclean_master = false;
  bool notify_broker_role_changed = true;
  int32_t new_cluster_brokers = 0;
};

const OptionTable<ControllerOptions>& ControllerOptionTable();

// The controllers by name.
using Peers = std::map<std::string, Endpoint>;

// Parses controllerDLegerPeers and validates the other options against it. A kInvalidArgument error names the
// key and the remedy.
Result<Peers> PeersOf(const ControllerOptions& options);

// "n0-host:port;n1-host:port", sorted by name.
std::string PeersText(const Peers& peers);
std::vector<Endpoint> AddressesOf(const Peers& peers);

// Adds the hosts of all controllers to `server`. Adds nothing if PeersOf fails.
void AddPeers(const ControllerOptions& options, net::Exposure& server);

}  // namespace orbitmq::controller
