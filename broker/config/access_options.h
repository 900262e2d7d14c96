// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "common/config/config.h"
#include "common/env/file_system.h"
#include "remoting/access/cluster_key.h"
#include "remoting/protocol/bodies/stored_users.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/transport/address_list.h"

namespace orbitmq::broker {

// The access control options of broker.conf. None of them can change while the broker runs.
struct AccessOptions {
  bool authentication_enabled = false;
  bool authorization_enabled = false;
  bool dry_run = false;
  bool expose_passwords = false;
  std::string cluster_key_file;
  std::string initial_user_json;
  std::string inner_credentials_json;
  std::string authentication_whitelist;
  std::string authorization_whitelist;
  std::string trusted_server_addresses;
  std::string metrics_allowed_addresses;
  std::string audit_log_file;

  // The parsed forms of the options above, set by ResolveAccessOptions.
  std::optional<net::ClusterKey> cluster_key;  // Without it, the broker has no users.
  std::optional<proto::SessionCredentials> initial_user;
  std::optional<proto::SessionCredentials> inner_credentials;
  std::set<int32_t> unauthenticated_codes;
  std::set<int32_t> unauthorized_codes;
  net::AddressList trusted_servers;
  std::optional<net::AddressList> metrics_clients;  // nullopt admits every address.
};

const OptionTable<AccessOptions>& AccessOptionTable();

enum class Replication : uint8_t { kOptional, kRequired };

// Reads the cluster key, parses the other options, and rejects a combination that would leave the broker open
// or unusable. Errors name the key and the remedy, and never quote a secret. Blocks.
Status ResolveAccessOptions(FileSystem& files, Replication replication, AccessOptions& options);

// Signs the broker's requests to other servers: with the inner credentials, which Apache's brokers can
// verify, or else with the cluster key. Null if there is neither.
net::RequestSigner ServerSignerOf(const AccessOptions& options);

}  // namespace orbitmq::broker
