// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/cluster/controller_search.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/cluster/properties_view.h"

namespace orbitmq::tools {
namespace {

constexpr Duration kElectionWait = std::chrono::seconds(2);
constexpr Millis kLeaderPollInterval{100};
// These commands matter most when a host is down, so use a short timeout while there are other servers to
// try.
constexpr Duration kProbeTimeout = std::chrono::seconds(1);

// Queries servers[index]. Only the last server gets the full timeout.
template <class Method>
Result<AdminConnection::ValueOf<Method>> QueryCandidate(AdminConnection& admin, Method method,
                                                        const std::vector<Endpoint>& servers, size_t index) {
  const Duration full_timeout = admin.timeout();
  if (index + 1 < servers.size()) admin.set_timeout(std::min(full_timeout, kProbeTimeout));
  auto response = admin.Call(method, servers[index]);
  admin.set_timeout(full_timeout);
  return response;
}

void RecordResponse(ControllerState& controller, Result<proto::GetMetaDataResponseHeader> response) {
  controller.probe_status = response.status();
  if (response.ok()) controller.metadata = *std::move(response);
}

// Queries each controller in turn, and the leader that it names, until one reports that it is the leader.
// Returns the controllers that were queried.
std::vector<ControllerState> SearchLeader(AdminConnection& admin, std::vector<Endpoint> candidates) {
  std::vector<ControllerState> queried;
  const size_t given = candidates.size();
  for (size_t i = 0; i < candidates.size(); ++i) {
    queried.push_back({.address = candidates[i]});
    RecordResponse(queried.back(),
                   QueryCandidate(admin, &net::AdminStub::GetControllerMetadata, candidates, i));
    if (queried.back().is_leader()) break;
    const auto named = ParseEndpoint(queried.back().metadata.controller_leader_address);
    if (i < given && named.ok() && std::ranges::find(candidates, *named) == candidates.end()) {
      candidates.push_back(*named);
    }
  }
  return queried;
}

Status ProbeFailure(const ControllerState& queried) {
  if (queried.probe_status.code() != StatusCode::kNotSupported)
    return NoControllerReachable(queried.probe_status);
  return queried.probe_status.Annotate(
      StrCat(queried.address.ToString(), " is not a controller; if it is a NameServer, specify it with -n"));
}

// Returns true if the responding controller is `peer`. Compares ids, because the addresses may differ.
bool IsPeer(const ControllerState& responder, const ControllerState& peer) {
  if (!responder.probe_status.ok() || peer.name.empty()) return false;
  return responder.metadata.self_id == peer.name ||
         (responder.is_leader() && responder.metadata.controller_leader_id == peer.name);
}

std::vector<Endpoint> RankBrokers(const proto::ClusterInfo& view, const ReplicaGroupFilter& filter) {
  std::multimap<int, Endpoint> ranked;
  for (const auto& [name, broker] : view.broker_addr_table) {
    const int rank = name == filter.broker_name                           ? 0
                     : broker.cluster == filter.cluster_name.value_or("") ? 1
                                                                          : 2;
    for (const auto& [id, address] : broker.broker_addrs) {
      if (auto endpoint = ParseEndpoint(address); endpoint.ok()) ranked.emplace(rank, *std::move(endpoint));
    }
  }
  std::vector<Endpoint> brokers;
  for (const auto& [rank, endpoint] : ranked) brokers.push_back(endpoint);
  return brokers;
}

}  // namespace

Result<std::vector<Endpoint>> ControllerAddresses(Cluster& cluster, const ReplicaGroupFilter& filter) {
  if (cluster.admin().options().name_servers.empty()) {
    return UsageError("specify the controllers with -a host:port, or a NameServer with -n host:port");
  }
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  const std::vector<Endpoint> brokers = RankBrokers(*view, filter);
  if (brokers.empty()) {
    return Status(StatusCode::kNotFound,
                  "the NameServer lists no broker to get the controller addresses from; specify them with -a "
                  "host:port");
  }
  Status first_failure;
  for (size_t i = 0; i < brokers.size(); ++i) {
    const auto text = QueryCandidate(cluster.admin(), &net::AdminStub::GetConfig, brokers, i);
    if (!text.ok()) {
      if (first_failure.ok()) first_failure = text.status();
      continue;
    }
    auto config = ParseProperties(*text);
    if (!InControllerMode(config)) continue;
    if (auto addresses = ParseEndpoints(config["controllerAddr"]); addresses.ok()) return addresses;
  }
  if (!first_failure.ok())
    return first_failure.Annotate("cannot get the controller addresses from a broker (specify them with -a)");
  return Status(StatusCode::kNotFound,
                "no registered broker uses a controller (enableControllerMode, controllerAddr); specify the "
                "controllers with -a host:port");
}

std::vector<ControllerState> QueryControllers(AdminConnection& admin,
                                              const std::vector<Endpoint>& addresses) {
  std::vector<ControllerState> given;
  for (auto& response : admin.CallAll(&net::AdminStub::GetControllerMetadata, addresses)) {
    given.push_back({.address = addresses[given.size()]});
    RecordResponse(given.back(), std::move(response));
  }
  const ControllerState* informed = MostAuthoritative(given);
  if (informed == nullptr) return given;
  std::vector<ControllerState> peers = ParsePeers(informed->metadata.peers);
  std::vector<ControllerState*> open;
  std::vector<Endpoint> open_addresses;
  for (ControllerState& peer : peers) {
    auto known =
        std::ranges::find_if(given, [&](const ControllerState& state) { return IsPeer(state, peer); });
    if (known == given.end()) known = std::ranges::find(given, peer.address, &ControllerState::address);
    if (known == given.end()) {
      open.push_back(&peer);
      open_addresses.push_back(peer.address);
      continue;
    }
    peer.address = known->address;
    peer.probe_status = known->probe_status;
    peer.metadata = known->metadata;
  }
  auto responses = admin.CallAll(&net::AdminStub::GetControllerMetadata, open_addresses);
  for (size_t i = 0; i < open.size(); ++i) RecordResponse(*open[i], std::move(responses[i]));
  // The addresses in the peer list may not be reachable from this host.
  if (MostAuthoritative(peers) == nullptr) peers.push_back(*informed);
  return peers;
}

Status NoLeaderError(std::span<const ControllerState> controllers) {
  std::string text = "no responding controller is the leader; a majority of the controllers must be running";
  for (const ControllerState& state : controllers) {
    if (!state.probe_status.ok()) StrAppend(text, "; ", state.probe_status.text());
    if (state.metadata.problem.empty()) continue;
    StrAppend(text, "; ", state.address.ToString(), ": ", Printable(state.metadata.problem, 1024));
  }
  return {StatusCode::kFailedPrecondition, text};
}

Status WithLeader(Cluster& cluster, const std::vector<Endpoint>& addresses,
                  const std::function<Status(const ControllerState& leader)>& request) {
  const Clock& clock = cluster.env().clock();
  const MonoTime deadline = clock.Monotonic() + kElectionWait;
  for (;;) {
    const std::vector<ControllerState> queried = SearchLeader(cluster.admin(), addresses);
    if (MostAuthoritative(queried) == nullptr) return ProbeFailure(queried.front());
    const ControllerState* leader = LeaderOf(queried);
    const Status status = leader == nullptr ? NoLeaderError(queried) : request(*leader);
    const bool again = leader == nullptr || status.wire_code() == proto::ResponseCode::kControllerNotLeader;
    if (!again || clock.Monotonic() >= deadline) return status;
    cluster.admin().Pause(kLeaderPollInterval);
  }
}

// Keeps an existing Reason, such as a failed TLS handshake, because it yields a more specific remedy.
Status NoControllerReachable(const Status& why) {
  const Reason reason = why.reason() == Reason::kNone ? Reason::kNoController : why.reason();
  return why.Annotate("no controller is reachable").WithReason(reason);
}

}  // namespace orbitmq::tools
