// SPDX-License-Identifier: Apache-2.0
// initCluster --join: generates replica groups that serve the clients of an existing cluster (decision 0163).
#pragma once

#include <map>
#include <string>

#include "tools/mqadmin/security/security_directory.h"
#include "tools/mqadmin/setup/cluster_layout.h"

namespace orbitmq::tools::setup {

struct JoinedCluster {
  std::map<std::string, std::string> config{};  // The file of one of its brokers.
  std::string name_servers{};
  ClientCredentials admin{};  // Empty if the cluster has no access control.
};

// Reads the options --join, -n and --credentials.
Result<JoinedCluster> ReadJoinedCluster(Session& session);

// Asks the joined NameServers. Fails if a server of `layout` that `previous` lacks would take the name or the
// address of an existing one, or if they do not know the cluster in all-brokers.conf. Blocks.
Status CheckAgainstJoinedCluster(Session& session, const SecurityDirectory& directory,
                                 const ClusterLayout& previous, const ClusterLayout& layout);

// Adds all-brokers.conf with the options on which the existing clients rely, and makes the servers as
// open as the existing ones. Call it for a new directory, after ProvideSharedSecrets.
Status AdoptJoinedOptions(SecurityDirectory& directory, const ClusterLayout& layout,
                          const JoinedCluster& joined);

}  // namespace orbitmq::tools::setup
