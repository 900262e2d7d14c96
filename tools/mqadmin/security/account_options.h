// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "remoting/access/configured_account.h"
#include "tools/mqadmin/security/security_directory.h"

// Keeps passwords out of the servers' configuration. Every function reads the directory's cluster.key, and
// its errors name the file or the option, never a password.
namespace orbitmq::tools {

// A value of `option` with the encrypted password of `account`; see net::RenderAccount.
Result<std::string> AccountValue(const SecurityDirectory& directory, const net::AccountOption& option,
                                 const ClientCredentials& account);

// Returns the value of the option `key` as a host may see it: if it is an account, without a password in
// plain text. Fails if the servers could not decrypt it.
Result<std::string> ValueForHosts(const SecurityDirectory& directory, std::string_view key,
                                  std::string value);

// If `option` in `file` has an encrypted password for `admin`, makes it the current one.
Status UpdateAdminOption(SecurityDirectory& directory, const std::string& file,
                         const net::AccountOption& option, const ClientCredentials& admin);

// Writes recovery.credentials, if the password of the recovery account is derived from the cluster key.
Status UpdateRecoveryCredentials(SecurityDirectory& directory);

std::string CredentialsText(const ClientCredentials& account);

}  // namespace orbitmq::tools
