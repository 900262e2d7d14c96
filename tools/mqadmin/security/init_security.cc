// SPDX-License-Identifier: Apache-2.0
// The initSecurity command (an OrbitMQ extension): creates the files that a secured cluster needs.
#include <string>
#include <string_view>
#include <vector>

#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/security/certificates.h"
#include "tools/mqadmin/security/initial_secrets.h"

namespace orbitmq::tools {
namespace {

constexpr uint16_t kDefaultNameServerPort = 9876;

Result<std::vector<std::string>> CertificateHosts(const Arguments& args) {
  std::vector<std::string> hosts = ListOption(args, "host");
  for (const std::string& host : hosts) {
    if (!IsCertificateHost(host))
      return UsageError(StrCat("option --host: '", Printable(host), "' is not a host name or an IP address"));
  }
  if (hosts.empty()) hosts.emplace_back("127.0.0.1");
  return hosts;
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
      "  5. Keep this directory private. recovery.credentials works even when the cluster's users are "
      "unavailable.\n"
      "Secured servers give their metrics only to loopback and to the addresses of --prometheus.\n"));
}

Status CopyCaCertificate(Session& session, const SecurityDirectory& from) {
  if (!session.args().Has("copy-ca")) return {};
  const auto path = AbsoluteDirectory(session, "copy-ca");
  if (!path.ok()) return path.status();
  SecurityDirectory to(session.env().files(), *path);
  const Status read = to.Update("ca.pem", from.Read("ca.pem"));
  return read.ok() ? to.Save(session, SecurityDirectory::Report::kTextOnly) : read;
}

Status InitSecurity(Session& session) {
  const auto path = AbsoluteDirectory(session);
  if (!path.ok()) return path.status();
  const auto hosts = CertificateHosts(session.args());
  if (!hosts.ok()) return hosts.status();
  SecurityDirectory directory(session.env().files(), *path);
  Status provided = ProvideSharedSecrets(session, directory);
  if (provided.ok()) provided = ProvideServerCertificate(session, directory, "server", *hosts);
  if (!provided.ok()) return provided;
  const auto connection_options =
      SaveWithContext(session, directory, Endpoint{hosts->front(), kDefaultNameServerPort}.ToString());
  if (!connection_options.ok()) return connection_options.status();
  if (Status copied = CopyCaCertificate(session, directory); !copied.ok()) return copied;
  if (!session.dry_run()) PrintNextSteps(session.out(), directory, *connection_options);
  return {};
}

Status RunInitSecurity(Session& session) { return AsLocalFailure(InitSecurity(session)); }

constexpr CliOption kInitSecurity[] = {
    {"d", "dir", ValueKind::kPath, Need::kRequired, "directory for the files; existing files are kept"},
    {"", "host", ValueKind::kText, Need::kOptional,
     "comma-separated names and IP addresses of all servers, for their certificate; localhost and 127.0.0.1 "
     "are always included"},
    kSuperUserOption,
    kPrometheusOption,
    {"", "copy-ca", ValueKind::kPath, Need::kOptional,
     "also copy ca.pem to this directory, for clients that must not see the other files"},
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
