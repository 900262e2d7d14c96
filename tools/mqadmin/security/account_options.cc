// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/security/account_options.h"

#include <utility>

#include "common/base/strings.h"
#include "common/config/config.h"
#include "tools/admin/query/cluster/properties_view.h"

namespace orbitmq::tools {
namespace {

Result<net::ClusterKey> ClusterKeyOf(const SecurityDirectory& directory) {
  const auto text = directory.Read("cluster.key");
  const auto keys = text.ok() ? net::ParseKeyFile(*text) : text.status();
  if (!keys.ok()) return keys.status().Annotate(directory.PathOf("cluster.key"));
  return net::ClusterKey(*keys);
}

// Fails if the file lacks the option.
Result<net::ConfiguredAccount> AccountIn(const SecurityDirectory& directory, std::string_view file,
                                         const net::AccountOption& option) {
  const auto text = directory.Read(file);
  if (!text.ok()) return text.status();
  return net::ConfiguredAccount::Parse(option, ParseProperties(*text)[std::string(option.key)]);
}

}  // namespace

Result<std::string> AccountValue(const SecurityDirectory& directory, const net::AccountOption& option,
                                 const ClientCredentials& account) {
  const auto key = ClusterKeyOf(directory);
  if (!key.ok()) return key.status();
  return net::RenderAccount(option, {account.access_key, account.secret_key}, *key);
}

Result<std::string> ValueForHosts(const SecurityDirectory& directory, std::string_view key,
                                  std::string value) {
  for (const auto& option :
       {net::kInitialUserOption, net::kRecoveryUserOption, net::kInnerCredentialsOption}) {
    if (option.key != key || value.empty()) continue;
    const auto account = net::ConfiguredAccount::Parse(option, value);
    if (!account.ok()) return account.status();
    if (!account->plain_password.empty())
      return AccountValue(directory, option,
                          {.access_key = account->name, .secret_key = account->plain_password});
    const auto cluster_key = ClusterKeyOf(directory);
    const auto password = cluster_key.ok() ? account->Reveal(*cluster_key) : cluster_key.status();
    if (!password.ok()) return UsageError(StrCat(key, ": ", password.status().text()));
  }
  return value;
}

Status UpdateAdminOption(SecurityDirectory& directory, const std::string& file,
                         const net::AccountOption& option, const ClientCredentials& admin) {
  const auto account = AccountIn(directory, file, option);
  if (!account.ok() || account->name != admin.access_key || account->encrypted_password.empty()) return {};
  const auto key = ClusterKeyOf(directory);
  if (!key.ok()) return key.status();
  // A retired key still decrypts it, so a rotation changes no configuration file.
  if (const auto password = account->Reveal(*key); password.ok() && *password == admin.secret_key) return {};
  const ConfigEntry settings[] = {
      {std::string(option.key), net::RenderAccount(option, {admin.access_key, admin.secret_key}, *key), ""}};
  const auto text = directory.Read(file);
  return text.ok() ? directory.Update(file, EditProperties(*text, settings)) : text.status();
}

Status UpdateRecoveryCredentials(SecurityDirectory& directory) {
  auto account = AccountIn(directory, "server.conf", net::kRecoveryUserOption);
  if (!account.ok()) account = AccountIn(directory, "recovery.conf", net::kRecoveryUserOption);
  if (!account.ok() || !account->plain_password.empty() || !account->encrypted_password.empty()) return {};
  const auto key = ClusterKeyOf(directory);
  if (!key.ok()) return key.status();
  return directory.Update(
      "recovery.credentials",
      CredentialsText({.access_key = account->name, .secret_key = key->RecoveryPasswords().front()}));
}

std::string CredentialsText(const ClientCredentials& account) {
  return PropertyLine("access_key", account.access_key) + PropertyLine("secret_key", account.secret_key);
}

}  // namespace orbitmq::tools
