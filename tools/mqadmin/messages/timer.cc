// SPDX-License-Identifier: Apache-2.0
// The timers and recallMessage commands (OrbitMQ extensions): list pending timer messages and recall one.
#include <algorithm>

#include "common/base/strings.h"
#include "tools/admin/actions/timer_recall.h"
#include "tools/admin/diagnose/timer_findings.h"
#include "tools/admin/query/messages/pending_timers.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kBrokerFormat[] = "%-22s %-12s %-12s %-14s %-10s %s%n";
constexpr TableFormat kBrokers = {
    "brokers", kBrokerFormat, kBrokerFormat,
    "#Broker|#Pending|#Unindexed|#Lag (ms)=lagMs|#In/s=inPerSecond|#Out/s=outPerSecond"};
constexpr char kTopicFormat[] = "%-22s %-40s %-12s %s%n";
constexpr TableFormat kTopics = {"timers", kTopicFormat, kTopicFormat,
                                 "#Broker|#Topic|#Pending|#Last Lateness (ms)=lastLatenessMs"};
constexpr char kTimerMessageFormat[] = "%-26s %-10s %s%n";
constexpr TableFormat kTimerMessages = {"items", kTimerMessageFormat, kTimerMessageFormat,
                                        "#Due=dueMs|#Recalled|#Recall Handle"};

constexpr char kPendingTimerFormat[] = "%-24s %-16s %-32s %-12s %-20s %s%n";
constexpr TableFormat kPendingTimers = {"items", kPendingTimerFormat, kPendingTimerFormat,
                                        "#Due|#Broker Name|#Message Id|#Tags|#Keys|#Recall Handle"};

Status PrintPendingTimers(Session& session) {
  constexpr int64_t kListedMax = 1'000'000;
  const Arguments& args = session.args();
  if (!args.Has("topic")) return UsageError("--list requires --topic");
  for (const char* option : {"key", "brokerAddr", "clusterName"}) {
    if (args.Has(option)) return UsageError(StrCat("--list cannot be combined with --", option));
  }
  const int64_t count_max = args.Number("max", 100);
  if (count_max < 1 || count_max > kListedMax)
    return UsageError(StrCat("--max must be from 1 to ", kListedMax));
  const auto list = ListPendingTimers(
      session.cluster(), {args.Text("topic"), {args.Time("from", 0)}, static_cast<size_t>(count_max)});
  session.ClearProgress();
  if (!list.ok()) return list.status();
  session.out().TableHeader(kPendingTimers);
  for (const PendingTimerList::Entry& entry : list->entries) {
    const auto& [broker_name, timer] = entry;
    session.out().Row(
        kPendingTimers,
        {Cell::Time(timer.due_ms), broker_name, timer.msg_id, timer.tags, timer.keys, timer.recall_handle},
        ToJson(entry));
  }
  if (list->next) {
    // With the same due time, the command would show the same messages again.
    const bool advances = list->next->due_ms > list->entries.front().timer.due_ms;
    session.ReportIncomplete(
        StrCat("showing the first ", count_max, "; raise --max",
               advances ? StrCat(", or continue with --from ", list->next->due_ms) : ""));
  }
  return {};
}

Status PrintBrokerTimers(Session& session, const Endpoint& broker) {
  const auto runtime = session.admin().Call(&net::AdminStub::GetRuntimeStats, broker);
  if (!runtime.ok()) return runtime.status();
  const TimerStats stats = ParseTimerStats(runtime->table);
  session.out().Row(kBrokers, {broker.ToString(), stats.pending, stats.unindexed, stats.behind_ms,
                               Cell::Fixed(stats.in_per_second, 1), Cell::Fixed(stats.out_per_second, 1)});
  for (const Finding& finding : ExamineTimers(stats, broker.ToString())) {
    session.ReportRemark(broker, finding.what);
  }
  return {};
}

void PrintTopicTimers(Session& session, const Endpoint& broker) {
  const auto metrics = session.admin().Call(&net::AdminStub::GetTimerMetrics, broker);
  if (!metrics.ok()) return session.ReportServerFailure(metrics.status());
  const std::string wanted = session.args().Text("topic");
  for (const auto& [topic, metric] : metrics->timing_count) {
    // Apache's broker lists every topic that ever had a timer, and a repeated recall makes its count
    // negative.
    if (wanted.empty() ? metric.count <= 0 && !metric.late_ms : topic != wanted) continue;
    session.out().Row(kTopics, {broker.ToString(), topic, std::max<int64_t>(metric.count, 0),
                                metric.late_ms ? Cell(*metric.late_ms) : Cell::Null()});
  }
}

Status PrintTimerMessages(Session& session) {
  const std::string topic = session.args().Text("topic");
  if (topic.empty()) return UsageError("--key requires --topic");
  const auto found = FindRecallableTimers(session.cluster(), topic, session.args().Text("key"));
  if (!found.ok()) return found.status();
  session.out().TableHeader(kTimerMessages);
  for (const RecallableTimer& timer : *found) {
    const Cell recalled = timer.recalled ? Cell::YesNo(*timer.recalled) : Cell::Null("unknown");
    session.out().Row(kTimerMessages, {Cell::Time(timer.due_ms), recalled, timer.handle});
  }
  return {};
}

Status RunTimers(Session& session) {
  if (session.args().Has("list")) return PrintPendingTimers(session);
  if (session.args().Has("from") || session.args().Has("max"))
    return UsageError("--from and --max require --list");
  if (session.args().Has("key")) return PrintTimerMessages(session);
  const auto brokers = session.TargetsOrAll("brokerAddr", "clusterName");
  if (!brokers.ok()) return brokers.status();
  std::vector<Endpoint> responsive;
  session.out().TableHeader(kBrokers);
  for (const Endpoint& broker : *brokers) {
    if (const Status printed = PrintBrokerTimers(session, broker); printed.ok()) {
      responsive.push_back(broker);
    } else {
      session.ReportServerFailure(printed);
    }
  }
  session.out().Line("");
  session.out().TableHeader(kTopics);
  for (const Endpoint& broker : responsive) PrintTopicTimers(session, broker);
  return {};
}

Status RunRecallMessage(Session& session) {
  const std::string topic = session.args().Text("topic");
  const std::string what = StrCat("recall a message in topic ", topic, ", cancelling its delivery");
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  Status recalled = RecallTimer(session.cluster(), topic, session.args().Text("handle"));
  if (recalled.ok()) session.ReportSuccess("recalled");
  return recalled;
}

constexpr CliOption kTimers[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of the target broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "target all masters of this cluster (default: all clusters)"},
    {"t", "topic", ValueKind::kTopic, Need::kOptional, "show only this topic in the per-topic table"},
    {"k", "key", ValueKind::kText, Need::kOptional,
     "with -t, list the messages that have this key and their recall handles"},
    {"l", "list", ValueKind::kFlag, Need::kOptional, "with -t, list the pending messages by due time"},
    {"", "from", ValueKind::kTime, Need::kOptional, "with -l, list only messages due at or after this time"},
    {"", "max", ValueKind::kInt, Need::kOptional, "with -l, list at most this many messages (default: 100)"}};
constexpr CliOption kRecallMessage[] = {
    {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic that the message was sent to"},
    {"r", "handle", ValueKind::kText, Need::kRequired, "recall handle returned to the producer"}};

constexpr CommandSpec kTimerCommands[] = {
    {"timers", "Messages", "Show pending timer messages and how late they are delivered", kTimers,
     "mqadmin timers -c DefaultCluster", ServerRequirement::kNameServer, RunTimers},
    {"recallMessage", "Messages", "Cancel a timer message before it is due", kRecallMessage,
     "mqadmin recallMessage -t orders -r djEgb3JkZXJzIGJyb2tlci1hIDE3OTg3NjE2MDAwMDAgMEEwMQ== --yes",
     ServerRequirement::kNameServer, RunRecallMessage},
};

}  // namespace

std::span<const CommandSpec> TimerCommands() { return kTimerCommands; }

}  // namespace orbitmq::tools
