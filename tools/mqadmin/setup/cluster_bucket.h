// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/mqadmin/security/security_directory.h"

namespace orbitmq::tools::setup {

inline constexpr char kBucketFile[] = "bucket.url";
inline constexpr char kBucketCredentialsFile[] = "s3-credentials";
inline constexpr char kBucketCaFile[] = "s3-ca.pem";

// The bucket that holds a generated cluster's archive and backups, as the hosts address it.
struct ClusterBucket {
  std::string location{};            // "s3://BUCKET[/PREFIX]", without a slash at the end.
  std::string query{};               // Empty, or "?NAME=VALUE&...".
  std::vector<std::string> files{};  // The files of the cluster's directory that each broker's host needs.
  bool has_credentials = false;      // Whether `files` includes kBucketCredentialsFile.
};

// Saves the option --bucket with its credentials and CA, or else loads the saved bucket. Empty if the cluster
// has none. Errors never quote the option, in which a user may have put a secret.
Result<std::optional<ClusterBucket>> ProvideBucket(Session& session, SecurityDirectory& directory);

}  // namespace orbitmq::tools::setup
