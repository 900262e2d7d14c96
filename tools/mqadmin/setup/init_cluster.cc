// SPDX-License-Identifier: Apache-2.0
// The initCluster command (an OrbitMQ extension): generates the files of every host of a secured cluster.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/query/cluster/properties_view.h"
#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/security/initial_secrets.h"
#include "tools/mqadmin/setup/cluster_files.h"
#include "tools/mqadmin/setup/cluster_join.h"

namespace orbitmq::tools {
namespace {

Result<setup::ClusterLayout> LoadClusterLayout(const SecurityDirectory& directory) {
  if (directory.Exists(setup::kLayoutFile)) {
    const auto text = directory.Read(setup::kLayoutFile);
    if (!text.ok()) return text.status();
    return setup::ClusterLayout::Parse(*text, directory.PathOf(setup::kLayoutFile));
  }
  if (!directory.Exists("deploy.sh")) return setup::ClusterLayout();
  return Status(
      StatusCode::kFailedPrecondition,
      StrCat(directory.PathOf(setup::kLayoutFile),
             " is missing; restore it, because a new layout could move servers away from their data"));
}

// Returns the hosts whose files have changed.
std::vector<std::string> PrintClusterHosts(Session& session, const SecurityDirectory& directory,
                                           const setup::ClusterLayout& layout) {
  constexpr TableFormat kTable{"hosts", "%-24s %-32s %s%n", "%-24s %-32s %s%n", "#Host|#Servers|#Changed"};
  session.out().Text("\n");
  session.out().TableHeader(kTable);
  std::vector<std::string> changed;
  for (const std::string& host : layout.hosts) {
    const std::vector<std::string> servers = layout.ServersOf(host);
    if (servers.empty()) {
      session.Warn(StrCat(host, " has no server and no directory until you raise --groups"));
      continue;
    }
    std::vector<std::string> files = directory.AddedUnder(HostFile(host, ""));
    if (!files.empty()) changed.push_back(host);
    if (std::ranges::count(files, "server.key") > 0 && std::ranges::count(files, "install.sh") > 0)
      files = {"all files"};
    session.out().Row(kTable, {host, Join(servers, ","), files.empty() ? "nothing" : Join(files, ",")});
  }
  session.out().JsonField("changedHosts", Json::ArrayOf(changed));
  return changed;
}

// Extends the layout, and adds the files that do not depend on it.
Status ProvideLayoutAndSecrets(Session& session, SecurityDirectory& directory, setup::ClusterLayout& layout) {
  const setup::ClusterLayout previous = layout;
  std::optional<setup::JoinedCluster> joined;
  // With the options of a first run, a later one changes nothing.
  if (session.args().Has("join") && previous.joined_name_servers.empty()) {
    if (!previous.groups.empty() || directory.Exists(setup::kBrokerOptionsFile))
      return UsageError(
          "option --join: this directory belongs to a cluster of its own; choose another --dir");
    auto read = setup::ReadJoinedCluster(session);
    if (!read.ok()) return read.status();
    joined = *std::move(read);
    layout.joined_name_servers = joined->name_servers;
  }
  const std::vector<std::string> groups = ListOption(session.args(), "groups");
  if (session.args().Has("groups") && groups.empty())
    return UsageError("option --groups needs a number or names");
  Status status = layout.Extend(ListOption(session.args(), "host"), groups);
  if (status.ok() && session.args().Has("shared-name"))
    status = layout.SetSharedName(session.args().Text("shared-name")).Annotate("option --shared-name");
  if (status.ok() && session.args().Has("console")) {
    std::vector<std::string> hosts = ListOption(session.args(), "console");
    status = hosts.empty() ? UsageError("option --console needs a host")
                           : layout.SetConsoles(std::move(hosts)).Annotate("option --console");
  }
  if (status.ok())
    status = ProvideSharedSecrets(session, directory, joined ? joined->admin : ClientCredentials());
  if (status.ok() && joined) status = setup::AdoptJoinedOptions(directory, layout, *joined);
  return status.ok() ? setup::CheckAgainstJoinedCluster(session, directory, previous, layout) : status;
}

Status InitCluster(Session& session) {
  const auto path = AbsoluteDirectory(session);
  if (!path.ok()) return path.status();
  SecurityDirectory directory(session.env().files(), *path);
  auto layout = LoadClusterLayout(directory);
  if (!layout.ok()) return layout.status();
  const int64_t previous_count = std::ssize(layout->groups);
  if (Status s = ProvideLayoutAndSecrets(session, directory, *layout); !s.ok()) return s;
  const std::string& joined = layout->joined_name_servers;
  const bool had_bucket = directory.Exists(setup::kBucketFile);
  const auto bucket = setup::ProvideBucket(session, directory);
  if (!bucket.ok()) return bucket.status();
  if (Status s = setup::ProvideClusterFiles(session, directory, *layout, *bucket); !s.ok()) return s;
  // Only the existing NameServers know all brokers, and Apache's servers have no certificate of this CA.
  const auto connection_options =
      joined.empty() ? SaveWithContext(session, directory, setup::NameServerList(*layout))
                     : SaveWithContext(session, directory, joined, ContextTransport::kPlaintext);
  if (!connection_options.ok()) return connection_options.status();
  const std::vector<std::string> changed = PrintClusterHosts(session, directory, *layout);
  const auto shared = directory.Read("server.conf");
  if (shared.ok() && !ParseProperties(*shared).contains("metricsAllowedAddresses"))
    session.Warn("no other machine may read the metrics; run this command again with --prometheus ADDRESS");
  if (session.args().Has("bucket") && !(*bucket)->has_credentials)
    session.Warn("found no AWS access key, so the hosts will use their own roles for the bucket");
  if (session.dry_run() || changed.empty()) return {};
  Output& out = session.out();
  if (*bucket && !had_bucket) {
    out.Line(StrCat("\nThe archive and the daily backups go to ", (*bucket)->location,
                    ".\nThe hosts need the package orbitmq-tools. restore.sh restores the backups."));
  }
  std::string deploy = StrCat("sh ", ShellWord(directory.PathOf("deploy.sh")));
  for (const std::string& host : changed) StrAppend(deploy, " ", ShellWord(host));
  out.Line(StrCat("\nNext:\n  ", deploy));
  if (previous_count > 0) out.Line(StrCat("  sh ", ShellWord(directory.PathOf("restart.sh"))));
  out.Line(StrCat("  mqadmin doctor ", *connection_options));
  if (previous_count == 0 || session.args().Has("shared-name")) out.Line(setup::GrpcAddressAdvice(*layout));
  if (session.args().Has("console"))
    out.Line(StrCat("The console will be at ", Join(setup::ConsoleUrls(*layout), " and "),
                    ". Its hosts need the package orbitmq-tools."));
  if (previous_count == 0 && !joined.empty())
    out.Line(
        "If the existing cluster has access control, copy its accounts with mqadmin importAcl -b BROKER.");
  if ((previous_count > 0 || !joined.empty()) && std::ssize(layout->groups) > previous_count)
    out.Line("Then put topics on each new replica group with mqadmin extendTopics.");
  if (previous_count > 0 && *bucket && !had_bucket)
    out.Line("Tiered storage needs level 2 in mqadmin formatLevel.");
  if (!directory.AddedUnder("prometheus/").empty())
    out.Line(StrCat("Give Prometheus the files in ", directory.PathOf("prometheus"), "."));
  out.Line(StrCat("Back up ", *path, ", and keep it private."));
  return {};
}

Status RunInitCluster(Session& session) { return AsLocalFailure(InitCluster(session)); }

constexpr CliOption kInitCluster[] = {
    {"d", "dir", ValueKind::kPath, Need::kRequired,
     "directory for the files; its secrets and the placement of its servers are kept"},
    {"", "host", ValueKind::kText, Need::kOptional,
     "comma-separated names or IP addresses of the hosts to add; a new cluster needs at least three"},
    {"", "groups", ValueKind::kText, Need::kOptional,
     "total number of replica groups, of three replicas each, or comma-separated names of groups to add "
     "(default: unchanged, or 1)"},
    {"", "join", ValueKind::kPath, Need::kOptional,
     "broker.conf of a running Apache cluster whose NameServers and clients the new groups will serve; -n "
     "overrides its namesrvAddr, and with access control --credentials names its administrator"},
    {"", "bucket", ValueKind::kText, Need::kOptional,
     "s3:// address for tiered storage and daily backups; the access key is taken from the AWS_* variables "
     "or the credentials file (default: unchanged, or none)"},
    {"", "shared-name", ValueKind::kText, Need::kOptional,
     "DNS name, or a load balancer's address, to add to every certificate; gRPC clients need it to survive "
     "the loss of a host (default: unchanged, or none)"},
    {"", "console", ValueKind::kText, Need::kOptional,
     "comma-separated hosts that serve the web console on port 8443 (default: unchanged, or none)"},
    kPrometheusOption,
    kSuperUserOption,
    {"", "no-context", ValueKind::kFlag, Need::kOptional,
     "do not create the context, which is otherwise named by --context (default: secure)"}};

constexpr CommandSpec kInitClusterCommands[] = {
    {"initCluster", "Clusters", "Generate the files for every host of a secured, replicated cluster",
     kInitCluster,
     "mqadmin initCluster --dir cluster --host 10.0.0.1,10.0.0.2,10.0.0.3 --prometheus 10.0.0.9",
     ServerRequirement::kNoServer, RunInitCluster},
};

}  // namespace

std::span<const CommandSpec> InitClusterCommands() { return kInitClusterCommands; }

}  // namespace orbitmq::tools
