// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/access_options.h"

#include <string_view>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "remoting/access/configured_account.h"
#include "remoting/access/secrets_report.h"
#include "remoting/access/security_warnings.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/request_signature.h"
#include "remoting/transport/unauthenticated_peers.h"

namespace orbitmq::net {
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
    "the broker does not read plain_acl.yml: set authenticationEnabled and authorizationEnabled instead, and "
    "import the accounts with mqadmin importAcl --broker-conf before you start it";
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

// Until the cluster key is loaded, an encrypted password remains empty.
Status ParseConfiguredUser(const AccountOption& option, std::string_view json, const AccessOptions& options,
                           std::optional<proto::SessionCredentials>& parsed) {
  if (json.empty()) return {};
  const auto account = ConfiguredAccount::Parse(option, json);
  if (!account.ok()) return account.status();
  if (account->plain_password.empty() && !options.cluster_key && options.cluster_key_file.empty())
    return InvalidAccessOption(option.key, "needs clusterKeyFile, or a password in plain text");
  const auto password = options.cluster_key ? account->Reveal(*options.cluster_key) : account->plain_password;
  if (!password.ok()) return InvalidAccessOption(option.key, password.status().text());
  parsed = {account->name, *password};
  return {};
}

Status ParseConfiguredUsers(AccessOptions& options) {
  for (const Status& status :
       {ParseConfiguredUser(kInitialUserOption, options.initial_user_json, options, options.initial_user),
        ParseConfiguredUser(kRecoveryUserOption, options.recovery_user_json, options, options.recovery_user),
        ParseConfiguredUser(kInnerCredentialsOption, options.inner_credentials_json, options,
                            options.inner_credentials)}) {
    if (!status.ok()) return status;
  }
  if (options.initial_user && options.inner_credentials &&
      options.initial_user->access_key == options.inner_credentials->access_key &&
      !options.initial_user->secret_key.empty() && !options.inner_credentials->secret_key.empty() &&
      options.initial_user->secret_key != options.inner_credentials->secret_key) {
    return InvalidAccessOption("innerClientAuthenticationCredentials",
                               "names the same user as initAuthenticationUser, but has another password");
  }
  for (const auto& user : {options.initial_user, options.inner_credentials}) {
    if (user && options.recovery_user && user->access_key == options.recovery_user->access_key)
      return InvalidAccessOption("recoveryUser", "must have a name that no other configured user has");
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

Status ParseAddressList(std::string_view key, std::string_view text, AddressList& list) {
  auto parsed = AddressList::Parse(text);
  if (!parsed.ok()) return parsed.status().Annotate(key);
  list = *std::move(parsed);
  return {};
}

Status ParseAddressLists(AccessOptions& options) {
  for (const Status& status :
       {ParseAddressList("trustedServerAddresses", options.trusted_server_addresses, options.trusted_servers),
        ParseAddressList("proxyProtocolAddresses", options.proxy_protocol_addresses,
                         options.proxy_protocol_senders),
        ParseAddressList("grpcProxyProtocolAddresses", options.grpc_proxy_protocol_addresses,
                         options.grpc_proxy_protocol_senders),
        ParseAddressList(kPlaintextClientsKey, options.plaintext_client_addresses,
                         options.plaintext_clients)}) {
    if (!status.ok()) return status;
  }
  for (const std::string_view name : Split(options.trusted_server_names, ',')) {
    if (!IsBlank(name)) options.trusted_certificates.emplace(Trim(name));
  }
  std::string_view metrics = options.metrics_allowed_addresses;
  if (IsBlank(metrics)) {
    // The metrics port has no TLS, so client certificates do not protect it.
    if (options.allow_anonymous && !options.enforced()) return {};
    metrics = "127.0.0.0/8,::1";
  }
  auto clients = AddressList::Parse(metrics);
  if (!clients.ok()) return clients.status().Annotate("metricsAllowedAddresses");
  options.metrics_clients = *std::move(clients);
  return {};
}

Status CheckAccessCombination(const AccessOptions& options, const TlsServerSettings& tls) {
  if ((options.certificate_authentication || !options.trusted_certificates.empty()) &&
      (tls.mode == TlsMode::kDisabled || !tls.asks_for_client_certificate())) {
    return InvalidAccessOption(
        options.certificate_authentication ? "certificateAuthenticationEnabled" : "trustedServerNames",
        "needs TLS with tls.server.authClient=true, or the server does not ask clients for a certificate");
  }
  if (options.certificate_authentication && !options.authentication_enabled)
    return InvalidAccessOption("certificateAuthenticationEnabled", "needs authenticationEnabled=true");
  if (!options.plaintext_clients.empty() && tls.mode != TlsMode::kEnforcing) {
    return InvalidAccessOption(
        kPlaintextClientsKey,
        "needs tls.server.mode=enforcing; the other modes accept plaintext from every address");
  }
  if (!options.plaintext_clients.empty() && !options.authentication_enabled) {
    return InvalidAccessOption(kPlaintextClientsKey,
                               "needs authenticationEnabled=true, or these addresses would have full access");
  }
  if (options.authorizes() && !options.authentication_enabled) {
    return InvalidAccessOption("authorizationEnabled",
                               "needs authenticationEnabled=true, or anyone could claim to be any user");
  }
  if (!options.authentication_enabled) {
    if (!options.dry_run) return {};
    return InvalidAccessOption("accessControlDryRun", "has no effect without authenticationEnabled=true");
  }
  if (!options.cluster_key && options.cluster_key_file.empty()) {
    return InvalidAccessOption(
        "authenticationEnabled",
        "needs clusterKeyFile; create the file with `mqadmin initSecurity` or `openssl "
        "rand -hex 32`, and copy it to every server");
  }
  return {};
}

Status ParseAndCheckAccess(const TlsServerSettings& tls, AccessOptions& options) {
  for (const Status& status :
       {ParseConfiguredUsers(options), ParseAddressLists(options),
        ParseCodes("authenticationWhitelist", options.authentication_whitelist,
                   options.unauthenticated_codes),
        ParseCodes("authorizationWhitelist", options.authorization_whitelist, options.unauthorized_codes)}) {
    if (!status.ok()) return status;
  }
  return CheckAccessCombination(options, tls);
}

std::vector<OptionOf<AccessOptions>> UserOptions() {
  using A = AccessOptions;
  return {
      BoolOption<&A::authentication_enabled>(
          "authenticationEnabled", Reload::kNo,
          "Whether every request must be signed by a user. Needs clusterKeyFile."),
      BoolOption<&A::allow_anonymous>(
          "allowAnonymous", Reload::kNo,
          "Whether a server without authentication or required client certificates may serve other machines. "
          "Anyone who can connect then has full access. It does not turn either of them off."),
      DerivedBoolOption<&A::authorization, &A::authorizes>(
          "authorizationEnabled",
          "Whether a user needs an ACL entry for each topic and group. Needs authenticationEnabled, and if "
          "omitted, has its value."),
      BoolOption<&A::dry_run>("accessControlDryRun", Reload::kNo,
                              "Whether to serve the requests that access control would deny, and only write "
                              "them to the audit log. Managing users still needs a super user."),
      BoolOption<&A::certificate_authentication>(
          "certificateAuthenticationEnabled", Reload::kNo,
          "Whether an unsigned request is attributed to the user whose name is the common name of the "
          "connection's client certificate. Needs tls.server.authClient."),
      TextOption<&A::cluster_key_file>(
          "clusterKeyFile", Reload::kNo,
          "File with at least 32 random characters, the same on all servers. The key encrypts the users' "
          "passwords and authenticates the servers to each other. The file is reloaded when it changes."),
      SecretOption<&A::initial_user_json>(
          kInitialUserOption.key,
          R"(The first super user, as {"username":"...","password":"..."}, or with the encryptedPassword )"
          "that mqadmin initSecurity writes. A stored user overrides it. "
          "With controllers, it counts only when the cluster first starts with a cluster key."),
      SecretOption<&A::recovery_user_json>(
          kRecoveryUserOption.key,
          R"(A super user for emergencies, as {"username":"...","password":"..."}, that is never stored. )"
          R"(With "passwordFromClusterKey":true instead, its password is derived from the cluster key.)"),
      SecretOption<&A::inner_credentials_json>(
          kInnerCredentialsOption.key,
          R"(A super user, as {"accessKey":"...","secretKey":"..."}, that signs this server's own requests )"
          "in addition to the cluster key. Needed only in a cluster with Apache's brokers."),
      TextOption<&A::authentication_whitelist>(
          "authenticationWhitelist", Reload::kNo,
          "Request codes, separated by commas, that need no signature. With authorizationEnabled, a code "
          "must also be in authorizationWhitelist."),
      TextOption<&A::authorization_whitelist>(
          "authorizationWhitelist", Reload::kNo,
          "Request codes, separated by commas, that every user may send without an ACL entry."),
      BoolOption<&A::expose_passwords>(
          "exposePasswordsToSuperUsers", Reload::kNo,
          "Whether a broker's getUser and listUser responses include passwords, which "
          "Apache's proxy and dashboard need."),
      TextOption<&A::audit_log_file>(
          "auditLogFile", Reload::kNo,
          "File for the audit log. If empty, a server with clusterKeyFile writes audit.jsonl: a broker in "
          "storePathRootDir/audit, a NameServer next to kvConfigPath, and mqcontroller in its data "
          "directory.")};
}

// Appends the options that admit a peer by its address or certificate.
std::vector<OptionOf<AccessOptions>> WithPeerOptions(std::vector<OptionOf<AccessOptions>> rows) {
  using A = AccessOptions;
  rows.insert(
      rows.end(),
      {TextOption<&A::trusted_server_addresses>(
           "trustedServerAddresses", Reload::kNo,
           "IP addresses and CIDR ranges, separated by commas, of servers that cannot use the cluster key, "
           "such as Apache's. They may replicate, announce a role change, and send any request to a "
           "NameServer or controller."),
       TextOption<&A::trusted_server_names>(
           "trustedServerNames", Reload::kNo,
           "Common names of client certificates, separated by commas, that are trusted like "
           "trustedServerAddresses. Needs tls.server.authClient."),
       TextOption<&A::proxy_protocol_addresses>(
           "proxyProtocolAddresses", Reload::kNo,
           "IP addresses and CIDR ranges, separated by commas, of load balancers that must begin each "
           "remoting connection with a PROXY header, version 1 or 2. They can claim any client address."),
       TextOption<&A::grpc_proxy_protocol_addresses>(
           "grpcProxyProtocolAddresses", Reload::kNo,
           "Like proxyProtocolAddresses, for a broker's gRPC port."),
       TextOption<&A::plaintext_client_addresses>(
           kPlaintextClientsKey, Reload::kNo,
           "IP addresses and CIDR ranges, separated by commas, of remoting clients that may connect to a "
           "broker or NameServer without TLS although tls.server.mode=enforcing. They must sign as normal "
           "users. Needs authenticationEnabled."),
       TextOption<&A::metrics_allowed_addresses>(
           "metricsAllowedAddresses", Reload::kNo,
           "IP addresses and CIDR ranges that may read the metrics, separated by commas. If empty: loopback, "
           "or every address with allowAnonymous and without authenticationEnabled.")});
  return rows;
}

}  // namespace

const OptionTable<AccessOptions>& AccessOptionTable() {
  static const OptionTable<AccessOptions> table(WithPeerOptions(UserOptions()), kIgnoredAccessKeys,
                                                kRejectedAccessKeys);
  return table;
}

Status ResolveAccessOptions(FileSystem& files, const TlsServerSettings& tls, AccessOptions& options) {
  if (!options.unauthenticated_peers)
    options.unauthenticated_peers = std::make_shared<UnauthenticatedPeers>();
  if (!options.plaintext_signers) options.plaintext_signers = std::make_shared<PlaintextSigners>();
  if (!options.certificates) options.certificates = std::make_shared<LoadedCertificates>();
  if (!options.cluster_key_file.empty()) {
    auto key = ClusterKey::Load(files, options.cluster_key_file);
    if (!key.ok()) return key.status().Annotate("clusterKeyFile");
    options.cluster_key = *std::move(key);
  }
  return ParseAndCheckAccess(tls, options);
}

Status CheckAccessOptions(const TlsServerSettings& tls, AccessOptions options) {
  return ParseAndCheckAccess(tls, options);
}

RpcServerOptions ClientPortOptions(const AccessOptions& options) {
  return {.plaintext_clients = options.plaintext_clients,
          .unauthenticated_peers = options.unauthenticated_peers,
          .proxy_protocol_senders = options.proxy_protocol_senders};
}

bool RequiresClientCertificate(const TlsServerSettings& tls) {
  return tls.mode == TlsMode::kEnforcing && tls.asks_for_client_certificate() &&
         tls.client_auth != ClientAuth::kOptional;
}

std::string RenderAccessMode(const AccessOptions& options) {
  return StrCat("authenticationEnabled=", options.authentication_enabled ? "true" : "false",
                "\naccessControlDryRun=", options.dry_run ? "true" : "false", "\n");
}

std::string RenderPlaintextClients(const AccessOptions& options) {
  if (options.plaintext_clients.empty()) return "";
  return RenderSetting(kPlaintextClientsKey, Join(options.plaintext_clients.entries(), ","));
}

RequestSigner ServerSignerOf(const AccessOptions& options) {
  if (options.inner_credentials) {
    return ExceptPublicQueries(
        [user = *options.inner_credentials, key = options.cluster_key](proto::Command& request) {
          if (key) return key->Cosign(request, user.access_key, user.secret_key);
          SignRequest(request, user.access_key, user.secret_key);
        });
  }
  if (!options.cluster_key) return {};
  return [key = *options.cluster_key](proto::Command& request) { key.Sign(request); };
}

}  // namespace orbitmq::net
