// SPDX-License-Identifier: Apache-2.0
// formatLevel and raiseFormatLevel.
#include <span>
#include <string>

#include "common/base/strings.h"
#include "tools/admin/actions/raise_format_level.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr std::string_view kVersionRowFormat = "%-10s  %-20s  %-22s  %-12s  %-10s  %s%n";
constexpr TableFormat kVersions = {"servers", kVersionRowFormat, kVersionRowFormat,
                                   "#Server|#Name|#Address|#Release|#Supported|#Active Level"};

void PrintVersions(Output& out, std::span<const ServerVersion> servers) {
  out.TableHeader(kVersions);
  for (const ServerVersion& server : servers) {
    const proto::ServerVersionHeader& version = server.reported;
    const auto known = [&server](std::string text) { return server.status.ok() ? text : "?"; };
    const auto active = ActiveLevelOf(server);
    out.Row(kVersions,
            {NameOf(server.kind), server.name.empty() ? "-" : server.name, server.address,
             known(version.release.empty() ? "Apache" : version.release),
             known(StrCat(version.format_level_min, " to ", version.format_level_max)),
             known(active ? StrCat(*active) : "-")},
            ToJson(server));
  }
}

Status RunFormatLevel(Session& session) {
  const auto snapshot = CollectVersions(session.cluster());
  if (!snapshot.ok()) return snapshot.status();
  PrintVersions(session.out(), snapshot->versions);
  for (const ServerVersion& server : snapshot->versions) {
    if (!server.status.ok()) {
      session.ReportServerFailure(server.status.Annotate(LocationOf(server)));
    } else if (!server.reported.problem.empty()) {
      session.Warn(StrCat(LocationOf(server), ": ", VersionProblemOf(server)));
    }
  }
  return {};
}

Status ConfirmLevelRaise(Session& session, const LevelRaisePlan& plan) {
  if (session.args().Has("yes")) return {};
  if (session.interactive() && !session.dry_run()) {
    for (const ServerVersion& server : plan.servers) session.ReportStep(LocationOf(server));
  }
  if (!plan.static_masters.empty()) {
    session.Warn("without controllers, a broker that is down may be missing; check the list of servers");
    if (!session.interactive() && !session.dry_run())
      return UsageError("confirm the list of servers with --yes");
  }
  return session.Confirm(StrCat("raise these servers to format level ", plan.level,
                                ", after which they cannot run a release that lacks it"));
}

Status ApplyLevelRaise(Session& session, LevelRaisePlan& plan) {
  for (size_t i = 1; i < plan.obstacles.size(); ++i) session.Warn(plan.obstacles[i]);
  session.out().JsonField("obstacles", Json::ArrayOf(plan.obstacles));
  if (!plan.obstacles.empty()) {
    return {StatusCode::kFailedPrecondition, StrCat("nothing was changed: ", plan.obstacles.front())};
  }
  if (plan.Pending().empty()) return {};
  if (Status confirmed = ConfirmLevelRaise(session, plan); !confirmed.ok()) return confirmed;
  const Status raised = RaiseFormatLevel(session.cluster(), plan);
  session.ClearProgress();
  if (!raised.ok())
    session.Warn("if any server has the new level, repeat the command instead of rolling back");
  return raised;
}

Status RunRaiseFormatLevel(Session& session) {
  const auto level = static_cast<int32_t>(session.args().Number("level", 0));
  if (level < kBaseFormatLevel) return UsageError("option --level must be at least 1");
  const auto snapshot = CollectVersions(session.cluster());
  if (!snapshot.ok()) return snapshot.status();
  LevelRaisePlan plan = PlanLevelRaise(*snapshot, level);
  const Status status = ApplyLevelRaise(session, plan);
  if (status.code() != StatusCode::kCancelled) PrintVersions(session.out(), plan.servers);
  if (status.ok())
    session.ReportSuccess(StrCat("all brokers and controllers have at least format level ", level));
  return status;
}

constexpr CliOption kRaiseLevelOptions[] = {
    {"", "level", ValueKind::kInt, Need::kRequired, "the new format level; it cannot be lowered again"}};

constexpr CommandSpec kFormatLevelCommands[] = {
    {"formatLevel",
     "Clusters",
     "Show the release and the format levels of every server",
     {},
     "mqadmin formatLevel",
     ServerRequirement::kNameServer,
     RunFormatLevel},
    {"raiseFormatLevel", "Clusters", "Finish an upgrade by raising the format level of every server",
     kRaiseLevelOptions, "mqadmin raiseFormatLevel --level 2 --dry-run", ServerRequirement::kNameServer,
     RunRaiseFormatLevel},
};

}  // namespace

std::span<const CommandSpec> FormatLevelCommands() { return kFormatLevelCommands; }

}  // namespace orbitmq::tools
