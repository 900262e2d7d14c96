// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/server_versions.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kVersionProblemBytesMax = 512;

// Lists each value with one server that has it.
template <class Value>
std::string ValuesWithExamples(const std::map<Value, std::string>& examples) {
  std::vector<std::string> pieces;
  for (const auto& [value, location] : examples) pieces.push_back(StrCat(value, " (", location, ")"));
  return Join(pieces, ", ");
}

}  // namespace

std::vector<ServerVersion> ListServers(const ClusterSnapshot& snapshot) {
  using Kind = ServerVersion::Kind;
  std::vector<ServerVersion> servers;
  std::set<std::string> listed;
  const auto add = [&](ServerVersion server) {
    if (listed.insert(server.address).second) servers.push_back(std::move(server));
  };
  const Status down(StatusCode::kUnavailable, "the broker is down");
  for (const NameServerSnapshot& server : snapshot.name_servers)
    add({Kind::kNameServer, "", server.address, server.probe_status});
  for (const BrokerSnapshot& broker : snapshot.brokers)
    add({Kind::kBroker, broker.name, broker.address, broker.probe_status});
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    for (const ControllerState& controller : quorum.controllers)
      add({Kind::kController, controller.name, controller.address.ToString(), controller.probe_status});
    for (const auto& [name, group] : quorum.groups) {
      for (const ReplicaState& replica : ReplicasOf(group))
        add({Kind::kBroker, name, replica.address, replica.alive ? Status() : down});
    }
  }
  for (const auto& [name, address] : snapshot.lost) {
    if (std::ranges::count(snapshot.brokers, name, &BrokerSnapshot::name) > 0) continue;
    add({Kind::kBroker, name, address,
         Status(StatusCode::kUnavailable,
                "the replica group is down; if it is decommissioned, restart the NameServers")});
  }
  std::ranges::stable_sort(servers, {},
                           [](const ServerVersion& one) { return std::pair(one.kind, one.name); });
  return servers;
}

void FetchVersions(Cluster& cluster, std::vector<ServerVersion>& servers) {
  std::vector<Endpoint> addresses;
  for (ServerVersion& server : servers) {
    if (!server.status.ok()) continue;
    const auto address = ParseEndpoint(server.address);
    server.status = address.status();
    if (address.ok()) addresses.push_back(*address);
  }
  const auto responses = cluster.admin().CallAll(&net::AdminStub::GetVersion, addresses);
  auto response = responses.begin();
  for (ServerVersion& server : servers) {
    if (!server.status.ok()) continue;
    server.status = response->status();
    if (response->ok()) server.reported = **response;
    ++response;
  }
}

std::string_view NameOf(ServerVersion::Kind kind) {
  constexpr std::string_view kNames[] = {"namesrv", "controller", "broker"};
  return kNames[static_cast<size_t>(kind)];
}

std::string LocationOf(const ServerVersion& server) {
  return StrCat(NameOf(server.kind), " ", Printable(server.name), server.name.empty() ? "" : " ",
                Printable(server.address));
}

std::optional<int32_t> ActiveLevelOf(const ServerVersion& server) {
  if (!server.status.ok() || server.kind == ServerVersion::Kind::kNameServer) return std::nullopt;
  return server.reported.format_level;
}

std::string VersionProblemOf(const ServerVersion& server) {
  if (!server.status.ok()) return std::string(server.status.text());
  return Printable(server.reported.problem, kVersionProblemBytesMax);
}

Json::Members ToJson(const ServerVersion& server) {
  const auto known = [&server](Json value) { return server.status.ok() ? value : Json(); };
  return {{"kind", NameOf(server.kind)},
          {"name", Json::TextOrNull(server.name)},
          {"address", server.address},
          {"release", known(Json::TextOrNull(server.reported.release))},
          {"formatLevel", ActiveLevelOf(server)},
          {"formatLevelMin", known(server.reported.format_level_min)},
          {"formatLevelMax", known(server.reported.format_level_max)},
          {"problem", Json::TextOrNull(VersionProblemOf(server))}};
}

void ExamineVersions(std::span<const ServerVersion> servers, FindingList& findings) {
  std::map<std::string, std::string> releases;
  std::map<int32_t, std::string> levels;
  int32_t common_max = INT32_MAX;
  for (const ServerVersion& server : servers) {
    common_max = std::min(common_max, server.status.ok() ? server.reported.format_level_max : 0);
    if (!server.status.ok()) continue;
    if (!server.reported.release.empty())
      releases.emplace(Printable(server.reported.release), LocationOf(server));
    if (!server.reported.problem.empty()) {
      findings.push_back({Severity::kError, StrCat(server.name, " ", server.address),
                          VersionProblemOf(server),
                          "upgrade and restart this server; a format level cannot be lowered"});
    } else if (const auto level = ActiveLevelOf(server)) {
      levels.emplace(*level, LocationOf(server));
    }
  }
  if (releases.size() > 1) {
    findings.push_back({Severity::kWarning, "servers",
                        StrCat("different releases: ", ValuesWithExamples(releases)),
                        "finish the upgrade; mqadmin formatLevel lists all servers"});
  }
  if (levels.size() > 1) {
    findings.push_back({Severity::kWarning, "servers",
                        StrCat("different format levels: ", ValuesWithExamples(levels)),
                        StrCat("mqadmin raiseFormatLevel --level ", levels.rbegin()->first)});
  } else if (!levels.empty() && levels.begin()->first < common_max) {
    findings.push_back(
        {Severity::kHint, "servers",
         StrCat("all servers support format level ", common_max, ", but use level ", levels.begin()->first),
         StrCat("once you no longer need to roll back: mqadmin raiseFormatLevel --level ", common_max)});
  }
}

}  // namespace orbitmq::tools
