// SPDX-License-Identifier: Apache-2.0
// The console command (an OrbitMQ extension): serves the web console until it is interrupted.
#include <chrono>
#include <optional>
#include <utility>

#include "common/base/strings.h"
#include "tools/console/console.h"
#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

Result<console::ConsoleOptions> ReadConsoleOptions(Session& session) {
  const Arguments& args = session.args();
  for (const char* option : {"dry-run", "watch"}) {
    if (args.Has(option))
      return UsageError(StrCat("--", option, " does not apply to the console; see --read-only"));
  }
  if (args.Has("https-cert") != args.Has("https-key") ||
      (args.Has("https-cert") && args.Text("https-cert").empty()))
    return UsageError("--https-cert and --https-key must both name a file");
  console::ConsoleOptions options{.cluster = session.admin().options(),
                                  .read_only = args.Has("read-only"),
                                  .allow_anonymous = args.Has("allow-anonymous"),
                                  .require_login = args.Bool("access-control", false),
                                  .allowed_hosts = ListOption(args, "allowed-hosts")};
  options.tls.certificate_path = args.Text("https-cert");
  options.tls.private_key_path = args.Text("https-key");
  if (args.Has("listen")) {
    const auto address = ParseListenAddress(args.Text("listen"));
    if (!address.ok()) return address.status().Annotate("--listen");
    options.listen = *address;
  }
  return options;
}

Status RunConsole(Session& session) {
  const auto options = ReadConsoleOptions(session);
  if (!options.ok()) return options.status();
  const auto served = console::Console::Start(session.env(), *options);
  if (!served.ok()) {
    const bool busy = served.status().code() == StatusCode::kAlreadyExists;
    return busy ? Status(StatusCode::kAlreadyExists,
                         StrCat(served.status().text(), "; choose another port with --listen"))
                : served.status();
  }
  const std::optional<bool> stated = session.args().OptionalBool("access-control");
  const Result<bool> enforced = stated ? Result<bool>(*stated) : (*served)->ProbeAccessControl();
  const bool exposed = !(*served)->loopback_only();
  if (!enforced.ok()) {
    session.Warn(enforced.status().Annotate("the cluster is unavailable for now"));
  } else if (exposed && !*enforced && !options->allow_anonymous) {
    return UsageError(
        "the brokers do not enforce access control, so anyone who reaches this address could change the "
        "cluster; "
        "listen on 127.0.0.1, or add --allow-anonymous, perhaps with --read-only");
  } else if (exposed && *enforced && options->tls.certificate_path.empty()) {
    session.Warn("passwords will cross the network in clear text; use --https-cert and --https-key");
  }
  if (!options->cluster.credentials.access_key.empty())
    session.Warn("the console does not use mqadmin's credentials; each user logs in with their own");
  session.out().BeginStreaming();
  // mqbroker --standalone waits for this line.
  session.out().Line(StrCat("The console is at ", (*served)->url(), " (press Ctrl-C to stop it)"));
  session.out().JsonLine(Json::Object({{"url", (*served)->url()}}));
  if (Status flushed = session.out().Flush(); !flushed.ok()) return flushed;
  while (!session.Interrupted()) session.admin().Pause(std::chrono::milliseconds(200));
  return {};
}

constexpr CliOption kConsoleOptions[] = {
    {"l", "listen", ValueKind::kText, Need::kOptional,
     "host:port to listen on; port 0 picks a free one (default: 127.0.0.1:8080)"},
    {"", "read-only", ValueKind::kFlag, Need::kOptional, "reject all changes"},
    {"", "allow-anonymous", ValueKind::kFlag, Need::kOptional,
     "listen beyond loopback although the brokers do not enforce access control"},
    {"", "access-control", ValueKind::kBool, Need::kOptional,
     "start without asking the brokers whether they enforce access control; true always requires a login"},
    {"", "allowed-hosts", ValueKind::kText, Need::kOptional,
     "comma-separated host names that browsers use for the console, besides localhost and IP addresses"},
    {"", "https-cert", ValueKind::kPath, Need::kOptional,
     "PEM file with the certificate chain for serving HTTPS"},
    {"", "https-key", ValueKind::kPath, Need::kOptional, "PEM file with the private key for --https-cert"}};

constexpr CommandSpec kConsoleCommands[] = {
    {"console", "Clusters", "Serve the web console for a cluster", kConsoleOptions,
     "mqadmin console --listen 127.0.0.1:8080", ServerRequirement::kNameServer, RunConsole},
};

}  // namespace

std::span<const CommandSpec> ConsoleCommands() { return kConsoleCommands; }

}  // namespace orbitmq::tools
