// SPDX-License-Identifier: Apache-2.0
#include "tools/console/state/history.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "tools/admin/query/cluster/broker_runtime.h"
#include "tools/admin/query/cluster/stats_history.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/console/http/limits.h"

namespace orbitmq::tools::console {
namespace {

constexpr int64_t kHourMs = 3'600'000;

Json ClusterSample(const HistoryPoint& point) {
  return Json::Object({{"timeMs", point.time_ms},
                       {"inPerSecond", point.in_per_second},
                       {"outPerSecond", point.out_per_second},
                       {"storeLatencyP99Ms", point.store_latency_ms},
                       {"lag", point.lag},
                       {"partial", point.partial}});
}

Json GroupSample(const HistoryPoint& point) {
  return Json::Object({{"timeMs", point.time_ms},
                       {"lag", point.lag},
                       {"queues", Json::ObjectOf(point.queues)},
                       {"partial", point.partial}});
}

}  // namespace

void History::Append(std::deque<TimedJson>& samples, TimedJson sample) {
  // The second condition handles a clock that was set back.
  std::erase_if(samples, [&sample](const TimedJson& old) {
    return old.time_ms < sample.time_ms - kHourMs || old.time_ms >= sample.time_ms;
  });
  samples.push_back(std::move(sample));
}

void History::Sample(Cluster& cluster) {
  const int64_t now_ms = cluster.env().clock().WallMillis();
  SampleBrokers(cluster, now_ms);
  std::vector<std::string> watched;
  {
    const MutexLock lock(mutex_);
    std::erase_if(groups_, [now_ms](const auto& group) { return group.second.until_ms < now_ms; });
    for (const auto& [name, group] : groups_) watched.push_back(name);
  }
  for (const std::string& group : watched) {
    if (!cluster.observer().Interrupted()) SampleGroup(cluster, group, now_ms);
  }
}

void History::SampleBrokers(Cluster& cluster, int64_t now_ms) {
  const auto brokers = FetchBrokerRuntimes(cluster, "");
  std::optional<double> in, out, latency;
  std::string denial;
  bool extensions = false;
  const auto view = cluster.View();
  bool partial = !view.ok() || !LostBrokers(*view).empty() ||
                 std::ranges::any_of(view->broker_addr_table,
                                     [](const auto& group) { return !MasterAddress(group.second); });
  for (const BrokerRuntime& broker : brokers.ok() ? *brokers : std::vector<BrokerRuntime>()) {
    if (broker.status.code() == StatusCode::kPermissionDenied) denial = broker.status.text();
    partial |= broker.id == 0 && !broker.stats;
    if (!broker.stats) continue;
    extensions = extensions || broker.stats->contains("haRole");
    out = out.value_or(0) + broker.FirstTps("getTransferredTps");
    if (broker.id != 0) continue;
    in = in.value_or(0) + broker.FirstTps("putTps");
    latency = std::max(latency.value_or(0), broker.Real("putLatency99"));
  }
  if (out) {
    denial.clear();
    SampleTotalLag(cluster, now_ms);
  }
  const MutexLock lock(mutex_);
  if (out) has_extensions_ = extensions;
  denial_ = denial;
  Append(samples_, {now_ms, ClusterSample({.time_ms = now_ms,
                                           .in_per_second = in,
                                           .out_per_second = out,
                                           .store_latency_ms = latency,
                                           .lag = out ? total_lag_ : std::nullopt,
                                           .partial = partial})});
}

void History::SampleTotalLag(Cluster& cluster, int64_t now_ms) {
  const MonoTime start = cluster.env().clock().Monotonic();
  if (start < next_lag_query_) return;
  const auto masters = cluster.AllMasters();
  if (!masters.ok()) return total_lag_.reset();
  const auto view = cluster.View();
  // A sum without a broker would look as if the lag had dropped.
  bool complete = view.ok() && (!view->lost_broker_table || view->lost_broker_table->empty()) &&
                  cluster.TakeGroupsWithoutMaster().empty();
  const auto lists = cluster.admin().CallAll(&net::AdminStub::GetAllConsumeStats, *masters,
                                             proto::GetConsumeStatsInBrokerHeader());
  std::map<std::string, int64_t> lag_by_group;
  for (const auto& list : lists) {
    complete = complete && list.ok();
    if (!list.ok()) continue;
    for (const auto& groups : list->consume_stats_list) {
      for (const auto& [group, topics] : groups) {
        if (IsSystemGroup(group) || IsPredefinedGroup(group)) continue;
        for (const proto::ConsumeStats& topic : topics) lag_by_group[group] += TotalDiff(topic);
      }
    }
  }
  const MonoTime end = cluster.env().clock().Monotonic();
  next_lag_query_ = end + 50 * (end - start);

  // Operators open the page of a group after it has started to lag, and want to see since when.
  std::multimap<int64_t, std::string, std::greater<>> by_lag;
  int64_t total = 0;
  for (const auto& [group, lag] : lag_by_group) {
    if (lag <= 0) continue;
    by_lag.emplace(lag, group);
    total += lag;
  }
  total_lag_ = complete ? std::optional(total) : std::nullopt;
  const MutexLock lock(mutex_);
  for (const auto& [lag, group] : by_lag) {
    if (groups_.contains(group) || groups_.size() < limits::kConsoleWatchedGroupsMax)
      groups_[group].until_ms = now_ms + kHourMs;
  }
}

void History::SampleGroup(Cluster& cluster, const std::string& group, int64_t now_ms) {
  const auto stats = ConsumeStatsOfGroup(cluster, {.group = group});
  HistoryPoint point{.time_ms = now_ms};
  if (stats.ok()) {
    point.lag = std::max<int64_t>(0, TotalDiff(*stats));
    std::multimap<int64_t, const MessageQueue*, std::greater<>> by_lag;
    for (const auto& [queue, offset] : stats->offset_table)
      by_lag.emplace(offset.broker_offset - offset.consumer_offset, &queue);
    for (const auto& [lag, queue] : by_lag) {
      if (lag > 0 && point.queues.size() < limits::kConsoleWatchedQueuesMax)
        point.queues.emplace(StrCat(queue->topic, "/", queue->broker_name, "/", queue->queue_id), lag);
    }
  }
  const MutexLock lock(mutex_);
  const auto watched = groups_.find(group);
  if (watched == groups_.end()) return;
  Append(watched->second.samples, {now_ms, GroupSample(point)});
}

void History::Watch(const std::string& group, int64_t now_ms) {
  const MutexLock lock(mutex_);
  if (!groups_.contains(group) && groups_.size() >= limits::kConsoleWatchedGroupsMax)
    groups_.erase(
        std::ranges::min_element(groups_, {}, [](const auto& other) { return other.second.viewed_ms; }));
  groups_[group].viewed_ms = now_ms;
  groups_[group].until_ms = now_ms + kHourMs;
}

Result<Json> History::Samples(Cluster& cluster, const std::string& group, int64_t since_ms) const {
  std::deque<TimedJson> own;
  {
    const MutexLock lock(mutex_);
    if (group.empty()) own = samples_;
    if (const auto watched = groups_.find(group); watched != groups_.end()) own = watched->second.samples;
  }
  std::vector<Json> selected;
  if (since_ms == 0) {
    const auto earlier = FetchHistory(cluster, {.group = group});
    if (earlier.status().code() == StatusCode::kPermissionDenied) return earlier.status();
    for (const HistoryPoint& point : earlier.ok() ? *earlier : std::vector<HistoryPoint>()) {
      if (!own.empty() && point.time_ms >= own.front().time_ms) break;
      selected.push_back(group.empty() ? ClusterSample(point) : GroupSample(point));
    }
  }
  for (const TimedJson& timed : own) {
    if (timed.time_ms > since_ms) selected.push_back(timed.sample);
  }
  return Json::Array(selected);
}

bool History::has_extensions() const {
  const MutexLock lock(mutex_);
  return has_extensions_;
}

std::string History::denial() const {
  const MutexLock lock(mutex_);
  return denial_;
}

}  // namespace orbitmq::tools::console
