// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/group_report.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/diagnose/group_collector.h"
#include "tools/admin/diagnose/timer_findings.h"

namespace orbitmq::tools {
namespace {

// Apache's brokers do not support this request, so a failure is ignored.
int64_t UncommittedAt(Cluster& cluster, const Endpoint& master, const std::set<std::string>& topics) {
  const auto list = cluster.admin().Call(&net::AdminStub::GetOpenTransactions, master,
                                         proto::OpenTransactionsRequestHeader{});
  if (!list.ok()) return 0;
  int64_t uncommitted = 0;
  for (const auto& [topic, count] : list->count_by_topic) uncommitted += topics.contains(topic) ? count : 0;
  return uncommitted;
}

// Brokers without timer support reject this request, so a failure is ignored.
void AddTimers(Cluster& cluster, const Endpoint& master, const std::set<std::string>& topics,
               InvisibleMessages& invisible) {
  const auto metrics = cluster.admin().Call(&net::AdminStub::GetTimerMetrics, master);
  if (!metrics.ok()) return;
  bool concerned = false;
  for (const auto& [topic, metric] : metrics->timing_count) {
    if (!topics.contains(topic)) continue;
    concerned = true;
    invisible.timers_pending += std::clamp<int64_t>(metric.count, 0, INT64_MAX - invisible.timers_pending);
  }
  if (!concerned) return;
  const auto runtime = cluster.admin().Call(&net::AdminStub::GetRuntimeStats, master);
  if (!runtime.ok()) return;
  for (const Finding& finding : ExamineTimers(ParseTimerStats(runtime->table), master.ToString())) {
    invisible.timer_findings.push_back(finding);
  }
}

InvisibleMessages FindInvisible(Cluster& cluster, const GroupSnapshot& snapshot) {
  std::set<std::string> topics;
  for (const QueueProgress& queue : snapshot.queues) topics.insert(queue.queue.topic);
  const auto masters = cluster.AllMasters();
  if (!masters.ok()) return {};
  InvisibleMessages invisible;
  for (const Endpoint& master : *masters) {
    invisible.uncommitted += UncommittedAt(cluster, master, topics);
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
  const InvisibleMessages invisible = FindInvisible(cluster, *snapshot);
  const auto worst = std::ranges::max_element(invisible.timer_findings, {}, &Finding::severity);
  if (worst != invisible.timer_findings.end()) {
    snapshot->timer_problem = StrCat(worst->where, ": ", worst->what);
    snapshot->timer_remedy = worst->remedy;
  }
  const GroupDiagnosis diagnosis = DiagnoseGroup(*snapshot);
  return GroupReport{*std::move(snapshot), invisible, diagnosis};
}

}  // namespace orbitmq::tools
