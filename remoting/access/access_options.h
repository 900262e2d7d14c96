// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/config/config.h"
#include "common/env/env.h"
#include "remoting/access/cluster_key.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/rpc/server_options.h"
#include "remoting/transport/address_list.h"

namespace orbitmq::net {

class LoadedCertificates;
class PlaintextSigners;
class UnauthenticatedPeers;

// The access control options, which are the same for all servers. None of them can change at run time.
struct AccessOptions {
  bool enforced() const { return authentication_enabled && !dry_run; }
  // An operator who creates users and ACLs expects them to apply.
  bool authorizes() const { return authorization.value_or(authentication_enabled); }
  // Applies the whitelists. An ACL can be applied only to a user whose identity has been verified, so with
  // authorization a code must be in both.
  bool RequiresSignature(int32_t code) const {
    return authentication_enabled &&
           (!unauthenticated_codes.contains(code) || (authorizes() && !unauthorized_codes.contains(code)));
  }
  // Whether the peer belongs to the cluster even without the cluster key.
  bool IsTrustedServer(const Endpoint& peer, std::string_view certificate_name) const {
    return trusted_servers.Contains(peer) || trusted_certificates.contains(certificate_name);
  }

  bool authentication_enabled = false;
  std::optional<bool> authorization{};  // As written.
  bool dry_run = false;
  bool allow_anonymous = false;
  bool in_container = false;  // Detected by main; not an option.
  bool expose_passwords = false;
  bool certificate_authentication = false;
  std::string cluster_key_file{};
  std::string initial_user_json{};
  std::string recovery_user_json{};
  std::string inner_credentials_json{};
  std::string authentication_whitelist{};
  std::string authorization_whitelist{};
  std::string trusted_server_addresses{};
  std::string trusted_server_names{};
  std::string proxy_protocol_addresses{};
  std::string grpc_proxy_protocol_addresses{};
  std::string plaintext_client_addresses{};
  std::string metrics_allowed_addresses{};
  std::string audit_log_file{};

  // The parsed forms of the options above, set by ResolveAccessOptions.
  std::optional<ClusterKey> cluster_key{};  // Without it, the broker has no users.
  std::optional<proto::SessionCredentials> initial_user{};
  std::optional<proto::SessionCredentials> recovery_user{};  // See RecoveryUserOf for its password.
  std::optional<proto::SessionCredentials> inner_credentials{};
  std::set<int32_t> unauthenticated_codes{};
  std::set<int32_t> unauthorized_codes{};
  AddressList trusted_servers{};
  AddressList proxy_protocol_senders{};
  AddressList grpc_proxy_protocol_senders{};
  AddressList plaintext_clients{};
  std::set<std::string, std::less<>> trusted_certificates{};
  std::optional<AddressList> metrics_clients{};  // nullopt admits every address.

  // Created by ResolveAccessOptions unless they are set, so that the servers of one process can share them.
  std::shared_ptr<UnauthenticatedPeers> unauthenticated_peers{};
  std::shared_ptr<PlaintextSigners> plaintext_signers{};
  std::shared_ptr<LoadedCertificates> certificates{};
};

const OptionTable<AccessOptions>& AccessOptionTable();

// Reads the cluster key, parses the other options, and rejects a combination that would leave the server open
// or unusable. Errors name the key and the remedy, and never quote a secret. Blocks.
Status ResolveAccessOptions(FileSystem& files, const TlsServerSettings& tls, AccessOptions& options);

// What the resolved `options` contribute to the server of a broker's or NameServer's clients.
RpcServerOptions ClientPortOptions(const AccessOptions& options);

// The checks of ResolveAccessOptions that need no file, for a configuration that is not installed yet.
Status CheckAccessOptions(const TlsServerSettings& tls, AccessOptions options);

// Whether a peer without a trusted certificate cannot connect at all.
bool RequiresClientCertificate(const TlsServerSettings& tls);

// The lines of a configuration response that tell `mqadmin doctor` whether access control is enforced.
std::string RenderAccessMode(const AccessOptions& options);

// The line of a broker's or NameServer's configuration response that lists the plaintext clients. Empty if
// there are none.
inline constexpr std::string_view kPlaintextClientsKey = "plaintextClientAddresses";
std::string RenderPlaintextClients(const AccessOptions& options);

// Signs a server's requests to other servers with the cluster key, and with the inner credentials, which
// Apache's brokers can verify. Null if there is neither.
RequestSigner ServerSignerOf(const AccessOptions& options);

}  // namespace orbitmq::net
