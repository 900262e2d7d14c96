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
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

std::string_view LabelOf(Severity severity) {
  if (severity == Severity::kHint) return "HINT     ";
  return severity == Severity::kError ? "ERROR    " : "WARNING  ";
}

void PrintFinding(Session& session, const Finding& finding) {
  session.out().Line(StrCat(LabelOf(finding.severity), finding.where, ": ", finding.what));
  session.out().Line(StrCat("         remedy: ", finding.remedy));
}

Status RunDoctor(Session& session) {
  const auto snapshot = CollectSnapshot(session.cluster());
  if (!snapshot.ok()) return snapshot.status();
  int64_t errors = 0;
  std::vector<Finding> findings = ExamineCluster(*snapshot);
  const AdminConnection::Options& own = session.admin().options();
  for (const std::string& path : {own.credentials_path, own.tls.private_key_path}) {
    if (path.empty() || !session.env().files().IsOpenToOthers(path)) continue;
    const auto hints = std::ranges::find(findings, Severity::kHint, &Finding::severity);
    findings.insert(
        hints, {Severity::kWarning, "mqadmin", StrCat("every local user can access the secret in ", path),
                StrCat("run chmod o-rwx ", ShellWord(path))});
  }
  for (const Finding& finding : findings) {
    errors += finding.severity == Severity::kError ? 1 : 0;
    PrintFinding(session, finding);
  }
  session.out().JsonField("findings", Json::ArrayOf(findings));
  const int64_t warnings = std::ranges::count(findings, Severity::kWarning, &Finding::severity);
  int64_t controllers = 0;
  for (const QuorumSnapshot& quorum : snapshot->quorums) controllers += std::ssize(quorum.controllers);
  session.out().Line(StrCat("checked ", Pluralize(std::ssize(snapshot->name_servers), "NameServer"), ", ",
                            controllers == 0 ? "" : StrCat(Pluralize(controllers, "controller"), ", "),
                            Pluralize(std::ssize(snapshot->brokers), "broker"), " and ",
                            Pluralize(std::ssize(snapshot->routes), "topic"), ": ",
                            Pluralize(errors, "error"), ", ", Pluralize(warnings, "warning")));
  session.out().JsonField("errors", errors);
  session.out().JsonField("warnings", warnings);
  if (errors == 0) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat(Pluralize(errors, "error"), errors == 1 ? " was found" : " were found")};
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

constexpr CliOption kCanStop[] = {
    {"b", "server", ValueKind::kAddress, Need::kRequired, "address of a broker, NameServer or controller"},
    {"", "wait", ValueKind::kInt, Need::kOptional,
     "keep checking for up to this many seconds until it can stop"}};

constexpr CommandSpec kDoctorCommands[] = {
    {"doctor",
     "Clusters",
     "Check every server for problems and suggest remedies",
     {},
     "mqadmin doctor",
     ServerRequirement::kNameServer,
     RunDoctor},
    {"canStop", "Clusters", "Check whether the cluster keeps working if a server stops now", kCanStop,
     "mqadmin canStop -b 127.0.0.1:10911", ServerRequirement::kNameServer, RunCanStop},
};

}  // namespace

std::span<const CommandSpec> DoctorCommands() { return kDoctorCommands; }

}  // namespace orbitmq::tools
