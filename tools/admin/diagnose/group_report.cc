// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/group_report.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/diagnose/groups/group_collector.h"
#include "tools/admin/diagnose/timer_findings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/messages/message_lookup.h"
#include "tools/admin/query/security/quota_queries.h"

namespace orbitmq::tools {
namespace {

// Apache's broker rejects the query for timers with a generic error if they are disabled.
bool TimersAreDisabled(Cluster& cluster, const Endpoint& master) {
  const auto config = cluster.admin().Call(&net::AdminStub::GetConfig, master);
  return config.ok() && ParseProperties(*config)["timerWheelEnable"] == "false";
}

bool Reads(const GroupReport& report, const std::string& topic) {
  return std::ranges::any_of(report.snapshot.queues,
                             [&topic](const GroupQueue& queue) { return queue.queue.topic == topic; });
}

void AddOpenTransactions(Cluster& cluster, const Endpoint& master, GroupReport& report) {
  const auto list = cluster.admin().Call(&net::AdminStub::GetOpenTransactions, master,
                                         proto::OpenTransactionsRequestHeader{});
  if (!list.ok()) return ReportGap(cluster, "open transactions", master, list.status());
  for (const auto& [topic, count] : list->count_by_topic)
    report.invisible.uncommitted += Reads(report, topic) ? count : 0;
}

void AddTimers(Cluster& cluster, const Endpoint& master, const std::vector<GroupReport*>& reports) {
  const auto metrics = cluster.admin().Call(&net::AdminStub::GetTimerMetrics, master);
  if (metrics.status().wire_code() == proto::ResponseCode::kSystemError && TimersAreDisabled(cluster, master))
    return;
  if (!metrics.ok()) return ReportGap(cluster, "pending timers", master, metrics.status());
  std::set<GroupReport*> concerned;
  for (const auto& [topic, metric] : metrics->timing_count) {
    for (GroupReport* report : reports) {
      if (!Reads(*report, topic)) continue;
      concerned.insert(report);
      int64_t& pending = report->invisible.timers_pending;
      pending += std::clamp<int64_t>(metric.count, 0, INT64_MAX - pending);
    }
  }
  if (concerned.empty()) return;
  const auto runtime = cluster.admin().Call(&net::AdminStub::GetRuntimeStats, master);
  if (!runtime.ok()) return ReportGap(cluster, "timer delays", master, runtime.status());
  for (const Finding& finding : ExamineTimers(ParseTimerStats(runtime->table), master.ToString())) {
    for (GroupReport* report : concerned) report->invisible.timer_findings.push_back(finding);
  }
}

std::vector<Endpoint> MastersToAsk(Cluster& cluster) {
  auto masters = cluster.AllMasters();
  if (masters.ok()) return *std::move(masters);
  cluster.observer().ReportIncomplete(
      StrCat("open transactions and pending timers are unknown: ", masters.status().text()));
  return {};
}

// Only OrbitMQ's SDK names the message. A user who may not read the topic still gets its offset.
void AddStuckMessageId(Cluster& cluster, GroupSnapshot& snapshot) {
  const GroupQueue* stuck = StuckQueue(snapshot);
  if (stuck == nullptr || !stuck->held_id.empty()) return;
  const auto message = FindByOffset(cluster, stuck->queue, stuck->held_offset, stuck->queue.topic);
  if (message.ok() && message->view.queue_offset.value == stuck->held_offset)
    snapshot.queues[static_cast<size_t>(stuck - snapshot.queues.data())].held_id = message->Id();
}

void DiagnoseReports(Cluster& cluster, const std::vector<Endpoint>& masters,
                     const std::vector<GroupReport*>& reports) {
  for (const Endpoint& master : masters) AddTimers(cluster, master, reports);
  for (GroupReport* report : reports) {
    auto& [group, snapshot, invisible, diagnosis] = *report;
    const auto worst = std::ranges::max_element(invisible.timer_findings, {}, &Finding::severity);
    if (worst != invisible.timer_findings.end()) {
      snapshot.timer_problem = StrCat(worst->where, ": ", worst->what);
      snapshot.timer_remedy = worst->remedy;
    }
    diagnosis = DiagnoseGroup(snapshot);
    constexpr std::string_view kPlaceholder = "-g GROUP";
    if (const size_t at = diagnosis.remedy.find(kPlaceholder); at != std::string::npos)
      diagnosis.remedy.replace(at, kPlaceholder.size(), StrCat("-g ", ShellWord(group)));
  }
}

}  // namespace

Result<GroupReport> ExplainGroup(Cluster& cluster, const std::string& group, ReportDetail detail) {
  if (detail == ReportDetail::kEverything) cluster.admin().CacheUnreachableServers();
  auto snapshot = CollectGroupSnapshot(cluster, group);
  if (!snapshot.ok()) return snapshot.status();
  GroupReport report{.group = group, .snapshot = *std::move(snapshot)};
  AddStuckMessageId(cluster, report.snapshot);
  const std::vector<Endpoint> masters = MastersToAsk(cluster);
  if (detail == ReportDetail::kEverything) {
    AddRetries(cluster, group, report.snapshot);
    report.snapshot.throttled_by = FindThrottling(cluster, masters, {.throttled_group = group});
    for (const Endpoint& master : masters) AddOpenTransactions(cluster, master, report);
  }
  DiagnoseReports(cluster, masters, {&report});
  return report;
}

std::vector<std::optional<GroupReport>> ExplainGroups(Cluster& cluster,
                                                      const std::vector<std::string>& groups) {
  std::vector<std::optional<GroupSnapshot>> snapshots = SurveyGroups(cluster, groups);
  std::vector<std::optional<GroupReport>> reports(groups.size());
  std::vector<GroupReport*> known;
  for (size_t i = 0; i < groups.size(); ++i) {
    if (!snapshots[i]) continue;
    reports[i] = GroupReport{.group = groups[i], .snapshot = *std::move(snapshots[i])};
    known.push_back(&*reports[i]);
  }
  if (!known.empty()) DiagnoseReports(cluster, MastersToAsk(cluster), known);
  return reports;
}

Json::Members ToJson(const GroupReport& report) {
  const auto& [group, snapshot, invisible, diagnosis] = report;
  const QueueTotals totals = SumUpQueues(snapshot);
  Json::Members members = {{"group", group},
                           {"state", GroupStateName(diagnosis.state)},
                           {"diagnosis", diagnosis.text},
                           {"remedy", diagnosis.remedy},
                           {"members", snapshot.members},
                           {"lag", TotalLag(snapshot)},
                           {"ready", totals.ready},
                           {"inFlight", totals.in_flight},
                           {"retries", totals.retries},
                           {"scheduledRetries", snapshot.scheduled_retries},
                           {"deadLetters", snapshot.dead_letters},
                           {"deletedUnread", snapshot.deleted_unread},
                           {"okPerSecond", snapshot.ok_tps},
                           {"failedPerSecond", snapshot.failed_tps},
                           {"lastPullMs", Json::Time(totals.last_pull_ms)},
                           {"lastCommitMs", Json::Time(totals.last_commit_ms)},
                           {"filters", Json::ArrayOf(snapshot.filters)},
                           {"throttledBy", Json::ArrayOf(snapshot.throttled_by)},
                           {"slowestQueue", totals.slowest_queue},
                           {"queues", Json::ArrayOf(snapshot.queues)}};
  if (!snapshot.last_failure.consumer.empty()) {
    members.emplace_back("failureReason", snapshot.last_failure.reason);
    members.emplace_back("failureConsumer", snapshot.last_failure.consumer);
  }
  if (snapshot.lite) members.emplace_back("lite", Json::Object(ToJson(*snapshot.lite)));
  if (invisible.uncommitted != 0) members.emplace_back("uncommitted", invisible.uncommitted);
  if (invisible.timers_pending != 0) members.emplace_back("timersPending", invisible.timers_pending);
  if (!invisible.timer_findings.empty())
    members.emplace_back("timerFindings", Json::ArrayOf(invisible.timer_findings));
  return members;
}

}  // namespace orbitmq::tools
