// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>

#include "tools/mqadmin/security/security_directory.h"
#include "tools/mqadmin/setup/cluster_bucket.h"
#include "tools/mqadmin/setup/cluster_layout.h"

namespace orbitmq::tools::setup {

inline constexpr char kBrokerOptionsFile[] = "all-brokers.conf";

// The cluster's own NameServers, as in namesrvAddr.
std::string NameServerList(const ClusterLayout& layout);
std::vector<std::string> ConsoleUrls(const ClusterLayout& layout);
// A sentence that gives the address for gRPC clients, or says how to get one.
std::string GrpcAddressAdvice(const ClusterLayout& layout);

// The text with which all-brokers.conf or all-namesrvs.conf starts.
std::string DefaultOptions(std::string_view file, const ClusterLayout& layout);

// Adds the layout, the hosts' directories, the scripts and Prometheus's files, as far as they have changed.
// Call ProvideSharedSecrets first. Errors name the file.
Status ProvideClusterFiles(Session& session, SecurityDirectory& directory, const ClusterLayout& layout,
                           const std::optional<ClusterBucket>& bucket);

}  // namespace orbitmq::tools::setup
