// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/controller_options.h"

#include <set>

#include "common/base/limits.h"
#include "common/base/strings.h"

namespace orbitmq::controller {
namespace {

// Apache's keys for its own Raft libraries, thread pools and scans.
constexpr std::string_view kIgnoredControllerKeys[] = {
    "controllerRequestThreadPoolQueueCapacity",
    "controllerThreadPoolNums",
    "electMasterMaxRetryCount",
    "isProcessReadEvent",
    "mappedFileSize",
    "processReadEvent",
    "scanInactiveMasterInterval",
};

constexpr RejectedKey kRejectedControllerKeys[] = {
    {"controllerType", "DLedger",
     "jRaft options are not supported: list the controllers in controllerDLegerPeers and remove this line"},
};

constexpr std::string_view kPeersExample = "for example n0-10.0.0.1:9878;n1-10.0.0.2:9878;n2-10.0.0.3:9878";

Status BadPeers(std::string_view reason) {
  return {StatusCode::kInvalidArgument, StrCat("controllerDLegerPeers: ", reason)};
}

Result<Peers> ParsePeers(std::string_view text) {
  Peers peers;
  std::set<Endpoint> addresses;
  for (const std::string_view piece : Split(text, ';')) {
    const std::string_view entry = Trim(piece);
    if (entry.empty()) continue;
    const size_t dash = entry.find('-');
    const std::string_view name = entry.substr(0, dash);
    if (dash == entry.npos || name.empty() || name.find_first_of(":/") != name.npos) {
      return BadPeers(
          StrCat("'", Printable(entry), "' is not of the form name-host:port; use ", kPeersExample));
    }
    const auto at = ParseEndpoint(entry.substr(dash + 1));
    if (!at.ok()) return BadPeers(at.status().text());
    if (at->host == "0.0.0.0" || at->host == "::" || at->port == 0) {
      return BadPeers(StrCat("'", entry, "' must be an address at which the other controllers can reach it"));
    }
    if (!peers.emplace(name, *at).second) return BadPeers(StrCat("the name ", name, " occurs twice"));
    if (!addresses.insert(*at).second) return BadPeers(StrCat(at->ToString(), " occurs twice"));
  }
  if (peers.empty()) return BadPeers(StrCat("is empty; list all controllers, ", kPeersExample));
  if (peers.size() % 2 == 0 || peers.size() > limits::kControllersMax) {
    return BadPeers(StrCat("lists ", peers.size(),
                           " controllers; list 1, 3, 5 or 7. An even number tolerates no more failures than "
                           "the odd number below it"));
  }
  return peers;
}

}  // namespace

const OptionTable<ControllerOptions>& ControllerOptionTable() {
  using C = ControllerOptions;
  static const OptionTable<C> table(
      {TextOption<&C::group>(
           "controllerDLegerGroup", Reload::kNo,
           "The name of the controller group. It must be the same on every controller in the group."),
       TextOption<&C::peers>(
           "controllerDLegerPeers", Reload::kNo,
           "All controllers of the group, as name-host:port entries separated by ';'. The list must be the "
           "same on every controller. Brokers and tools connect to the same ports."),
       TextOption<&C::self_id>("controllerDLegerSelfId", Reload::kNo,
                               "The name of this controller in controllerDLegerPeers."),
       TextOption<&C::store_path>("controllerStorePath", Reload::kNo,
                                  "The controller's data directory. If empty, controller/NAME under "
                                  "rocketmqHome is used, where NAME is controllerDLegerSelfId."),
       BoolOption<&C::elect_unclean_master>(
           "enableElectUncleanMaster", Reload::kYes,
           "Whether a replica outside the in-sync set may be elected master when no in-sync replica is "
           "alive. Such an election can lose acknowledged messages."),
       BoolOption<&C::notify_broker_role_changed>(
           "notifyBrokerRoleChanged", Reload::kYes,
           "Whether the controller notifies brokers of an election immediately. Otherwise brokers discover "
           "the new master at their next poll."),
       IntOption<&C::new_cluster_brokers>(
           "newClusterBrokers", {0, 1000}, Reload::kNo,
           "How many brokers the cluster's first leader waits for before it raises the format level to their "
           "initialFormatLevel, which it does only if all have started on empty directories. With 0, the "
           "first broker is enough.")},
      kIgnoredControllerKeys, kRejectedControllerKeys);
  return table;
}

Result<Peers> PeersOf(const ControllerOptions& options) {
  auto peers = ParsePeers(options.peers);
  if (!peers.ok()) return peers;
  if (!peers->contains(options.self_id)) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("controllerDLegerSelfId: '", Printable(options.self_id),
                         "' is not one of the names in controllerDLegerPeers (", PeersText(*peers), ")"));
  }
  if (options.group.empty()) {
    return Status(
        StatusCode::kInvalidArgument,
        "controllerDLegerGroup: is empty; set the same group name on all controllers, such as group1");
  }
  return peers;
}

std::string PeersText(const Peers& peers) {
  std::string text;
  for (const auto& [name, at] : peers) StrAppend(text, text.empty() ? "" : ";", name, "-", at.ToString());
  return text;
}

std::vector<Endpoint> AddressesOf(const Peers& peers) {
  std::vector<Endpoint> addresses;
  for (const auto& [name, address] : peers) addresses.push_back(address);
  return addresses;
}

void AddPeers(const ControllerOptions& options, net::Exposure& server) {
  const auto peers = PeersOf(options);
  if (!peers.ok()) return;
  server.advertised_host = peers->at(options.self_id).host;
  for (const auto& [name, address] : *peers) server.AddHost("controllerDLegerPeers", address.host);
}

}  // namespace orbitmq::controller
