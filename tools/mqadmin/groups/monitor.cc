// SPDX-License-Identifier: Apache-2.0
// The startMonitoring command: periodically checks every consumer group and reports those that need
// attention.
#include <algorithm>

#include "common/base/strings.h"
#include "tools/admin/diagnose/group_report.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kPeriodSeconds = 60;
constexpr char kMonitorFormat[] = "%-40s %-12s %-10s %-9s %s%n";
constexpr TableFormat kWatched = {"groups", kMonitorFormat, kMonitorFormat,
                                  "#Group|#State|#Lag|#Members|#Finding"};

// Runs one round of checks. Prints a line for each group that is lagging or unhealthy.
Status CheckGroups(Session& session) {
  const auto groups = ConsumingGroups(session.cluster());
  if (!groups.ok()) return groups.status();
  struct Watched {
    std::string group;
    int64_t lag = 0;
    size_t members = 0;
    GroupDiagnosis diagnosis;
  };
  std::vector<Watched> shown;
  int64_t total_lag = 0;
  size_t unhealthy = 0;
  for (const std::string& group : *groups) {
    const auto report = ExplainGroup(session.cluster(), group, ReportDetail::kState);
    if (!report.ok()) {
      // A group without offsets has no lag. After any other error, continue with the remaining groups.
      if (report.status().code() != StatusCode::kNotFound) session.Warn(report.status().Annotate(group));
      continue;
    }
    const GroupDiagnosis& diagnosis = report->diagnosis;
    const int64_t lag = TotalLag(report->snapshot);
    total_lag += lag;
    // A group without members is healthy as long as it has no lag.
    const bool idle = diagnosis.state == GroupState::kOffline && lag == 0;
    const bool healthy = idle || diagnosis.state == GroupState::kHealthy;
    if (!healthy) ++unhealthy;
    if (lag > 0 || !healthy) shown.push_back({group, lag, report->snapshot.members, diagnosis});
  }
  Output& out = session.out();
  const int64_t now_ms = session.env().clock().WallMillis();
  out.JsonField("timeMs", now_ms);
  out.JsonField("groupCount", groups->size());
  out.JsonField("lag", total_lag);
  out.JsonField("unhealthy", unhealthy);
  out.Line(StrCat(HumanSeconds(now_ms), "  ", Pluralize(std::ssize(*groups), "group"), ", ", unhealthy,
                  " unhealthy, total lag ", Pluralize(total_lag, "message")));
  if (!shown.empty() || out.json()) out.TableHeader(kWatched);
  for (const Watched& row : shown) {
    const std::string& remedy = row.diagnosis.remedy;
    const std::string finding =
        remedy.empty() ? row.diagnosis.text : StrCat(row.diagnosis.text, "; remedy: ", remedy);
    out.Row(kWatched, {Cell::Truncated(row.group, 40), GroupStateName(row.diagnosis.state), row.lag,
                       row.members, finding});
  }
  out.Finish();
  return out.Flush();
}

Status RunStartMonitoring(Session& session) {
  const int64_t seconds = session.args().Number("interval", kPeriodSeconds);
  if (seconds < 1) return UsageError("--interval must be at least 1 second");
  const int64_t rounds = session.args().Number("count", INT64_MAX);
  if (rounds < 1) return UsageError("--count must be at least 1");
  (void)session.Interrupted();  // From here on, SIGINT stops the command gracefully.
  session.admin().CacheUnreachableServers();
  // With --json, each round writes its own object.
  Status checked = CheckGroups(session);
  for (int64_t round = 1; checked.ok() && round < rounds; ++round) {
    if (!session.Wait(std::chrono::seconds(seconds))) break;
    (void)session.Interrupted();
    session.BeginRound();
    checked = CheckGroups(session);
    // Keep running while a NameServer is temporarily down.
    if (AdminConnection::Unreachable(checked)) {
      session.Warn(checked);
      checked = Status();
    }
  }
  session.out().BeginStreaming();
  return checked;
}

constexpr CliOption kMonitoring[] = {{"i", "interval", ValueKind::kSeconds, Need::kOptional,
                                      "interval between checks in seconds (default: 60)"},
                                     {"", "count", ValueKind::kLong, Need::kOptional,
                                      "exit after this many checks (default: run until interrupted)"}};

constexpr CommandSpec kMonitorCommands[] = {
    {"startMonitoring", "Consumer groups", "Monitor all consumer groups for lag and stuck clients",
     kMonitoring, "mqadmin startMonitoring -i 10", ServerRequirement::kNameServer, RunStartMonitoring},
};

}  // namespace

std::span<const CommandSpec> MonitorCommands() { return kMonitorCommands; }

}  // namespace orbitmq::tools
