// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"

namespace orbitmq::tools::setup {

inline constexpr char kLayoutFile[] = "layout.conf";
inline constexpr int kFirstBrokerPort = 10911;
inline constexpr int kPortsPerGroup = 10;

// Which host runs which servers. It is saved, so that a later run moves nothing (decision 0163).
struct ClusterLayout {
  std::vector<std::string> hosts{};        // In lower case. A host may have no server.
  std::vector<std::string> controllers{};  // The hosts of the NameServers, which embed them.
  std::map<std::string, std::vector<std::string>> groups{};  // The hosts of each replica group.
  // What each group adds to the first group's ports. It is the same on every host, so that any groups can
  // share a host.
  std::map<std::string, int> port_offsets{};
  std::string
      joined_name_servers{};  // Those of the existing cluster that the groups join, as in namesrvAddr.
  std::string shared_name{};  // In every certificate, besides the host's own. May be empty.
  std::vector<std::string> consoles{};  // The hosts that serve the console. Each has a server.

  // Errors are kInvalidArgument, and name `path`.
  static Result<ClusterLayout> Parse(std::string_view text, std::string_view path);
  std::string Render() const;

  // Adds those of `more_hosts` that are new, and then the new groups, each on the three hosts with the fewest
  // brokers. `wanted_groups` has their names, or their total number, or nothing to keep those that exist.
  // Errors are kInvalidArgument, and name the command's option.
  Status Extend(std::vector<std::string> more_hosts, const std::vector<std::string>& wanted_groups);

  // Errors are kInvalidArgument.
  Status SetSharedName(std::string_view name);
  Status SetConsoles(std::vector<std::string> console_hosts);

  // "namesrv" and the names of the groups, as far as `host` runs them.
  std::vector<std::string> ServersOf(const std::string& host) const;
};

}  // namespace orbitmq::tools::setup
