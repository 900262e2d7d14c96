// SPDX-License-Identifier: Apache-2.0
// The why command (an OrbitMQ extension): diagnoses a consumer group and summarizes its state on one screen.
#include <algorithm>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "tools/admin/actions/quotas.h"
#include "tools/admin/diagnose/group_report.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kRowsMax = 12;  // Keeps the entire output on one screen.
constexpr char kLagFormat[] = "%-32s %-20s %-4s %-10s %-10s %-20s %-20s %s%n";
constexpr TableFormat kLaggingQueues = {
    "queues", kLagFormat, kLagFormat,
    "#Topic|#Broker Name|#QID|#Lag|#In Flight|#Last Commit|#Last Pull|#Owner"};

Cell Moment(int64_t epoch_ms) {
  return epoch_ms > 0 ? Cell(HumanSeconds(epoch_ms), StrCat(epoch_ms)) : Cell("-", "null");
}

void PrintMetrics(Session& session, const GroupSnapshot& snapshot) {
  int64_t in_flight = 0;
  int64_t retries = 0;
  int64_t last_pull_ms = 0;
  int64_t last_commit_ms = 0;
  for (const QueueProgress& queue : snapshot.queues) {
    in_flight += queue.in_flight;
    retries += IsRetryTopic(queue.queue.topic) ? queue.lag : 0;
    last_pull_ms = std::max(last_pull_ms, queue.last_pull_ms);
    last_commit_ms = std::max(last_commit_ms, queue.last_commit_ms);
  }
  Output& out = session.out();
  const auto fact = [&out](std::string_view name, std::string_view label, const Cell& value) {
    const std::string arguments[] = {std::string(label), value.text};
    out.JsonField(name, value.json);
    out.Text(JavaFormat("%-18s %s%n", arguments));
  };
  const bool without_heartbeats = snapshot.members == 0 && snapshot.popping;
  fact("members", "members:",
       Cell(StrCat(snapshot.members, without_heartbeats ? " (consumers are popping without heartbeats)" : ""),
            StrCat(snapshot.members)));
  fact("lag", "lag:", TotalLag(snapshot));
  fact("inFlight", "in flight:", in_flight);
  fact("retries", "retries:", retries);
  fact("scheduledRetries", "scheduled retries:", snapshot.scheduled_retries);
  fact("deadLetters", "dead letters:", snapshot.dead_letters);
  fact("deletedUnread", "deleted unread:", snapshot.deleted_unread);
  fact("okTps", "consumed/s:", Cell::Fixed(snapshot.ok_tps, 2));
  fact("failedTps", "failed/s:", Cell::Fixed(snapshot.failed_tps, 2));
  fact("lastPull", "last pull:", Moment(last_pull_ms));
  fact("lastCommit", "last commit:", Moment(last_commit_ms));
  if (!snapshot.filters.empty()) {
    const std::string filters = Join(snapshot.filters, ", ");
    fact("filters",
         "filters:", Cell(StrCat(filters, " (the lag includes filtered-out messages)"), JsonText(filters)));
  }
  const QueueProgress* slowest = SlowestQueue(snapshot);
  fact("slowestQueue", "slowest queue:",
       slowest == nullptr ? Cell("-", "null")
                          : Cell(StrCat(slowest->queue.topic, " ", slowest->queue.broker_name, " ",
                                        slowest->queue.queue_id)));
}

void PrintQueues(Session& session, GroupSnapshot& snapshot) {
  std::stable_sort(snapshot.queues.begin(), snapshot.queues.end(),
                   [](const QueueProgress& a, const QueueProgress& b) { return a.lag > b.lag; });
  session.out().Line("");
  session.out().TableHeader(kLaggingQueues);
  size_t shown = 0;
  for (const QueueProgress& queue : snapshot.queues) {
    if (++shown > kRowsMax && !session.out().json()) break;
    session.out().Row(
        kLaggingQueues,
        {Cell::Truncated(queue.queue.topic, 32), Cell::Truncated(queue.queue.broker_name, 20),
         queue.queue.queue_id, queue.lag, queue.in_flight, Moment(queue.last_commit_ms),
         Moment(queue.last_pull_ms), queue.owner.empty() ? Cell("-", "null") : Cell(queue.owner)});
  }
  if (snapshot.queues.size() > kRowsMax) {
    session.out().Line(StrCat("and ", snapshot.queues.size() - kRowsMax, " more queues with less lag"));
  }
}

void PrintInvisible(Output& out, const InvisibleMessages& invisible) {
  if (invisible.uncommitted != 0) {
    out.Field(
        "uncommitted", invisible.uncommitted,
        StrCat("uncommitted:       ", invisible.uncommitted,
               " transactional messages in the group's topics are unresolved; see mqadmin transactions"));
  }
  for (const Finding& finding : invisible.timer_findings) {
    out.Line(StrCat("timers:            ", finding.where, ": ", finding.what));
    out.Line(StrCat("                   remedy: ", finding.remedy));
    out.Append("timerFindings",
               StrCat("{\"where\":", JsonText(finding.where), ",\"finding\":", JsonText(finding.what),
                      ",\"remedy\":", JsonText(finding.remedy), "}"));
  }
  if (invisible.timers_pending == 0) return;
  out.Field("timersPending", invisible.timers_pending,
            StrCat("timers:            ", Pluralize(invisible.timers_pending, "message"),
                   " pending in the group's topics; see mqadmin timers"));
}

Status RunWhy(Session& session) {
  std::vector<std::string> words = session.args().words();
  if (session.args().Has("consumerGroup")) words.push_back(session.args().Text("consumerGroup"));
  if (words.size() != 1 || words[0].empty()) {
    return UsageError("specify exactly one consumer group, as an argument or with -g");
  }
  auto report = ExplainGroup(session.cluster(), words[0]);
  if (!report.ok()) return report.status();
  const GroupDiagnosis& diagnosis = report->diagnosis;
  Output& out = session.out();
  out.Field("group", words[0], StrCat("group ", words[0]));
  out.JsonField("state", JsonText(GroupStateName(diagnosis.state)));
  out.Field("diagnosis", diagnosis.text, diagnosis.text);
  out.JsonField("remedy", JsonText(diagnosis.remedy));
  if (!diagnosis.remedy.empty()) out.Line(StrCat("remedy: ", diagnosis.remedy));
  for (const std::string& quota : FindThrottling(session.cluster(), words[0])) {
    out.Line(StrCat("throttled in the last minute by ", quota, "; raise it with mqadmin updateQuota"));
    out.Append("throttledBy", JsonText(quota));
  }
  out.Line("");
  PrintMetrics(session, report->snapshot);
  PrintInvisible(out, report->invisible);
  PrintQueues(session, report->snapshot);
  return {};
}

constexpr OptionSpec kWhy[] = {{"g", "consumerGroup", ValueKind::kGroup, Need::kOptional,
                                "consumer group name, as an alternative to the GROUP argument"}};
constexpr WordSpec kWords[] = {{ValueKind::kGroup}};

constexpr CommandSpec kWhyCommands[] = {
    {"why", "Consumer groups", "Diagnose why a consumer group is lagging", kWhy, "mqadmin why billing",
     ServerRequirement::kNameServer, RunWhy, "[GROUP]", kWords},
};

}  // namespace

std::span<const CommandSpec> WhyCommands() { return kWhyCommands; }

}  // namespace orbitmq::tools
