// SPDX-License-Identifier: Apache-2.0
#include "broker/config/access_options.h"

#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::broker {
namespace {

// OrbitMQ keeps all users in memory and checks every request, so it has none of Apache's caches.
constexpr std::string_view kIgnoredAccessKeys[] = {
    "aclCacheExpiredSecond",
    "aclCacheMaxNum",
    "aclCacheRefreshSecond",
    "authConfigPath",
    "statefulAuthenticationCacheExpiredSecond",
    "statefulAuthenticationCacheMaxNum",
    "statefulAuthorizationCacheExpiredSecond",
    "statefulAuthorizationCacheMaxNum",
    "userCacheExpiredSecond",
    "userCacheMaxNum",
    "userCacheRefreshSecond",
};

constexpr std::string_view kNoJavaClasses =
    "OrbitMQ cannot load Java classes and always uses its own user table: remove this key";
constexpr std::string_view kNoAclFile =
    "OrbitMQ does not read plain_acl.yml: set authenticationEnabled and authorizationEnabled, and create the "
    "accounts with mqadmin createUser and createAcl";
constexpr RejectedKey kRejectedAccessKeys[] = {
    {"aclEnable", "false", kNoAclFile},
    {"migrateAuthFromV1Enabled", "false", kNoAclFile},
    {"authenticationMetadataProvider",
     "org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider", kNoJavaClasses},
    {"authenticationProvider",
     "org.apache.rocketmq.auth.authentication.provider.DefaultAuthenticationProvider", kNoJavaClasses},
    {"authenticationStrategy",
     "org.apache.rocketmq.auth.authentication.strategy.StatelessAuthenticationStrategy", kNoJavaClasses},
    {"authorizationMetadataProvider",
     "org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider", kNoJavaClasses},
    {"authorizationProvider", "org.apache.rocketmq.auth.authorization.provider.DefaultAuthorizationProvider",
     kNoJavaClasses},
    {"authorizationStrategy",
     "org.apache.rocketmq.auth.authorization.strategy.StatelessAuthorizationStrategy", kNoJavaClasses},
};

Status InvalidAccessOption(std::string_view key, std::string_view problem) {
  return {StatusCode::kInvalidArgument, StrCat(key, ": ", problem)};
}

// The errors omit the parser's text, which could quote the password.
Status ParseConfiguredUsers(AccessOptions& options) {
  const auto usable = [](const proto::SessionCredentials& user) {
    return !IsBlank(user.access_key) && !IsBlank(user.secret_key) && user.access_key != net::kServerAccessKey;
  };
  if (!options.initial_user_json.empty()) {
    const auto user = proto::DecodeBody<proto::UserInfo>(options.initial_user_json);
    if (user.ok()) options.initial_user = {user->username, user->password.value_or("")};
    if (!user.ok() || !usable(*options.initial_user))
      return InvalidAccessOption("initAuthenticationUser", R"(expected {"username":"...","password":"..."})");
  }
  if (!options.inner_credentials_json.empty()) {
    const auto inner = proto::DecodeBody<proto::SessionCredentials>(options.inner_credentials_json);
    if (!inner.ok() || !usable(*inner)) {
      return InvalidAccessOption("innerClientAuthenticationCredentials",
                                 R"(expected {"accessKey":"...","secretKey":"..."})");
    }
    options.inner_credentials = *inner;
  }
  if (options.initial_user && options.inner_credentials &&
      options.initial_user->access_key == options.inner_credentials->access_key &&
      options.initial_user->secret_key != options.inner_credentials->secret_key) {
    return InvalidAccessOption("innerClientAuthenticationCredentials",
                               "names the same user as initAuthenticationUser, but has another password");
  }
  return {};
}

Status ParseCodes(std::string_view key, std::string_view list, std::set<int32_t>& codes) {
  for (const std::string_view entry : Split(list, ',')) {
    if (IsBlank(entry)) continue;
    const auto code = ParseInt<int32_t>(Trim(entry));
    if (!code) {
      return InvalidAccessOption(
          key,
          StrCat("'", Printable(entry), "' is not a request code; expected numbers separated by commas"));
    }
    if (*code >= proto::RequestCode::kAuthCreateUser && *code <= proto::RequestCode::kAuthListAcl)
      return InvalidAccessOption(key,
                                 StrCat("request ", *code, " manages users and is only for super users"));
    codes.insert(*code);
  }
  return {};
}

Status ParseAddressLists(AccessOptions& options) {
  auto servers = net::AddressList::Parse(options.trusted_server_addresses);
  if (!servers.ok()) return servers.status().Annotate("trustedServerAddresses");
  options.trusted_servers = *std::move(servers);
  std::string_view metrics = options.metrics_allowed_addresses;
  if (IsBlank(metrics)) {
    if (!options.authentication_enabled || options.dry_run) return {};
    metrics = "127.0.0.0/8,::1";
  }
  auto clients = net::AddressList::Parse(metrics);
  if (!clients.ok()) return clients.status().Annotate("metricsAllowedAddresses");
  options.metrics_clients = *std::move(clients);
  return {};
}

Status CheckAccessCombination(const AccessOptions& options, Replication replication) {
  if (options.authorization_enabled && !options.authentication_enabled) {
    return InvalidAccessOption("authorizationEnabled",
                               "needs authenticationEnabled=true, or anyone could claim to be any user");
  }
  if (!options.authentication_enabled) {
    if (!options.dry_run) return {};
    return InvalidAccessOption("accessControlDryRun", "has no effect without authenticationEnabled=true");
  }
  if (!options.cluster_key) {
    return InvalidAccessOption("authenticationEnabled",
                               "needs clusterKeyFile, whose key encrypts the passwords; create the file with "
                               "`openssl rand -hex 32` and copy it to every broker");
  }
  if (replication == Replication::kRequired && options.trusted_servers.empty()) {
    return InvalidAccessOption("trustedServerAddresses",
                               "is empty, so no replica could connect; list the IP addresses of this replica "
                               "group's brokers and of the controllers");
  }
  return {};
}

}  // namespace

const OptionTable<AccessOptions>& AccessOptionTable() {
  using A = AccessOptions;
  static const OptionTable<A> table(
      {BoolOption<&A::authentication_enabled>(
           "authenticationEnabled", Reload::kNo,
           "Whether every request must be signed by a user. Needs clusterKeyFile."),
       BoolOption<&A::authorization_enabled>(
           "authorizationEnabled", Reload::kNo,
           "Whether a user needs an ACL entry for each topic and group. Needs authenticationEnabled."),
       BoolOption<&A::dry_run>("accessControlDryRun", Reload::kNo,
                               "Whether to serve the requests that access control would deny, and only write "
                               "them to the audit log. Managing users still needs a super user."),
       TextOption<&A::cluster_key_file>(
           "clusterKeyFile", Reload::kNo,
           "File with at least 32 random characters, the same on all brokers. The key encrypts the users' "
           "passwords and authenticates requests between brokers."),
       SecretOption<&A::initial_user_json>(
           "initAuthenticationUser",
           R"(A super user, as {"username":"...","password":"..."}. A stored user overrides it.)"),
       SecretOption<&A::inner_credentials_json>(
           "innerClientAuthenticationCredentials",
           R"(A super user, as {"accessKey":"...","secretKey":"..."}, that signs this broker's own requests )"
           "instead of the cluster key. Needed only in a cluster with Apache's brokers."),
       TextOption<&A::authentication_whitelist>(
           "authenticationWhitelist", Reload::kNo,
           "Request codes, separated by commas, that need no signature. With authorizationEnabled, a code "
           "must also be in authorizationWhitelist."),
       TextOption<&A::authorization_whitelist>(
           "authorizationWhitelist", Reload::kNo,
           "Request codes, separated by commas, that every user may send without an ACL entry."),
       TextOption<&A::trusted_server_addresses>(
           "trustedServerAddresses", Reload::kNo,
           "IP addresses and CIDR ranges of the other brokers and the controllers, separated by commas. With "
           "authenticationEnabled, only they may use the replication port and announce a role change."),
       TextOption<&A::metrics_allowed_addresses>(
           "metricsAllowedAddresses", Reload::kNo,
           "IP addresses and CIDR ranges that may read the metrics, separated by commas. If empty: loopback "
           "with authenticationEnabled, otherwise every address."),
       BoolOption<&A::expose_passwords>("exposePasswordsToSuperUsers", Reload::kNo,
                                        "Whether getUser and listUser responses include passwords, which "
                                        "Apache's proxy and dashboard need."),
       TextOption<&A::audit_log_file>(
           "auditLogFile", Reload::kNo,
           "File for the audit log. If empty, a broker with clusterKeyFile writes audit/audit.jsonl under "
           "storePathRootDir.")},
      kIgnoredAccessKeys, kRejectedAccessKeys);
  return table;
}

Status ResolveAccessOptions(FileSystem& files, Replication replication, AccessOptions& options) {
  if (!options.cluster_key_file.empty()) {
    auto key = net::ClusterKey::Load(files, options.cluster_key_file);
    if (!key.ok()) return key.status().Annotate("clusterKeyFile");
    options.cluster_key = *std::move(key);
  }
  for (const Status& status :
       {ParseConfiguredUsers(options), ParseAddressLists(options),
        ParseCodes("authenticationWhitelist", options.authentication_whitelist,
                   options.unauthenticated_codes),
        ParseCodes("authorizationWhitelist", options.authorization_whitelist, options.unauthorized_codes)}) {
    if (!status.ok()) return status;
  }
  return CheckAccessCombination(options, replication);
}

net::RequestSigner ServerSignerOf(const AccessOptions& options) {
  if (options.inner_credentials) {
    return [user = *options.inner_credentials](proto::Command& request) {
      net::SignRequest(request, user.access_key, user.secret_key);
    };
  }
  if (!options.cluster_key) return {};
  return [key = *options.cluster_key](proto::Command& request) { key.Sign(request); };
}

}  // namespace orbitmq::broker
