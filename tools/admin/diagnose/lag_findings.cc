// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/lag_findings.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/restart/filter_survey.h"
#include "tools/admin/diagnose/groups/group_collector.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kExaminedGroupsMax = 50;

// Drops the failures of single groups, whose texts name them.
class QuietObserver final : public AdminObserver {
 public:
  explicit QuietObserver(const AdminObserver& outer) : outer_(outer) {}
  void Warn(std::string_view) override {}
  void ReportIncomplete(const std::string&) override { dropped_any_ = true; }
  void ReportServerFailure(const Status&) override {}
  void ReportProgress(std::string_view) override {}
  bool Interrupted() const override { return outer_.Interrupted(); }
  bool dropped_any() const { return dropped_any_; }

 private:
  const AdminObserver& outer_;
  bool dropped_any_ = false;
};

// The lag of the queues that may have an unconsumed message from before `before_ms`: those whose last
// consumed message is that old, and those that are acknowledged out of order.
int64_t LagOfOldQueues(const std::vector<proto::ConsumeStats>& topics, int64_t before_ms) {
  int64_t lag = 0;
  for (const proto::ConsumeStats& topic : topics) {
    for (const auto& [queue, offset] : topic.offset_table) {
      if (offset.last_timestamp < before_ms || offset.committed_offset)
        lag += std::max<int64_t>(0, offset.broker_offset - offset.consumer_offset);
    }
  }
  return lag;
}

// The groups that may be behind, the largest lag first.
std::vector<std::string> SuspectGroups(Cluster& cluster, const ClusterSnapshot& snapshot) {
  std::map<std::string, int64_t> lags;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (broker.id != 0 || !broker.probe_status.ok()) continue;
    const int64_t now_ms = cluster.env().clock().WallMillis() + broker.clock_ahead_ms.value_or(0);
    const auto list =
        cluster.admin().Call(&net::AdminStub::GetAllConsumeStats, *ParseEndpoint(broker.address),
                             proto::GetConsumeStatsInBrokerHeader());
    if (!list.ok()) {
      cluster.observer().ReportIncomplete(
          StrCat("the consumer groups are not checked: ", list.status().text()));
      continue;
    }
    for (const std::string& group : UncommittedGroups(cluster, {*ParseEndpoint(broker.address)}))
      ++lags[group];
    for (const auto& groups : list->consume_stats_list) {
      for (const auto& [group, topics] : groups)
        lags[group] += LagOfOldQueues(topics, now_ms - kGrowingLagAgeMs);
    }
  }
  std::vector<std::string> names;
  for (const auto& [group, lag] : lags) {
    if (lag > 0 && !IsSystemGroup(group) && !IsPredefinedGroup(group)) names.push_back(group);
  }
  std::ranges::stable_sort(names, std::greater<>(),
                           [&lags](const std::string& name) { return lags.at(name); });
  return names;
}

Finding LagFinding(const std::string& group, const GroupSnapshot& snapshot) {
  const bool abandoned = IsOffline(snapshot) && snapshot.denial.empty();
  const char* cause = !snapshot.disabled_brokers.empty() ? "; its consumption is disabled"
                      : abandoned                        ? "; no member is connected"
                      : !snapshot.denial.empty()         ? "; a consumer is being denied access"
                      : StuckQueue(snapshot) != nullptr  ? "; a listener is stuck"
                                                         : "";
  // Skipping loses messages, so it is only for a group that may be out of use.
  const MessageQueue& slowest = SlowestQueue(snapshot)->queue;
  const std::string skip = !abandoned || slowest.queue_id == proto::kAllLiteTopicsQueueId
                               ? ""
                               : StrCat("; if the backlog is not needed: mqadmin skipAccumulatedMessage -g ",
                                        ShellWord(group), " -t ", ShellWord(slowest.topic));
  return {Severity::kWarning, StrCat("group ", group),
          StrCat("lag is ", Pluralize(TotalLag(snapshot), "message"),
                 LagIsGrowing(snapshot) ? " and growing" : "", "; the oldest has waited for ",
                 LagAgeMs(snapshot) / 1000, " s", cause),
          StrCat("find the cause: mqadmin why ", ShellWord(group), skip)};
}

FindingList FindLaggingGroups(Cluster& cluster, const ClusterSnapshot& snapshot) {
  std::vector<std::string> names = SuspectGroups(cluster, snapshot);
  if (names.empty()) return {};
  // Each request to an unresponsive master would wait for the timeout, and leave the lag unknown anyway.
  const bool reachable = std::ranges::none_of(snapshot.brokers, [](const BrokerSnapshot& broker) {
    return broker.id == 0 && AdminConnection::Unreachable(broker.probe_status);
  });
  int64_t unchecked_count = std::ssize(names);
  names.resize(reachable ? std::min(names.size(), kExaminedGroupsMax) : 0);
  QuietObserver observer(cluster.observer());
  Cluster quiet(cluster.admin(), observer);
  auto groups = SurveyGroups(quiet, names);
  FindingList findings;
  for (size_t i = 0; i < names.size(); ++i) {
    if (!groups[i]) continue;
    const GroupSnapshot& group = *groups[i];
    const bool behind = IsBehind(group);
    if (behind || (group.unknown.empty() && !group.lag_growth_unknown)) --unchecked_count;
    if (behind) findings.push_back(LagFinding(names[i], group));
  }
  if (unchecked_count > 0) {
    cluster.observer().ReportIncomplete(
        StrCat("the lag of ", Pluralize(unchecked_count, "consumer group"),
               " is not checked; the check covers the ", kExaminedGroupsMax,
               " largest lags, and needs the history of all masters, and Get on each group and its topics"));
  }
  return findings;
}

FindingList FindGroupsWithDeadLetters(Cluster& cluster, const ClusterSnapshot& snapshot) {
  std::map<std::string, GroupSnapshot> groups;
  proto::ClusterInfo masters;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (broker.id != kMasterId || !broker.probe_status.ok()) continue;
    masters.broker_addr_table[broker.name].broker_addrs[kMasterId] = broker.address;
    for (const auto& [topic, config] : broker.topics) {
      // Other checks cover the brokers' own groups.
      const std::string_view group = GroupOfRetryOrDlqTopic(topic);
      if (IsDlqTopic(topic) && !IsSystemGroup(group)) groups.try_emplace(std::string(group));
    }
  }
  SnapshotsByGroup snapshots;
  for (auto& [name, group] : groups) snapshots[name] = &group;
  QuietObserver observer(cluster.observer());
  Cluster quiet(cluster.admin(), observer);
  AddDeadLetters(quiet, masters, snapshots);
  if (observer.dropped_any())
    cluster.observer().ReportIncomplete(
        "the dead letters of some groups are not checked; this needs Get on each");
  FindingList findings;
  for (const auto& [name, group] : groups) {
    if (const std::string problem = DeadLetterProblem(group); !problem.empty()) {
      const std::string& reason = group.last_failure.reason;
      findings.push_back({Severity::kWarning, StrCat("group ", name),
                          StrCat("dead letters: ", problem, reason.empty() ? "" : ", with: ", reason),
                          StrCat("see which messages fail: mqadmin deadLetters -g ", ShellWord(name))});
    }
  }
  return findings;
}

}  // namespace

FindingList FindFilterConflicts(Cluster& cluster, const std::vector<BrokerSnapshot>& brokers) {
  std::map<std::string, std::string> held;
  net::FilterSurvey survey;
  for (const BrokerSnapshot& broker : brokers) {
    if (broker.id != kMasterId || !broker.probe_status.ok() || broker.runtime.empty()) continue;
    const auto count = broker.runtime.find(proto::kFilterHoldCountKey);
    if (count == broker.runtime.end()) {
      const Endpoint address = *ParseEndpoint(broker.address);
      survey.Add(cluster.admin(), address);
      if (const Status error = std::exchange(survey.incomplete, {}); !error.ok())
        ReportGap(cluster, "the filters of some consumers", address, error);
      continue;
    }
    int64_t undescribed = ParseInt<int64_t>(count->second).value_or(0);
    for (const auto& [key, text] : broker.runtime) {
      if (!key.starts_with(proto::kFilterHoldKeyPrefix)) continue;
      held.emplace(key.substr(proto::kFilterHoldKeyPrefix.size()), Printable(text, 1024));
      --undescribed;
    }
    if (undescribed > 0) {
      cluster.observer().ReportIncomplete(
          StrCat(broker.address, " holds the queues of ", Pluralize(undescribed, "more consumer group")));
    }
  }
  FindingList findings;
  for (const auto& [group, conflict] : held) {
    findings.push_back({Severity::kWarning, StrCat("group ", Printable(group)),
                        StrCat("subscription conflict: ", conflict, "; ", kFilterHoldEffect),
                        kFilterHoldRemedy});
  }
  for (const auto& [group, conflict] : survey.conflicts) {
    if (conflict.empty() || held.contains(group)) continue;
    findings.push_back({Severity::kWarning, StrCat("group ", Printable(group)),
                        StrCat("subscription conflict: ", conflict, "; ", net::kFilterSurveyEffect),
                        net::kFilterSurveyRemedy});
  }
  return findings;
}

FindingList ExamineGroups(Cluster& cluster, const ClusterSnapshot& snapshot) {
  FindingList findings = FindFilterConflicts(cluster, snapshot.brokers);
  for (Finding& finding : FindLaggingGroups(cluster, snapshot)) findings.push_back(std::move(finding));
  for (Finding& finding : FindGroupsWithDeadLetters(cluster, snapshot))
    findings.push_back(std::move(finding));
  return findings;
}

}  // namespace orbitmq::tools
