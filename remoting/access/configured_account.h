// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "remoting/access/cluster_key.h"
#include "remoting/access/user.h"

// The accounts in a server's configuration. Format: docs/internals/wire-format/access-control.md "Configured
// accounts".
namespace orbitmq::net {

// An option that holds an account as a JSON object, and the members that Apache's broker defines for it.
struct AccountOption {
  std::string_view key;
  std::string_view name_member;
  std::string_view password_member;
};
inline constexpr AccountOption kInitialUserOption{"initAuthenticationUser", "username", "password"};
inline constexpr AccountOption kRecoveryUserOption{"recoveryUser", "username", "password"};
inline constexpr AccountOption kInnerCredentialsOption{"innerClientAuthenticationCredentials", "accessKey",
                                                       "secretKey"};

// The value of such an option. At most one password is set; none if it is derived from the cluster key.
struct ConfiguredAccount {
  // Errors: kInvalidArgument, which names the option and never quotes `json`.
  static Result<ConfiguredAccount> Parse(const AccountOption& option, std::string_view json);
  // Returns the password, which is empty if it is derived. Fails if `key` cannot decrypt it.
  Result<std::string> Reveal(const ClusterKey& key) const;

  std::string name{};
  std::string plain_password{};
  std::string encrypted_password{};  // The result of ClusterKey::Encrypt.
};

// Returns a value of `option` that holds the password of `account` only in encrypted form. An empty password
// stands for the derived one, which only recoveryUser can have.
std::string RenderAccount(const AccountOption& option, const proto::SessionCredentials& account,
                          const ClusterKey& key);

// The recovery account as it is now. If its password is empty, it has those of ClusterKey::RecoveryPasswords,
// and `key` must be set.
User RecoveryUserOf(const proto::SessionCredentials& configured, const std::optional<ClusterKey>& key);

}  // namespace orbitmq::net
