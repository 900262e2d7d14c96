// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/mqadmin/security/security_directory.h"

// The steps that initSecurity and initCluster share. They keep every existing secret.
namespace orbitmq::tools {

inline constexpr CliOption kSuperUserOption{"u", "username", ValueKind::kText, Need::kOptional,
                                            "name of the first super user (default: admin)"};
inline constexpr CliOption kPrometheusOption{"", "prometheus", ValueKind::kText, Need::kOptional,
                                             "comma-separated IP addresses and CIDR ranges that may read the "
                                             "metrics, besides loopback; replaces the previous list"};

// Adds the CA, the cluster key, the accounts and server.conf, according to the two options above. A new
// directory's first super user is `existing_admin`, unless that is empty.
Status ProvideSharedSecrets(Session& session, SecurityDirectory& directory,
                            const ClientCredentials& existing_admin = {});

// Adds STEM.key and STEM.pem for `hosts` and loopback. An existing certificate that lacks one of `hosts` is
// issued again, with its key and its other hosts.
Status ProvideServerCertificate(Session& session, SecurityDirectory& directory, std::string_view stem,
                                std::vector<std::string> hosts);

enum class ContextTransport : uint8_t { kTls, kPlaintext };

// Saves the directory and, without --no-context, a context for the NameServers of -n or else `name_servers`.
// Returns the options with which mqadmin connects as the super user.
Result<std::string> SaveWithContext(Session& session, const SecurityDirectory& directory,
                                    const std::string& name_servers,
                                    ContextTransport transport = ContextTransport::kTls);

}  // namespace orbitmq::tools
