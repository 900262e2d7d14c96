// SPDX-License-Identifier: Apache-2.0
// Reads the topics, groups, quotas and users that a cluster has now. The functions block.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/mqadmin/apply/settings_file.h"

namespace orbitmq::tools::apply {

// The objects of one kind in one replica group, without the system's own.
struct LiveTable {
  std::vector<Endpoint> brokers{};  // Those that must receive a change. The first was read.
  std::map<std::string, Values> objects{};
  bool checks_passwords = false;  // For users.
};
// By replica group. One stands for all that share a table through the controllers, and those that do not
// support the kind are absent.
using LiveTables = std::map<std::string, LiveTable>;

struct LiveSettings {
  std::string cluster_name{};
  std::vector<Endpoint> masters{};
  std::map<Kind, LiveTables> tables{};
  std::set<std::string> system_topics{};    // Those that their names do not reveal.
  std::set<std::string> protected_users{};  // The servers' accounts, and the caller.

  // Whether the servers or a mirror maintain an object of this name.
  bool IsSystemObject(Kind kind, const std::string& name) const;
};

// Reads at least `kinds`. Fails unless every replica group has a master that responds.
Result<LiveSettings> ReadLiveSettings(Cluster& cluster, const std::string& cluster_name,
                                      const std::set<Kind>& kinds);

// The file that changes nothing when it is applied.
SettingsFile ExportOf(const LiveSettings& live);

}  // namespace orbitmq::tools::apply
