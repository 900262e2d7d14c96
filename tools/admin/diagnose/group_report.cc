// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/group_report.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/diagnose/group_collector.h"
#include "tools/admin/diagnose/timer_findings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/security/quota_queries.h"

namespace orbitmq::tools {
namespace {

// Apache's broker rejects the query for timers with a generic error if they are disabled.
bool TimersAreDisabled(Cluster& cluster, const Endpoint& master) {
  const auto config = cluster.admin().Call(&net::AdminStub::GetConfig, master);
  return config.ok() && ParseProperties(*config)["timerWheelEnable"] == "false";
}

void AddUncommitted(Cluster& cluster, const Endpoint& master, const std::set<std::string>& topics,
                    InvisibleMessages& invisible) {
  const auto list = cluster.admin().Call(&net::AdminStub::GetOpenTransactions, master,
                                         proto::OpenTransactionsRequestHeader{});
  if (!list.ok()) return ReportGap(cluster, "open transactions", master, list.status());
  for (const auto& [topic, count] : list->count_by_topic)
    invisible.uncommitted += topics.contains(topic) ? count : 0;
}

void AddTimers(Cluster& cluster, const Endpoint& master, const std::set<std::string>& topics,
               InvisibleMessages& invisible) {
  const auto metrics = cluster.admin().Call(&net::AdminStub::GetTimerMetrics, master);
  if (metrics.status().wire_code() == proto::ResponseCode::kSystemError && TimersAreDisabled(cluster, master))
    return;
  if (!metrics.ok()) return ReportGap(cluster, "pending timers", master, metrics.status());
  bool concerned = false;
  for (const auto& [topic, metric] : metrics->timing_count) {
    if (!topics.contains(topic)) continue;
    concerned = true;
    invisible.timers_pending += std::clamp<int64_t>(metric.count, 0, INT64_MAX - invisible.timers_pending);
  }
  if (!concerned) return;
  const auto runtime = cluster.admin().Call(&net::AdminStub::GetRuntimeStats, master);
  if (!runtime.ok()) return ReportGap(cluster, "timer delays", master, runtime.status());
  for (const Finding& finding : ExamineTimers(ParseTimerStats(runtime->table), master.ToString())) {
    invisible.timer_findings.push_back(finding);
  }
}

InvisibleMessages FindInvisible(Cluster& cluster, const GroupSnapshot& snapshot) {
  std::set<std::string> topics;
  for (const GroupQueue& queue : snapshot.queues) topics.insert(queue.queue.topic);
  const auto masters = cluster.AllMasters();
  if (!masters.ok()) {
    cluster.observer().ReportIncomplete(
        StrCat("open transactions and pending timers are unknown: ", masters.status().text()));
    return {};
  }
  InvisibleMessages invisible;
  for (const Endpoint& master : *masters) {
    AddUncommitted(cluster, master, topics, invisible);
    AddTimers(cluster, master, topics, invisible);
  }
  return invisible;
}

}  // namespace

Result<GroupReport> ExplainGroup(Cluster& cluster, const std::string& group) {
  cluster.admin().CacheUnreachableServers();
  auto snapshot = CollectGroupSnapshot(cluster, group);
  if (!snapshot.ok()) return snapshot.status();
  AddRetries(cluster, group, *snapshot);
  snapshot->throttled_by = FindThrottling(cluster, group);
  const InvisibleMessages invisible = FindInvisible(cluster, *snapshot);
  const auto worst = std::ranges::max_element(invisible.timer_findings, {}, &Finding::severity);
  if (worst != invisible.timer_findings.end()) {
    snapshot->timer_problem = StrCat(worst->where, ": ", worst->what);
    snapshot->timer_remedy = worst->remedy;
  }
  GroupDiagnosis diagnosis = DiagnoseGroup(*snapshot);
  constexpr std::string_view kPlaceholder = "-g GROUP";
  if (const size_t at = diagnosis.remedy.find(kPlaceholder); at != std::string::npos)
    diagnosis.remedy.replace(at, kPlaceholder.size(), StrCat("-g ", ShellWord(group)));
  return GroupReport{group, *std::move(snapshot), invisible, diagnosis};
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
  if (snapshot.lite) members.emplace_back("lite", Json::Object(ToJson(*snapshot.lite)));
  if (invisible.uncommitted != 0) members.emplace_back("uncommitted", invisible.uncommitted);
  if (invisible.timers_pending != 0) members.emplace_back("timersPending", invisible.timers_pending);
  if (!invisible.timer_findings.empty())
    members.emplace_back("timerFindings", Json::ArrayOf(invisible.timer_findings));
  return members;
}

}  // namespace orbitmq::tools
