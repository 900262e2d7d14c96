// SPDX-License-Identifier: Apache-2.0
// The initSecurity command (an OrbitMQ extension): creates the files that a secured cluster needs.
#include <algorithm>
#include <map>
#include <utility>

#include "remoting/access/cluster_key.h"
#include "tools/admin/diagnose/secret_findings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/mqadmin/cli/contexts.h"
#include "tools/mqadmin/cli/credentials_file.h"
#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/security/certificates.h"
#include "tools/mqadmin/security/security_directory.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kPasswordBytes = 16;
constexpr size_t kCommonNameBytesMax = 64;  // X.509's limit.
constexpr uint16_t kDefaultNameServerPort = 9876;
constexpr char kRecoveryCredentials[] = "recovery.credentials";

Result<std::vector<std::string>> CertificateHosts(const Arguments& args) {
  std::vector<std::string> hosts = ListOption(args, "host");
  for (const std::string& host : hosts) {
    if (!IsCertificateHost(host))
      return UsageError(StrCat("option --host: '", Printable(host), "' is not a host name or an IP address"));
  }
  for (const char* local : {"127.0.0.1", "localhost"}) {
    if (std::ranges::find(hosts, local) == hosts.end()) hosts.emplace_back(local);
  }
  return hosts;
}

Result<ClientCredentials> AddCredentials(SecurityDirectory& directory, std::string file,
                                         std::string_view user) {
  const auto password = NewSecret(kPasswordBytes);
  if (!password.ok()) return password.status();
  const Status added =
      directory.Add(std::move(file), StrCat("access_key=", user, "\nsecret_key=", *password, "\n"));
  if (!added.ok()) return added;
  return ClientCredentials{.access_key = std::string(user), .secret_key = *password};
}

Result<ClientCredentials> ProvideSuperUser(Session& session, SecurityDirectory& directory) {
  const std::string name = session.args().Text("username", "admin");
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
  return AddCredentials(directory, "admin.credentials", name);
}

// Adds STEM.key and STEM.pem unless they exist. A certificate is renewed by deleting it, which keeps its key.
Status ProvideCertificate(SecurityDirectory& directory, std::string_view stem, CertificateRequest request) {
  const std::string certificate = StrCat(stem, ".pem");
  const std::string key = StrCat(stem, ".key");
  if (directory.Exists(certificate)) return {};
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

std::string UserOption(const ClientCredentials& user) {
  return Json::Object({{"username", user.access_key}, {"password", user.secret_key}}).text();
}

std::string ServerConfiguration(const SecurityDirectory& directory, const ClientCredentials& user) {
  const std::pair<std::string_view, std::string> settings[] = {
      {"authenticationEnabled", "true"},
      {"authorizationEnabled", "true"},
      {"clusterKeyFile", directory.PathOf("cluster.key")},
      {"initAuthenticationUser", UserOption(user)},
      {"tls.server.mode", "enforcing"},
      {"tls.test.mode.enable", "false"},
      {"tls.server.certPath", directory.PathOf("server.pem")},
      {"tls.server.keyPath", directory.PathOf("server.key")},
      {"tls.server.trustCertPath", directory.PathOf("ca.pem")},
      {"tls.client.authServer", "true"},
      {"tls.client.trustCertPath", directory.PathOf("ca.pem")}};
  // The empty line keeps this text apart from a last line without a newline when it is appended to a file.
  std::string text =
      "\n# Access control and TLS for mqbroker, mqnamesrv and mqcontroller. Contains passwords.\n";
  for (const auto& [key, value] : settings) text += PropertyLine(key, value);
  return text;
}

// Once the configuration has the recovery account, its credentials may be kept elsewhere.
Status ProvideConfiguration(Session& session, SecurityDirectory& directory, const ClientCredentials& admin) {
  const bool exists = directory.Exists("server.conf");
  if (exists) {
    const auto text = directory.Read("server.conf");
    if (!text.ok() || ParseProperties(*text).contains("recoveryUser")) return text.status();
    session.Warn(StrCat(
        "server.conf has no recovery account; append ", directory.PathOf("recovery.conf"),
        " to it and to the configuration file of every server, and restart the servers one at a time"));
    if (directory.Exists("recovery.conf")) return {};
  }
  const auto recovery =
      directory.Exists(kRecoveryCredentials)
          ? ReadCredentialsFile(session.env().files(), directory.PathOf(kRecoveryCredentials))
          : AddCredentials(directory, kRecoveryCredentials,
                           admin.access_key == "recovery" ? "recovery2" : "recovery");
  if (!recovery.ok()) return recovery.status();
  const std::string line = PropertyLine("recoveryUser", UserOption(*recovery));
  if (exists) return directory.Add("recovery.conf", StrCat("\n", line));
  return directory.Add("server.conf", ServerConfiguration(directory, admin) + line);
}

Status CheckExistingFiles(const SecurityDirectory& directory, const std::vector<std::string>& hosts) {
  // The CA's key is not listed, because it may be kept elsewhere until a certificate is due for renewal.
  constexpr std::pair<std::string_view, std::string_view> kDependents[] = {
      {"cluster.key", "server.conf"}, {"admin.credentials", "server.conf"}, {"ca.pem", "server.pem"},
      {"ca.pem", "admin.pem"},        {"server.key", "server.pem"},         {"admin.key", "admin.pem"}};
  for (const auto& [name, dependent] : kDependents) {
    if (Status present = directory.CheckNotLost(name, dependent); !present.ok()) return present;
  }
  if (!directory.Exists("server.pem")) return {};
  const auto certificate = directory.Read("server.pem");
  if (!certificate.ok()) return certificate.status();
  const std::vector<std::string> missing = HostsMissingFrom(*certificate, hosts);
  if (missing.empty()) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat(directory.PathOf("server.pem"), " is not valid for ", Join(missing, ", "),
                 "; delete it and run this command again with all hosts")};
}

Status ProvideFiles(Session& session, SecurityDirectory& directory, const std::vector<std::string>& hosts) {
  if (Status usable = CheckExistingFiles(directory, hosts); !usable.ok()) return usable;
  const auto user = ProvideSuperUser(session, directory);
  if (!user.ok()) return user.status();
  const int64_t now_ms = session.env().clock().WallMillis();
  const std::pair<std::string_view, CertificateRequest> certificates[] = {
      {"ca", {.use = CertificateUse::kAuthority, .common_name = kAuthorityName, .now_ms = now_ms}},
      {"server",
       {.use = CertificateUse::kServer, .common_name = "OrbitMQ server", .hosts = hosts, .now_ms = now_ms}},
      {"admin", {.use = CertificateUse::kClient, .common_name = user->access_key, .now_ms = now_ms}}};
  for (const auto& [stem, request] : certificates) {
    if (Status provided = ProvideCertificate(directory, stem, request); !provided.ok()) return provided;
  }
  if (!directory.Exists("cluster.key")) {
    if (Status added = directory.Add("cluster.key", NewSecret(kClusterKeyBytes)); !added.ok()) return added;
  }
  return ProvideConfiguration(session, directory, *user);
}

struct NewContext {
  std::string name;
  std::string name_servers;
  Contexts contexts;  // Those that exist.
};

Result<NewContext> ContextOfOptions(Session& session, const SecurityDirectory& directory,
                                    const std::string& host) {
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
  return NewContext{name,
                    session.args().Text("namesrvAddr", Endpoint{host, kDefaultNameServerPort}.ToString()),
                    *std::move(contexts)};
}

// Does not make the context current, which would redirect the user's commands before the cluster is secured.
Status SaveContext(Session& session, const SecurityDirectory& directory, NewContext context) {
  session.out().JsonField("context", context.name);
  Contexts& contexts = context.contexts;
  if (!contexts.name_servers.emplace(context.name, context.name_servers).second) return {};
  contexts.credentials[context.name] = directory.PathOf("admin.credentials");
  contexts.tls[context.name] = {{"tls-ca", directory.PathOf("ca.pem")},
                                {"tls-cert", directory.PathOf("admin.pem")},
                                {"tls-key", directory.PathOf("admin.key")}};
  if (!session.dry_run()) {
    const Status saved = contexts.Save(session.env().files(), session.process().contexts_path);
    if (!saved.ok()) return saved;
  }
  session.out().Message(StrCat(session.dry_run() ? "would create" : "created", " context ", context.name,
                               " for ", context.name_servers));
  return {};
}

void PrintNextSteps(Output& out, const SecurityDirectory& directory, std::string_view connection_options) {
  out.Text(StrCat(
      "\nNext:\n"
      "  1. Copy cluster.key, ca.pem, server.pem and server.key to ",
      directory.PathOf(""),
      " on every server,\n"
      "     readable only by the server's account. Back up cluster.key, and keep ca.key off the servers.\n"
      "  2. Append server.conf to the configuration file of every broker, NameServer and controller, keep\n"
      "     those files in a private directory, and restart the servers.\n"
      "  3. Check the cluster: mqadmin doctor ",
      connection_options,
      "\n"
      "  4. Create a user for each application with mqadmin createUser and mqadmin grant. Clients need "
      "their\n"
      "     credentials, and TLS with ca.pem.\n"
      "  5. Lock recovery.credentials away. It works when the cluster's users are unavailable.\n"));
}

Status InitSecurity(Session& session) {
  const auto path = AbsoluteDirectory(session);
  if (!path.ok()) return path.status();
  const auto hosts = CertificateHosts(session.args());
  if (!hosts.ok()) return hosts.status();
  SecurityDirectory directory(session.env().files(), *path);
  if (Status provided = ProvideFiles(session, directory, *hosts); !provided.ok()) return provided;
  std::string connection_options = StrCat("--credentials ", directory.PathOf("admin.credentials"),
                                          " --tls-ca ", directory.PathOf("ca.pem"));
  if (session.args().Has("no-context")) {
    if (Status saved = directory.Save(session); !saved.ok()) return saved;
  } else {
    auto context = ContextOfOptions(session, directory, hosts->front());
    if (!context.ok()) return context.status();
    connection_options = StrCat("--context ", context->name);
    if (Status saved = directory.Save(session); !saved.ok()) return saved;
    if (Status saved = SaveContext(session, directory, *std::move(context)); !saved.ok()) return saved;
  }
  if (!session.dry_run()) PrintNextSteps(session.out(), directory, connection_options);
  return {};
}

Status RunInitSecurity(Session& session) {
  const Status status = InitSecurity(session);
  // The exit code for a denial is reserved for servers.
  if (status.code() == StatusCode::kPermissionDenied) return {StatusCode::kFailedPrecondition, status.text()};
  return status;
}

constexpr CliOption kInitSecurity[] = {
    {"d", "dir", ValueKind::kPath, Need::kRequired, "directory for the files; existing files are kept"},
    {"", "host", ValueKind::kText, Need::kOptional,
     "comma-separated names and IP addresses of all servers, for their certificate; localhost and 127.0.0.1 "
     "are always included"},
    {"u", "username", ValueKind::kText, Need::kOptional, "name of the first super user (default: admin)"},
    {"", "no-context", ValueKind::kFlag, Need::kOptional,
     "do not create the context, which is otherwise named by --context (default: secure) and uses the "
     "NameServers of -n (default: port 9876 of the first host)"}};

constexpr CommandSpec kInitSecurityCommands[] = {
    {"initSecurity", kAccessCategory, "Create a cluster key, a super user, certificates and a context",
     kInitSecurity, "mqadmin initSecurity --dir /etc/orbitmq/security --host 10.0.0.1,10.0.0.2,10.0.0.3",
     ServerRequirement::kNoServer, RunInitSecurity},
};

}  // namespace

std::span<const CommandSpec> InitSecurityCommands() { return kInitSecurityCommands; }

}  // namespace orbitmq::tools
