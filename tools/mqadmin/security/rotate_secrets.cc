// SPDX-License-Identifier: Apache-2.0
// The rotateSecrets command (an OrbitMQ extension): replaces the cluster key or the CA, one step per run.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/strings.h"
#include "tools/admin/diagnose/cluster_collector.h"
#include "tools/admin/diagnose/replica_findings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/security/rotation_steps.h"

namespace orbitmq::tools {
namespace {

constexpr std::string_view kNameServerKind = "NameServer";
constexpr std::string_view kControllerKind = "controller";
constexpr std::string_view kBrokerKind = "broker";
using ServerKinds = std::map<std::string, std::string_view>;  // By address.

// Every server that another one knows of, whether or not it is running.
Result<ServerKinds> KnownServers(const ClusterSnapshot& snapshot) {
  ServerKinds servers;
  const auto add_list = [&servers](const BrokerSnapshot& broker, const char* option, std::string_view kind) {
    if (!broker.config.contains(option)) return;
    const auto addresses = ParseEndpoints(broker.config.at(option));
    if (!addresses.ok()) return;
    for (const Endpoint& address : *addresses) servers[address.ToString()] = kind;
  };
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    servers[server.address] = kNameServerKind;
    for (const auto& [name, address] : server.brokers) servers[address] = kBrokerKind;
  }
  for (const auto& [name, address] : snapshot.lost) servers[address] = kBrokerKind;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    add_list(broker, "namesrvAddr", kNameServerKind);
    if (HasController(broker)) add_list(broker, "controllerAddr", kControllerKind);
  }
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    if (!quorum.groups_status.ok()) return quorum.groups_status.Annotate("cannot list the replicas");
    if (LeaderOf(quorum.controllers) == nullptr)
      return Status(StatusCode::kUnavailable,
                    StrCat(WhyNoLeader(quorum.controllers), "; run mqadmin doctor"));
    for (const ControllerState& controller : quorum.controllers)
      servers[controller.address.ToString()] = kControllerKind;
    for (const auto& [name, group] : quorum.groups) {
      for (const ReplicaState& replica : ReplicasOf(group)) servers[replica.address] = kBrokerKind;
    }
  }
  if (snapshot.brokers.empty())
    return Status(StatusCode::kUnavailable, "no broker is registered; run mqadmin doctor");
  return servers;
}

Result<std::string> FetchServerConfig(AdminConnection& admin, const std::string& address,
                                      std::string_view kind) {
  const Result<Endpoint> server = ParseEndpoint(address);
  if (!server.ok()) return server.status();
  if (kind == kNameServerKind) return admin.Call(&net::NamesrvStub::GetConfig, *server);
  if (kind == kControllerKind) return admin.Call(&net::AdminStub::GetControllerConfig, *server);
  return admin.Call(&net::AdminStub::GetConfig, *server);
}

Status CheckServersAreReady(Session& session, const RotationStep& step) {
  const auto snapshot = CollectServers(session.cluster());
  if (!snapshot.ok()) return snapshot.status();
  const auto servers = KnownServers(*snapshot);
  if (!servers.ok()) return servers.status();
  const std::vector<std::string> skipped = ListOption(session.args(), "skip");
  std::set<std::string> unread;  // The servers that these brokers know may be missing from the list.
  for (const BrokerSnapshot& broker : snapshot->brokers) {
    if (broker.config.empty()) unread.insert(broker.address);
  }
  constexpr TableFormat kTable{"servers", "%-12s %-24s %s%n", "%-12s %-24s %s%n", "#Kind|#Address|#State"};
  session.out().TableHeader(kTable);
  int64_t unready_count = 0;
  for (const auto& [address, kind] : *servers) {
    const Result<Endpoint> server = ParseEndpoint(address);
    if (std::ranges::count(skipped, address) > 0 ||
        (server.ok() && std::ranges::count(skipped, server->host) > 0)) {
      session.out().Row(kTable, {kind, address, "skipped"});
      continue;
    }
    const Result<std::string> config = FetchServerConfig(session.admin(), address, kind);
    if (config.status().code() == StatusCode::kPermissionDenied) return config.status();
    std::string problem = config.ok() ? step.why_not_ready(net::ParseSecretsReport(ParseProperties(*config)))
                                      : StrCat("cannot be checked: ", config.status().text());
    if (problem.empty() && unread.contains(address)) problem = "did not respond at first";
    unready_count += problem.empty() ? 0 : 1;
    session.out().Row(kTable, {kind, address, problem.empty() ? "ready" : problem});
  }
  if (unready_count == 0) return {};
  return {
      StatusCode::kFailedPrecondition,
      StrCat("nothing was changed, because the step '", step.name, "' must wait for ",
             Pluralize(unready_count, "server"),
             "; copy the files, allow two seconds for the reload, and run this command again. Use --skip for "
             "a server that is gone or is Apache's")};
}

// Anyone with the old key and a replica's files, or a backup, can read these users' passwords.
void ListExposedUsers(Session& session) {
  const auto masters = session.cluster().AllMasters();
  Status status = masters.status();
  std::set<std::string> names;
  if (masters.ok()) {
    for (const auto& users : session.admin().CallAll(&net::AuthStub::ListUsers, *masters, std::string())) {
      if (!users.ok()) {
        status = users.status();
        continue;
      }
      for (const proto::UserInfo& user : *users) names.insert(user.username);
    }
  }
  if (!status.ok()) session.ReportIncomplete(StrCat("some users may be missing: ", status.text()));
  session.out().JsonField("exposedUsers", Json::ArrayOf(names));
  session.out().Line(
      "\nThe old key decrypts the passwords of these users. If it has leaked, change them, and delete any "
      "user\n"
      "that you did not create:");
  for (const std::string& name : names) session.out().Line(StrCat("  ", name));
}

Status FinishRotation(Session& session, const SecurityDirectory& directory, const RotationStep& step) {
  for (const std::string& name : step.obsolete) {
    if (!directory.Exists(name)) continue;
    const std::string path = directory.PathOf(name);
    if (Status removed = session.dry_run() ? Status() : session.env().files().Remove(path); !removed.ok())
      return removed;
    session.out().Message(StrCat(session.dry_run() ? "would delete " : "deleted ", path));
  }
  session.ReportSuccess("the rotation is complete; back up the directory");
  if (session.args().Has("cluster-key")) ListExposedUsers(session);
  return {};
}

Status TakeRotationStep(Session& session, const SecurityDirectory& directory, const RotationStep& step) {
  session.out().JsonField("copyToServers", Json::ArrayOf(step.for_servers));
  if (!step.obsolete.empty()) return FinishRotation(session, directory, step);
  if (Status confirmed = step.risk.empty() ? Status() : session.Confirm(step.risk); !confirmed.ok())
    return confirmed;
  if (Status saved = directory.Save(session); !saved.ok() || session.dry_run()) return saved;
  session.out().Line(StrCat(
      "\nNext:\n  - Copy ", Join(step.for_servers, " and "), " to every server",
      directory.Exists("deploy.sh") ? StrCat(": sh ", ShellWord(directory.PathOf("deploy.sh"))) : "."));
  if (!directory.AddedUnder("recovery.credentials").empty())
    session.out().Line("  - Replace your copies of recovery.credentials, which has a new password.");
  if (!step.for_clients.empty()) session.out().Line(StrCat("  - ", step.for_clients));
  session.out().Line("  - Then run this command again.");
  return {};
}

Status RunRotateSecrets(Session& session) {
  const auto path = AbsoluteDirectory(session);
  if (!path.ok()) return path.status();
  SecurityDirectory directory(session.env().files(), *path);
  const auto step = session.args().Has("ca")
                        ? PlanAuthorityRotation(directory, session.env().clock().WallMillis())
                        : PlanKeyRotation(directory);
  if (!step.ok()) return AsLocalFailure(step.status());
  session.out().Field("step", step->name, StrCat("Step: ", step->name, " (of add, switch, retire, finish)"));
  if (Status ready = CheckServersAreReady(session, *step); !ready.ok()) return ready;
  return AsLocalFailure(TakeRotationStep(session, directory, *step));
}

constexpr CliOption kRotateSecrets[] = {
    {"d", "dir", ValueKind::kPath, Need::kRequired, "directory that initCluster or initSecurity created"},
    {"", "cluster-key", ValueKind::kFlag, Need::kOneOf, "rotate the cluster key"},
    {"", "ca", ValueKind::kFlag, Need::kOneOf, "rotate the CA, the certificates and their private keys"},
    {"", "skip", ValueKind::kText, Need::kOptional,
     "comma-separated hosts, or addresses of servers, that need not have the previous step"}};

constexpr CommandSpec kRotateSecretsCommands[] = {
    {"rotateSecrets", kAccessCategory, "Take the next step in replacing the cluster key or the CA",
     kRotateSecrets, "mqadmin rotateSecrets --dir /etc/orbitmq/security --cluster-key",
     ServerRequirement::kNameServer, RunRotateSecrets},
};

}  // namespace

std::span<const CommandSpec> RotateSecretsCommands() { return kRotateSecretsCommands; }

}  // namespace orbitmq::tools
