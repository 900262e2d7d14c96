// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/cluster/stats_history.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace orbitmq::tools {
namespace {

// Returns null if no sample is close enough. A busy broker takes its samples a little late.
const proto::HistorySample* SampleNear(const std::vector<proto::HistorySample>& samples, int64_t age_ms) {
  const auto distance = [age_ms](const proto::HistorySample& sample) {
    return std::abs(std::max<int64_t>(sample.age_ms, 0) - age_ms);
  };
  const auto nearest = std::ranges::min_element(samples, {}, distance);
  return nearest != samples.end() && distance(*nearest) <= proto::kHistoryIntervalMs * 3 / 2 ? &*nearest
                                                                                             : nullptr;
}

template <class T>
void AddIfKnown(const std::optional<T>& value, std::optional<T>& sum) {
  if (value) sum = sum.value_or(0) + *value;
}

void AddReplicaGroup(const ReplicaHistories::mapped_type& replicas, int64_t age_ms, HistoryPoint& point) {
  std::vector<const proto::HistorySample*> samples;
  for (const auto& replica : replicas) {
    if (const proto::HistorySample* sample = SampleNear(replica, age_ms)) samples.push_back(sample);
  }
  if (samples.empty()) {
    point.partial = true;
    return;
  }
  // A slave has a copy of the offsets, so it knows the lag, but not the master's traffic.
  const proto::HistorySample& best = **std::ranges::max_element(samples, {}, &proto::HistorySample::master);
  AddIfKnown(best.lag, point.lag);
  point.queues.insert(best.queues.begin(), best.queues.end());
  point.partial = point.partial || !best.master || (!best.lag && !best.in_per_second);
  if (!best.master) return;
  point.store_latency_ms = std::max(point.store_latency_ms, best.store_latency_ms);
  for (const proto::HistorySample* sample : samples) {
    AddIfKnown(sample->in_per_second, point.in_per_second);
    AddIfKnown(sample->out_per_second, point.out_per_second);
  }
}

}  // namespace

std::vector<HistoryPoint> MergeHistories(const ReplicaHistories& groups, int64_t now_ms) {
  int64_t oldest_ms = -1;
  for (const auto& [name, replicas] : groups) {
    for (const auto& samples : replicas) {
      if (!samples.empty()) oldest_ms = std::max(oldest_ms, samples.front().age_ms);
    }
  }
  std::vector<HistoryPoint> points;
  for (int64_t age_ms = 0; age_ms <= std::min(oldest_ms, proto::kHistorySpanMsMax);
       age_ms += proto::kHistoryIntervalMs) {
    points.push_back({.time_ms = now_ms - age_ms});
    for (const auto& [name, replicas] : groups) AddReplicaGroup(replicas, age_ms, points.back());
  }
  std::ranges::reverse(points);
  return points;
}

Result<std::vector<HistoryPoint>> FetchHistory(Cluster& cluster, const net::HistoryQuery& query) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  ReplicaHistories groups;
  if (view->lost_broker_table) {
    for (const auto& [name, broker] : *view->lost_broker_table) groups[name];
  }
  std::vector<Endpoint> replicas;
  std::vector<std::string> names;
  for (const auto& [name, broker] : view->broker_addr_table) {
    groups[name];
    for (const auto& [id, address] : broker.broker_addrs) {
      auto replica = ParseEndpoint(address);
      if (!replica.ok()) continue;
      replicas.push_back(*std::move(replica));
      names.push_back(name);
    }
  }
  const int64_t now_ms = cluster.env().clock().WallMillis();
  auto histories = cluster.admin().CallAll(&net::ConsoleStub::GetHistory, replicas, query);
  if (!histories.empty() && std::ranges::none_of(histories, [](const auto& one) { return one.ok(); }))
    return histories.front().status();
  for (size_t i = 0; i < histories.size(); ++i) {
    if (histories[i].ok()) groups[names[i]].push_back(std::move(histories[i]->samples));
  }
  return MergeHistories(groups, now_ms);
}

std::optional<int64_t> FetchStoredBytes(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                        const std::string& topic) {
  int64_t total = 0;
  const net::HistoryQuery query{.topic = topic, .span_ms = 0};
  for (const auto& history : cluster.admin().CallAll(&net::ConsoleStub::GetHistory, brokers, query)) {
    if (!history.ok() || !history->stored_bytes) return std::nullopt;
    total += *history->stored_bytes;
  }
  return total;
}

}  // namespace orbitmq::tools
