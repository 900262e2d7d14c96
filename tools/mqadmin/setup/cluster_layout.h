// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"

namespace orbitmq::tools::setup {

inline constexpr char kLayoutFile[] = "layout.conf";

// Which host runs which servers. It is saved, so that a later run moves nothing (decision 0163).
struct ClusterLayout {
  std::vector<std::string> hosts{};        // In lower case. A host may have no server.
  std::vector<std::string> controllers{};  // The hosts of the NameServers, which embed them.
  std::map<std::string, std::vector<std::string>> groups{};  // The hosts of "broker-a" to "broker-z".

  // Errors are kInvalidArgument, and name `path`.
  static Result<ClusterLayout> Parse(std::string_view text, std::string_view path);
  std::string Render() const;

  // Adds those of `more_hosts` that are new, and then groups until there are `group_count`, each on the three
  // hosts with the fewest brokers. Errors are kInvalidArgument, and name the command's option.
  Status Extend(std::vector<std::string> more_hosts, int64_t group_count);

  // "namesrv" and the names of the groups, as far as `host` runs them.
  std::vector<std::string> ServersOf(const std::string& host) const;
};

}  // namespace orbitmq::tools::setup
