// SPDX-License-Identifier: Apache-2.0
// The commands that examine the whole cluster (OrbitMQ extensions): doctor reports problems with their
// remedies, and canStop tells whether the cluster can do without a server.
#include <algorithm>
#include <chrono>
#include <vector>

#include "common/base/strings.h"
#include "tools/admin/diagnose/cluster_collector.h"
#include "tools/admin/diagnose/cluster_findings.h"
#include "tools/admin/diagnose/stop_check.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/cluster/migration_check.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

std::string_view LabelOf(Severity severity) {
  if (severity == Severity::kHint) return "HINT     ";
  return severity == Severity::kError ? "ERROR    " : "WARNING  ";
}

// Prints the findings and a last line that begins with `checked`. Fails if there is an error among them.
Status PrintFindings(Session& session, const std::vector<Finding>& findings, std::string_view checked) {
  Output& out = session.out();
  for (const Finding& finding : findings) {
    out.Line(StrCat(LabelOf(finding.severity), finding.where, ": ", finding.what));
    out.Line(StrCat("         remedy: ", finding.remedy));
  }
  out.JsonField("findings", Json::ArrayOf(findings));
  const int64_t errors = std::ranges::count(findings, Severity::kError, &Finding::severity);
  const int64_t warnings = std::ranges::count(findings, Severity::kWarning, &Finding::severity);
  out.Line(StrCat(checked, ": ", Pluralize(errors, "error"), ", ", Pluralize(warnings, "warning")));
  out.JsonField("errors", errors);
  out.JsonField("warnings", warnings);
  if (errors == 0) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat(Pluralize(errors, "error"), errors == 1 ? " was found" : " were found")};
}

Status RunMigrationCheck(Session& session) {
  const auto report = CheckMigration(session);
  if (!report.ok()) return report.status();
  const Status found = PrintFindings(session, report->findings, "checked for a migration to OrbitMQ");
  session.out().Field(
      "route", report->route.id,
      StrCat("route: \"", report->route.heading, "\" in the migration guide: ", report->route.summary));
  return found;
}

Status RunDoctor(Session& session) {
  if (session.args().Has("broker-conf")) return RunMigrationCheck(session);
  const auto snapshot = CollectSnapshot(session.cluster());
  if (!snapshot.ok()) return snapshot.status();
  std::vector<Finding> findings = ExamineCluster(*snapshot);
  const AdminConnection::Options& own = session.admin().options();
  for (const std::string& path : {own.credentials_path, own.tls.private_key_path}) {
    if (path.empty() || !session.env().files().IsOpenToOthers(path)) continue;
    const auto hints = std::ranges::find(findings, Severity::kHint, &Finding::severity);
    findings.insert(
        hints, {Severity::kWarning, "mqadmin", StrCat("every local user can access the secret in ", path),
                StrCat("run chmod o-rwx ", ShellWord(path))});
  }
  int64_t controllers = 0;
  for (const QuorumSnapshot& quorum : snapshot->quorums) controllers += std::ssize(quorum.controllers);
  return PrintFindings(session, findings,
                       StrCat("checked ", Pluralize(std::ssize(snapshot->name_servers), "NameServer"), ", ",
                              controllers == 0 ? "" : StrCat(Pluralize(controllers, "controller"), ", "),
                              Pluralize(std::ssize(snapshot->brokers), "broker"), " and ",
                              Pluralize(std::ssize(snapshot->routes), "topic")));
}

// Repeats the check until the answer is yes or `wait` has passed, and returns the last result. Errors are
// retried too, because the server that was restarted before this one may still be starting.
Result<std::vector<StopVerdict>> AwaitCanStop(Session& session, const Endpoint& server, Duration wait) {
  constexpr Millis kRecheckInterval{500};
  const MonoTime deadline = session.env().clock().Monotonic() + wait;
  while (true) {
    auto verdicts = CheckStop(session.cluster(), server);
    std::string obstacle(verdicts.status().text());
    if (verdicts.ok()) {
      const auto negative = std::ranges::find(*verdicts, false, &StopVerdict::can_stop);
      if (negative == verdicts->end()) return verdicts;
      obstacle = negative->reason;
    }
    if (session.env().clock().Monotonic() >= deadline) return verdicts;
    session.ReportProgress(StrCat("waiting: ", obstacle));
    if (!session.Wait(kRecheckInterval)) return verdicts;
    session.BeginRound();
  }
}

Status RunCanStop(Session& session) {
  const auto server = ParseEndpoint(session.args().Text("server"));
  if (!server.ok()) return server.status();
  const std::chrono::seconds wait(session.args().Number("wait", 0));
  if (wait.count() < 0) return UsageError("--wait must not be negative");
  const auto verdicts = AwaitCanStop(session, *server, wait);
  session.ClearProgress();
  if (!verdicts.ok()) return verdicts.status();
  const bool can_stop = std::ranges::all_of(*verdicts, &StopVerdict::can_stop);
  Output& out = session.out();
  out.Field("canStop", can_stop, StrCat(server->ToString(), can_stop ? " can stop" : " cannot stop now"));
  out.JsonField("roles", Json::ArrayOf(*verdicts));
  for (const StopVerdict& verdict : *verdicts) {
    out.Line(StrCat("  ", verdict.role, ": ", verdict.reason));
    for (const std::string& problem : verdict.problems) out.Line(StrCat("    ", problem));
  }
  if (!can_stop) session.ReportNegativeResult();
  return {};
}

constexpr CliOption kDoctor[] = {
    {"", "broker-conf", ValueKind::kPath, Need::kOptional,
     "instead, check the running Apache cluster of this broker.conf: list what would not carry over to "
     "OrbitMQ, and name the migration route"}};
constexpr CliOption kCanStop[] = {
    {"b", "server", ValueKind::kAddress, Need::kRequired, "address of a broker, NameServer or controller"},
    {"", "wait", ValueKind::kSeconds, Need::kOptional,
     "keep checking for up to this many seconds until it can stop"}};

constexpr CommandSpec kDoctorCommands[] = {
    {"doctor", "Clusters", "Check every server for problems and suggest remedies", kDoctor, "mqadmin doctor",
     ServerRequirement::kNameServer, RunDoctor},
    {"canStop", "Clusters", "Check whether the cluster keeps working if a server stops now", kCanStop,
     "mqadmin canStop -b 127.0.0.1:10911", ServerRequirement::kNameServer, RunCanStop},
};

}  // namespace

std::span<const CommandSpec> DoctorCommands() { return kDoctorCommands; }

}  // namespace orbitmq::tools
