// SPDX-License-Identifier: Apache-2.0
// The doctor command (an OrbitMQ extension): checks every server and reports problems with their remedies.
#include <algorithm>

#include "common/base/strings.h"
#include "tools/admin/diagnose/cluster_collector.h"
#include "tools/admin/diagnose/cluster_findings.h"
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
                StrCat("run chmod o-rwx ", path)});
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

constexpr CommandSpec kDoctorCommands[] = {
    {"doctor",
     "Clusters",
     "Check every server for problems and suggest remedies",
     {},
     "mqadmin doctor",
     ServerRequirement::kNameServer,
     RunDoctor},
};

}  // namespace

std::span<const CommandSpec> DoctorCommands() { return kDoctorCommands; }

}  // namespace orbitmq::tools
