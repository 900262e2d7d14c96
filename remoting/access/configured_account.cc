// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/configured_account.h"

#include <cstdint>
#include <limits>
#include <vector>

#include "common/base/strings.h"

namespace orbitmq::net {

Result<ConfiguredAccount> ConfiguredAccount::Parse(const AccountOption& option, std::string_view json) {
  // The error omits the parser's text, which could quote the password.
  const Status invalid(StatusCode::kInvalidArgument,
                       StrCat(option.key, R"(: expected {")", option.name_member, R"(":"...",")",
                              option.password_member, R"(":"..."})"));
  const auto members = proto::DecodeBody<proto::AccountMembers>(json);
  if (!members.ok()) return invalid;
  const bool is_inner = option.key == kInnerCredentialsOption.key;
  ConfiguredAccount account{
      .name = (is_inner ? members->access_key : members->username).value_or(""),
      .plain_password = (is_inner ? members->secret_key : members->password).value_or(""),
      .encrypted_password = FromHex(members->encrypted_password.value_or("")).value_or("")};
  const bool derived =
      option.key == kRecoveryUserOption.key && members->password_from_cluster_key.value_or(false);
  const int passwords = int{!IsBlank(account.plain_password)} + int{!account.encrypted_password.empty()};
  if (passwords != (derived ? 0 : 1) || IsBlank(account.name) || account.name == kServerAccessKey)
    return invalid;
  if (IsBlank(account.plain_password)) account.plain_password.clear();
  return account;
}

Result<std::string> ConfiguredAccount::Reveal(const ClusterKey& key) const {
  if (encrypted_password.empty()) return plain_password;
  return key.Decrypt(encrypted_password);
}

std::string RenderAccount(const AccountOption& option, const proto::SessionCredentials& account,
                          const ClusterKey& key) {
  proto::AccountMembers members;
  (option.key == kInnerCredentialsOption.key ? members.access_key : members.username) = account.access_key;
  if (account.secret_key.empty()) {
    members.password_from_cluster_key = true;
  } else {
    members.encrypted_password = ToHex(key.Encrypt(account.secret_key));
  }
  return proto::EncodeBody(members);
}

User RecoveryUserOf(const proto::SessionCredentials& configured, const std::optional<ClusterKey>& key) {
  User user{.name = configured.access_key, .password = configured.secret_key, .super_user = true};
  if (!user.password.empty()) return user;
  const std::vector<std::string> passwords = key->RecoveryPasswords();
  user.password = passwords.front();
  if (passwords.size() > 1) {
    user.previous_password = passwords[1];
    user.previous_until_ms = std::numeric_limits<int64_t>::max();
  }
  return user;
}

}  // namespace orbitmq::net
