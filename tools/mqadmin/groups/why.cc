// SPDX-License-Identifier: Apache-2.0
// The why command (an OrbitMQ extension): diagnoses a consumer group and summarizes its state on one screen.
#include <algorithm>
#include <functional>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "remoting/stubs/archive_stub.h"
#include "tools/admin/diagnose/group_report.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/groups/lite.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kRowsMax = 12;  // Keeps the entire output on one screen.
constexpr char kLagFormat[] = "%-32s %-20s %-4s %-10s %-10s %-20s %-20s %s%n";
constexpr TableFormat kLaggingQueues = {
    "queues", kLagFormat, kLagFormat,
    "#Topic|#Broker Name|#QID|#Lag|#In Flight|#Last Commit|#Last Pull|#Owner",
    "TOPIC|BROKER|QUEUE|LAG|IN FLIGHT|LAST COMMIT|LAST PULL|OWNER"};

std::string Moment(int64_t epoch_ms) { return epoch_ms > 0 ? HumanSeconds(epoch_ms) : "-"; }

void PrintMetrics(Output& out, const GroupSnapshot& snapshot) {
  const auto fact = [&out](std::string_view label, const Cell& value) {
    const std::string arguments[] = {std::string(label), value.text};
    out.Text(JavaFormat("%-18s %s%n", arguments));
  };
  const QueueTotals totals = SumUpQueues(snapshot);
  const bool without_heartbeats = snapshot.members == 0 && snapshot.popping;
  fact("members:",
       StrCat(snapshot.members, without_heartbeats ? " (consumers are popping without heartbeats)" : ""));
  fact("lag:", TotalLag(snapshot));
  fact("in flight:", totals.in_flight);
  fact("retries:", totals.retries);
  fact("scheduled retries:", snapshot.scheduled_retries);
  fact("dead letters:", Cell::OrUnknown(snapshot.dead_letters));
  if (const ConsumeFailure& failure = snapshot.last_failure; !failure.consumer.empty())
    fact("latest failure:",
         StrCat(failure.reason.empty() ? "no reason given" : failure.reason, " (", failure.consumer, ")"));
  fact("deleted unread:", snapshot.deleted_unread);
  fact("consumed/s:", JavaFixed(snapshot.ok_tps, 2));
  fact("failed/s:", JavaFixed(snapshot.failed_tps, 2));
  fact("last pull:", Moment(totals.last_pull_ms));
  fact("last commit:", Moment(totals.last_commit_ms));
  if (!snapshot.filters.empty())
    fact("filters:", StrCat(Join(snapshot.filters, ", "), " (the lag includes filtered-out messages)"));
  fact("slowest queue:", totals.slowest_queue.value_or("-"));
}

void PrintQueues(Output& out, std::span<const GroupQueue> queues) {
  out.Line("");
  out.TableHeader(kLaggingQueues);
  for (const GroupQueue& queue : queues.first(std::min(queues.size(), kRowsMax))) {
    out.Row(kLaggingQueues,
            {Cell::Truncated(queue.queue.topic, 32), Cell::Truncated(queue.queue.broker_name, 20),
             queue.queue.queue_id, queue.lag, queue.in_flight, Moment(queue.last_commit_ms),
             Moment(queue.last_pull_ms), queue.owner.empty() ? "-" : queue.owner});
  }
  if (queues.size() > kRowsMax)
    out.Line(StrCat("and ", queues.size() - kRowsMax, " more queues with less lag"));
}

void PrintInvisible(Output& out, const InvisibleMessages& invisible) {
  if (invisible.uncommitted != 0) {
    out.Line(
        StrCat("uncommitted:       ", invisible.uncommitted,
               " transactional messages in the group's topics are unresolved; see mqadmin transactions"));
  }
  for (const Finding& finding : invisible.timer_findings) {
    out.Line(StrCat("timers:            ", finding.where, ": ", finding.what));
    out.Line(StrCat("                   remedy: ", finding.remedy));
  }
  if (invisible.timers_pending == 0) return;
  out.Line(StrCat("timers:            ", Pluralize(invisible.timers_pending, "message"),
                  " pending in the group's topics; see mqadmin timers"));
}

// Returns why masters on which the group lags cannot read their archives, as far as they respond.
std::vector<std::string> FindArchiveErrors(Cluster& cluster, std::span<const GroupQueue> queues) {
  auto masters = cluster.AllMasters();
  if (!masters.ok()) return {};
  std::erase_if(*masters, [&cluster](const Endpoint& master) { return cluster.admin().unreachable(master); });
  std::vector<std::string> errors;
  const proto::GetArchiveReportRequestHeader query;
  for (const auto& report : cluster.admin().CallAll(&net::ArchiveStub::GetReport, *masters, query)) {
    const auto lags = [&report](const GroupQueue& queue) {
      return queue.lag > 0 && queue.queue.broker_name == report->broker_name;
    };
    if (!report.ok() || std::ranges::none_of(queues, lags)) continue;
    for (const auto& [count, current, operation] : report->errors) {
      if (!current.empty() && (operation == "read" || operation == "access"))
        errors.push_back(StrCat(operation, " error on ", report->broker_name, ": ", current));
    }
  }
  return errors;
}

bool IsConsumptionDisabled(Cluster& cluster, const proto::LiteGroupReport& report,
                           const std::string& broker_name) {
  const auto route = cluster.Route(report.parent_topic);
  return route.ok() && std::ranges::any_of(route->broker_datas, [&](const proto::BrokerData& broker) {
           const auto master = MasterAddress(broker);
           if (broker.broker_name != broker_name || !master) return false;
           const auto group = cluster.admin().Call(&net::AdminStub::FindGroup, *master, report.group);
           return group.ok() && *group && !(*group)->consume_enable;
         });
}

Status ExplainOneLiteTopic(Session& session, const proto::GetLiteGroupRequestHeader& query) {
  if (const Status valid = CheckLiteTopicName(query.lite_topic); !valid.ok())
    return UsageError(std::string(valid.text()));
  const auto shown = ConsumeStatsToShow(session.cluster(), {.group = query.group});
  if (!shown.ok()) return shown.status();
  const std::string parent = LiteParentIn(shown->stats);
  if (parent.empty())
    return UsageError(StrCat("option -l needs a lite group, which ", query.group, " is not"));
  const auto view = ViewLiteGroup(session.cluster(), parent, query);
  if (!view.ok()) return view.status();
  const bool exists = std::ranges::any_of(
      view->reports, [](const auto& entry) { return entry.second.state != proto::lite_state::kAbsent; });
  for (const auto& [broker, report] : view->reports) {
    if (exists && report.state == proto::lite_state::kAbsent) continue;
    const bool disabled =
        report.total_lag_count > 0 && IsConsumptionDisabled(session.cluster(), report, broker);
    const std::string text = disabled ? StrCat("consumption disabled: consumeEnable=false; lag is ",
                                               Pluralize(report.total_lag_count, "message"),
                                               "; enable it with mqadmin updateSubGroup -g ",
                                               ShellWord(query.group), " -s true -c CLUSTER")
                                      : ExplainLiteTopic(report);
    session.out().Line(StrCat(query.lite_topic, " on ", broker, ": ", text));
    session.out().Append("brokers", Json::Object({{"brokerName", broker},
                                                  {"state", disabled ? "disabled" : report.state},
                                                  {"lag", report.total_lag_count},
                                                  {"diagnosis", text}}));
  }
  return {};
}

Status RunWhy(Session& session) {
  std::vector<std::string> words = session.args().words();
  if (session.args().Has("consumerGroup")) words.push_back(session.args().Text("consumerGroup"));
  if (words.size() != 1 || words[0].empty()) {
    return UsageError("specify exactly one consumer group, as an argument or with -g");
  }
  if (session.args().Has("liteTopic"))
    return ExplainOneLiteTopic(session, {words[0], session.args().Text("liteTopic")});
  auto report = ExplainGroup(session.cluster(), words[0]);
  if (!report.ok()) return report.status();
  std::ranges::stable_sort(report->snapshot.queues, std::greater(), &GroupQueue::lag);
  const auto archive_errors = FindArchiveErrors(session.cluster(), report->snapshot.queues);
  Output& out = session.out();
  if (out.json()) {
    out.JsonFields(ToJson(*report));
    out.JsonField("archiveErrors", Json::ArrayOf(archive_errors));
    return {};
  }
  out.Line(StrCat("group ", words[0]));
  out.Line(report->diagnosis.text);
  if (!report->diagnosis.remedy.empty()) out.Line(StrCat("remedy: ", report->diagnosis.remedy));
  for (const std::string& quota : report->snapshot.throttled_by)
    out.Line(StrCat("throttled in the last minute by ", quota, "; raise it with mqadmin updateQuota"));
  for (const std::string& error : archive_errors) out.Line(StrCat("tiered storage: ", error));
  out.Line("");
  PrintMetrics(out, report->snapshot);
  PrintInvisible(out, report->invisible);
  PrintQueues(out, report->snapshot.queues);
  if (const auto& lite = report->snapshot.lite)
    PrintLaggingLiteTopics(out, "lite topics with the largest lag:", lite->largest);
  return {};
}

constexpr CliOption kWhy[] = {
    {"g", "consumerGroup", ValueKind::kGroup, Need::kOptional,
     "consumer group name, as an alternative to the GROUP argument"},
    {"l", "liteTopic", ValueKind::kText, Need::kOptional, "for a lite group, explain only this lite topic"}};
constexpr WordSpec kWords[] = {{ValueKind::kGroup}};

constexpr CommandSpec kWhyCommands[] = {
    {"why", "Consumer groups", "Diagnose why a consumer group is lagging", kWhy, "mqadmin why billing",
     ServerRequirement::kNameServer, RunWhy, "[GROUP]", kWords},
};

}  // namespace

std::span<const CommandSpec> WhyCommands() { return kWhyCommands; }

}  // namespace orbitmq::tools
