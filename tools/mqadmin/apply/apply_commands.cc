// SPDX-License-Identifier: Apache-2.0
// apply and export: keep the topics, groups, quotas and users of a cluster in one YAML file.
#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/apply/plan.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools::apply {
namespace {

constexpr std::string_view kOperationVerbs[] = {"create", "update", "delete"};

// Omits the success messages of Apache's commands, which would only repeat the diff for each broker.
class TerseObserver final : public AdminObserver {
 public:
  explicit TerseObserver(Session& session) : session_(session) {}
  void Warn(std::string_view text) override { session_.Warn(text); }
  void ReportIncomplete(const std::string& what) override { session_.ReportIncomplete(what); }
  void ReportServerFailure(const Status& status) override { session_.ReportServerFailure(status); }
  void ReportProgress(std::string_view text) override { session_.ReportProgress(text); }
  void ReportOutcomes(const ChangeOutcomes& outcomes) override { session_.ReportOutcomes(outcomes); }
  bool Interrupted() const override { return false; }

 private:
  Session& session_;
};

void PrintChange(Output& out, const LiveSettings& live, const Change& change) {
  const bool everywhere = change.replica_groups.size() == live.tables.at(change.kind).size();
  const auto operation = std::to_underlying(change.operation);
  out.Line(StrCat("+~-"[operation], " ", LabelOf(change.kind, change.name),
                  everywhere ? "" : StrCat(" on ", Printable(Join(change.replica_groups, ", "), 1024))));
  const bool creates = change.operation == Operation::kCreate;
  const auto shown = [](const std::string& value) { return value.empty() ? "none" : Printable(value, 4096); };
  std::vector<Json> fields;
  for (const Path& path : DifferingPaths(change.before, change.after)) {
    const std::string before = creates ? "" : change.Before(path);
    out.Line(StrCat("    ", Printable(Join(path, " "), 1024), ": ", creates ? "" : shown(before) + " -> ",
                    shown(change.After(path))));
    fields.push_back(Json::Object({{"path", Json::ArrayOf(path)},
                                   {"from", Json::TextOrNull(before)},
                                   {"to", Json::TextOrNull(change.After(path))}}));
  }
  if (change.password) out.Line(creates ? "    password: set" : "    password: replaced");
  std::vector<Json> costs;
  for (const ChangePreview& cost : change.costs) {
    out.Line(StrCat("  ! This will ", cost.what, "."));
    costs.push_back(Json::Object({{"description", cost.what}, {"loss", Json::Object(ToJson(cost.loss))}}));
  }
  out.Append("changes", Json::Object({{"action", kOperationVerbs[operation]},
                                      {"kind", NounOf(change.kind)},
                                      {"name", change.name},
                                      {"brokerNames", Json::ArrayOf(change.replica_groups)},
                                      {"fields", Json::Array(fields)},
                                      {"setsPassword", change.password.has_value()},
                                      {"costs", Json::Array(costs)}}));
}

void PrintPlan(Output& out, const LiveSettings& live, const Plan& plan) {
  constexpr size_t kKeptShownMax = 10;
  for (const Change& change : plan.changes) PrintChange(out, live, change);
  if (plan.changes.empty()) out.JsonField("changes", Json::Array({}));
  out.JsonField("kept", Json::ArrayOf(plan.kept));
  if (plan.kept.empty()) return;
  std::vector<std::string> labels(plan.kept.begin(), plan.kept.end());
  if (labels.size() > kKeptShownMax + 1) {
    labels.resize(kKeptShownMax);
    labels.push_back(StrCat("and ", plan.kept.size() - kKeptShownMax, " more"));
  }
  out.Line(StrCat("Not in the file, and kept without --prune: ", Join(labels, ", ")));
}

// Unlike the other commands, this one needs --yes in a script, because its command line does not show what it
// destroys.
Status ConfirmCosts(Session& session, const Plan& plan) {
  const auto count = std::ranges::count_if(plan.changes, [](const Change& c) { return !c.costs.empty(); });
  if (count == 0 || session.args().Has("yes")) return {};
  const std::string what = StrCat(Pluralize(count, "change"), " marked with !");
  if (session.interactive() && !session.out().json()) return session.Confirm(StrCat("make the ", what));
  return {StatusCode::kFailedPrecondition,
          StrCat("nothing was changed; check the cost of the ", what, ", and confirm with --yes")};
}

Status MakeChanges(Session& session, const LiveSettings& live, const Plan& plan) {
  TerseObserver observer(session);
  Cluster cluster(session.admin(), observer);
  int64_t made = 0;
  for (const Change& change : plan.changes) {
    const std::string what =
        StrCat(kOperationVerbs[std::to_underlying(change.operation)], " ", LabelOf(change.kind, change.name));
    session.ReportProgress(StrCat(what, " (", made + 1, " of ", plan.changes.size(), ")"));
    if (const Status status = MakeChange(cluster, live, change); !status.ok()) {
      return status.Annotate(StrCat("stopped after ", made, " of ",
                                    Pluralize(std::ssize(plan.changes), "change"),
                                    "; apply the file again to continue. Cannot ", what));
    }
    ++made;
  }
  return {};
}

Status RunApply(Session& session) {
  const std::string cluster_name = session.args().Text("clusterName");
  const auto file = ReadSettingsFile(session.env().files(), session.args().Text("file"));
  if (!file.ok()) return file.status();
  std::set<Kind> kinds;
  for (const auto& [kind, objects] : file->sections) kinds.insert(kind);
  const auto live = ReadLiveSettings(session.cluster(), cluster_name, kinds);
  if (!live.ok()) return live.status().Annotate("nothing was changed");
  const auto plan = PlanChanges(session.cluster(), *file, *live,
                                session.args().Has("prune") ? Omitted::kDelete : Omitted::kKeep);
  session.ClearProgress();
  if (!plan.ok()) return plan.status();
  PrintPlan(session.out(), *live, *plan);
  if (plan->changes.empty()) {
    session.out().Message(StrCat(cluster_name, " matches the file"));
    return {};
  }
  const std::string what = StrCat(Pluralize(std::ssize(plan->changes), "change"), " in ", cluster_name);
  if (session.dry_run()) {
    session.out().Message(StrCat("would make ", what));
    session.ReportNegativeResult();
    return {};
  }
  if (Status shown = session.out().Flush(); !shown.ok()) return shown;
  if (Status confirmed = ConfirmCosts(session, *plan); !confirmed.ok()) return confirmed;
  const Status made = MakeChanges(session, *live, *plan);
  session.ClearProgress();
  if (made.ok()) session.ReportSuccess(StrCat("made ", what));
  return made;
}

Status RunExport(Session& session) {
  const auto live = ReadLiveSettings(session.cluster(), session.args().Text("clusterName"),
                                     {std::begin(kKinds), std::end(kKinds)});
  if (!live.ok()) return live.status().Annotate("nothing was exported");
  const std::string text = SettingsFileText(ExportOf(*live));
  if (!session.args().Has("file")) {
    session.out().Text(text);
    session.out().JsonField("yaml", text);
    return {};
  }
  const std::string path = session.args().Text("file");
  const Status written = session.WriteFile(path, text);
  if (written.ok()) session.ReportSuccess(StrCat("wrote ", path));
  return written;
}

constexpr CliOption kSettingsCluster = {"c", "clusterName", ValueKind::kCluster, Need::kRequired,
                                        "cluster name"};
constexpr CliOption kApplyOptions[] = {
    kSettingsCluster,
    {"f", "file", ValueKind::kPath, Need::kRequired,
     "YAML file in the form that export writes; with --dry-run, the exit code is 5 if the cluster differs"},
    {"", "prune", ValueKind::kFlag, Need::kOptional,
     "also delete the topics, groups, quotas and users that the file's sections omit"}};
constexpr CliOption kExportOptions[] = {
    kSettingsCluster,
    {"f", "file", ValueKind::kPath, Need::kOptional, "file to write (default: standard output)"}};

constexpr CommandSpec kSettingsFileCommands[] = {
    {"export", "Export", "Write topics, groups, quotas, users and ACLs as YAML, without secrets",
     kExportOptions, "mqadmin export -c DefaultCluster -f cluster.yaml", ServerRequirement::kNameServer,
     RunExport},
    {"apply", "Export", "Make topics, groups, quotas, users and ACLs match a YAML file", kApplyOptions,
     "mqadmin apply -c DefaultCluster -f cluster.yaml --dry-run", ServerRequirement::kNameServer, RunApply},
};

}  // namespace
}  // namespace orbitmq::tools::apply

namespace orbitmq::tools {

std::span<const CommandSpec> ApplyCommands() { return apply::kSettingsFileCommands; }

}  // namespace orbitmq::tools
