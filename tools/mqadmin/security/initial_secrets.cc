// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/security/initial_secrets.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/config/config.h"
#include "remoting/access/cluster_key.h"
#include "remoting/transport/address_list.h"
#include "tools/admin/diagnose/secret_findings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/mqadmin/cli/contexts.h"
#include "tools/mqadmin/cli/credentials_file.h"
#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/security/account_options.h"
#include "tools/mqadmin/security/certificates.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kPasswordBytes = 16;
constexpr size_t kCommonNameBytesMax = 64;  // X.509's limit.

Result<ClientCredentials> ProvideSuperUser(Session& session, SecurityDirectory& directory,
                                           ClientCredentials user) {
  if (user.access_key.empty()) user.access_key = session.args().Text("username", "admin");
  const std::string& name = user.access_key;
  if (directory.Exists("admin.credentials")) {
    auto existing = ReadCredentialsFile(session.env().files(), directory.PathOf("admin.credentials"));
    if (!existing.ok() || !session.args().Has("username") || existing->access_key == name) return existing;
    return UsageError(StrCat(directory.PathOf("admin.credentials"),
                             " belongs to another user; omit --username, or choose another --dir"));
  }
  if (!CheckContextName(name).ok() || name.size() > kCommonNameBytesMax || name == net::kServerAccessKey) {
    return UsageError(StrCat("option -u/--username: use at most ", kCommonNameBytesMax,
                             " letters, digits, '-', '_' and '.', and no reserved name"));
  }
  const auto password = user.secret_key.empty() ? NewSecret(kPasswordBytes) : user.secret_key;
  if (!password.ok()) return password.status();
  user.secret_key = *password;
  if (Status added = directory.Add("admin.credentials", CredentialsText(user)); !added.ok()) return added;
  return user;
}

// Adds STEM.pem, and STEM.key unless it exists.
Status AddCertificate(SecurityDirectory& directory, std::string_view stem, CertificateRequest request) {
  const std::string certificate = StrCat(stem, ".pem");
  const std::string key = StrCat(stem, ".key");
  if (!directory.Exists(key)) {
    if (Status added = directory.Add(key, NewPrivateKey()); !added.ok()) return added;
  }
  std::map<std::string, std::string*> inputs = {{key, &request.key}};
  if (request.use != CertificateUse::kAuthority)
    inputs.insert({{"ca.pem", &request.issuer_certificate}, {"ca.key", &request.issuer_key}});
  for (const auto& [name, field] : inputs) {
    auto content = directory.Read(name);
    if (!content.ok()) return content.status().Annotate(StrCat("cannot create ", certificate));
    *field = *std::move(content);
  }
  return directory.Add(certificate, IssueCertificate(request));
}

// A certificate is renewed by deleting it, which keeps its key.
Status ProvideCertificate(SecurityDirectory& directory, std::string_view stem, CertificateRequest request) {
  return directory.Exists(StrCat(stem, ".pem")) ? Status()
                                                : AddCertificate(directory, stem, std::move(request));
}

std::string ServerConfiguration(const SecurityDirectory& directory, const std::string& initial_user) {
  const std::pair<std::string_view, std::string> settings[] = {
      {"authenticationEnabled", "true"},
      {"authorizationEnabled", "true"},
      {"clusterKeyFile", directory.PathOf("cluster.key")},
      {net::kInitialUserOption.key, initial_user},
      {"tls.server.mode", "enforcing"},
      {"tls.test.mode.enable", "false"},
      {"tls.server.certPath", directory.PathOf("server.pem")},
      {"tls.server.keyPath", directory.PathOf("server.key")},
      {"tls.server.trustCertPath", directory.PathOf("ca.pem")},
      {"tls.client.authServer", "true"},
      {"tls.client.trustCertPath", directory.PathOf("ca.pem")}};
  // The empty line keeps this text apart from a last line without a newline when it is appended to a file.
  std::string text = "\n# Access control and TLS for mqbroker, mqnamesrv and mqcontroller.\n";
  for (const auto& [key, value] : settings) text += PropertyLine(key, value);
  return text;
}

Status ProvideConfiguration(Session& session, SecurityDirectory& directory, const ClientCredentials& admin) {
  const auto recovery =
      AccountValue(directory, net::kRecoveryUserOption,
                   {.access_key = admin.access_key == "recovery" ? "recovery2" : "recovery"});
  const auto initial = AccountValue(directory, net::kInitialUserOption, admin);
  if (!recovery.ok() || !initial.ok()) return recovery.ok() ? initial.status() : recovery.status();
  const std::string line = PropertyLine(net::kRecoveryUserOption.key, *recovery);
  if (!directory.Exists("server.conf"))
    return directory.Add("server.conf", ServerConfiguration(directory, *initial) + line);
  if (Status s = UpdateAdminOption(directory, "server.conf", net::kInitialUserOption, admin); !s.ok())
    return s;
  const auto text = directory.Read("server.conf");
  if (!text.ok() || ParseProperties(*text).contains("recoveryUser")) return text.status();
  session.Warn(
      StrCat("server.conf has no recovery account; append ", directory.PathOf("recovery.conf"),
             " to it and to the configuration file of every server, and restart the servers one at a time"));
  return directory.Exists("recovery.conf") ? Status() : directory.Add("recovery.conf", StrCat("\n", line));
}

Status AllowPrometheus(const Arguments& args, SecurityDirectory& directory) {
  if (!args.Has("prometheus")) return {};
  std::vector<std::string> addresses = ListOption(args, "prometheus");
  if (const auto parsed = net::AddressList::Parse(addresses); !parsed.ok())
    return UsageError(StrCat("option --prometheus: ", parsed.status().text()));
  addresses.insert(addresses.end(), {"127.0.0.0/8", "::1"});
  const auto text = directory.Read("server.conf");
  if (!text.ok()) return text.status();
  const ConfigEntry settings[] = {{"metricsExporterType", "PROM", ""},
                                  {"metricsAllowedAddresses", Join(addresses, ","), ""}};
  return directory.Update("server.conf", EditProperties(*text, settings));
}

struct NewContext {
  std::string name;
  std::string name_servers;
  Contexts contexts;  // Those that exist.
  TlsSettings tls{};
};

Result<NewContext> ContextOfOptions(Session& session, const SecurityDirectory& directory,
                                    const std::string& name_servers) {
  const std::string& path = session.process().contexts_path;
  if (path.empty()) return UsageError("cannot locate the contexts file: set HOME, or use --no-context");
  const std::string name = session.args().Text("context", "secure");
  if (Status valid = CheckContextName(name); !valid.ok()) return valid;
  auto contexts = Contexts::Load(session.env().files(), path);
  if (!contexts.ok()) return contexts.status();
  if (contexts->name_servers.contains(name) &&
      contexts->CredentialsOf(name) != directory.PathOf("admin.credentials")) {
    return UsageError(StrCat("the context ", name, " exists and uses other credentials; choose another name ",
                             "with --context, or use --no-context"));
  }
  return NewContext{name, session.args().Text("namesrvAddr", name_servers), *std::move(contexts)};
}

// Does not make the context current, which would redirect the user's commands before the cluster is secured.
Status SaveContext(Session& session, const SecurityDirectory& directory, NewContext context) {
  session.out().JsonField("context", context.name);
  Contexts& contexts = context.contexts;
  if (!contexts.name_servers.emplace(context.name, context.name_servers).second) return {};
  contexts.credentials[context.name] = directory.PathOf("admin.credentials");
  contexts.tls[context.name] = context.tls;
  if (!session.dry_run()) {
    const Status saved = contexts.Save(session.env().files(), session.process().contexts_path);
    if (!saved.ok()) return saved;
  }
  session.out().Message(StrCat(session.dry_run() ? "would create" : "created", " context ", context.name,
                               " for ", context.name_servers));
  return {};
}

}  // namespace

Status ProvideSharedSecrets(Session& session, SecurityDirectory& directory,
                            const ClientCredentials& existing_admin) {
  // The CA's key is not listed, because it may be kept elsewhere until a certificate is due for renewal.
  constexpr std::pair<std::string_view, std::string_view> kDependents[] = {
      {"server.conf", "deploy.sh"},
      {"cluster.key", "server.conf"},
      {"admin.credentials", "server.conf"},
      {"ca.pem", "admin.pem"},
      {"admin.key", "admin.pem"}};
  for (const auto& [name, dependent] : kDependents) {
    if (Status present = directory.CheckNotLost(name, dependent); !present.ok()) return present;
  }
  const auto user = ProvideSuperUser(session, directory, existing_admin);
  if (!user.ok()) return user.status();
  const int64_t now_ms = session.env().clock().WallMillis();
  Status status = ProvideCertificate(
      directory, "ca", {.use = CertificateUse::kAuthority, .common_name = kAuthorityName, .now_ms = now_ms});
  if (status.ok())
    status = ProvideCertificate(directory, "admin", {.common_name = user->access_key, .now_ms = now_ms});
  if (status.ok() && !directory.Exists("cluster.key"))
    status = directory.Add("cluster.key", NewSecret(kClusterKeyBytes));
  if (status.ok()) status = ProvideConfiguration(session, directory, *user);
  if (status.ok()) status = UpdateRecoveryCredentials(directory);
  return status.ok() ? AllowPrometheus(session.args(), directory) : status;
}

Status ProvideServerCertificate(Session& session, SecurityDirectory& directory, std::string_view stem,
                                std::vector<std::string> hosts) {
  const std::string name = StrCat(stem, ".pem");
  const auto add_hosts = [&hosts](const std::vector<std::string>& more) {
    for (const std::string& host : more) {
      if (std::ranges::count(hosts, host) == 0) hosts.push_back(host);
    }
  };
  if (directory.Exists(name)) {
    if (Status present = directory.CheckNotLost("ca.pem", name); !present.ok()) return present;
    if (Status present = directory.CheckNotLost(StrCat(stem, ".key"), name); !present.ok()) return present;
    const auto certificate = directory.Read(name);
    if (!certificate.ok()) return certificate.status();
    if (HostsMissingFrom(*certificate, hosts).empty()) return {};
    // Clients may still use the other names.
    const auto previous = RenewalOf(*certificate);
    if (!previous.ok()) return previous.status().Annotate(directory.PathOf(name));
    add_hosts(previous->hosts);
  }
  add_hosts({"127.0.0.1", "localhost"});
  return AddCertificate(directory, stem,
                        {.use = CertificateUse::kServer,
                         .common_name = StrCat("OrbitMQ ", FileNameOf(std::string(stem))),
                         .hosts = std::move(hosts),
                         .now_ms = session.env().clock().WallMillis()});
}

Result<std::string> SaveWithContext(Session& session, const SecurityDirectory& directory,
                                    const std::string& name_servers, ContextTransport transport) {
  const bool tls = transport == ContextTransport::kTls;
  if (session.args().Has("no-context")) {
    if (Status saved = directory.Save(session); !saved.ok()) return saved;
    return StrCat("-n ", ShellWord(session.args().Text("namesrvAddr", name_servers)), " --credentials ",
                  ShellWord(directory.PathOf("admin.credentials")),
                  tls ? StrCat(" --tls-ca ", ShellWord(directory.PathOf("ca.pem"))) : " --allow-plaintext");
  }
  auto context = ContextOfOptions(session, directory, name_servers);
  if (!context.ok()) return context.status();
  context->tls = tls ? TlsSettings{{"tls-ca", directory.PathOf("ca.pem")},
                                   {"tls-cert", directory.PathOf("admin.pem")},
                                   {"tls-key", directory.PathOf("admin.key")}}
                     : TlsSettings{{"allow-plaintext", "true"}};
  if (Status saved = directory.Save(session); !saved.ok()) return saved;
  if (Status saved = SaveContext(session, directory, *context); !saved.ok()) return saved;
  return StrCat("--context ", ShellWord(context->name));
}

}  // namespace orbitmq::tools
