// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "remoting/stubs/console_stub.h"
#include "tools/admin/client/cluster.h"

// Adds up the last hour that each broker keeps of its rates and lags.
namespace orbitmq::tools {

// Sums over the replica groups. A metric is nullopt if none of them has it.
struct HistoryPoint {
  int64_t time_ms = 0;  // Epoch milliseconds on the local clock.
  std::optional<double> in_per_second{};
  std::optional<double> out_per_second{};
  std::optional<double> store_latency_ms{};  // That of the slowest master.
  std::optional<int64_t> lag{};
  std::map<std::string, int64_t> queues{};
  bool partial = false;  // The metrics of a master of that time are missing.
};

// The samples of each replica that responded, by replica group.
using ReplicaHistories = std::map<std::string, std::vector<std::vector<proto::HistorySample>>>;
// Returns a point for each proto::kHistoryIntervalMs from the oldest sample until `now_ms`. Does no I/O.
std::vector<HistoryPoint> MergeHistories(const ReplicaHistories& groups, int64_t now_ms);

// Asks slaves too, because they may have been masters. Fails only if every broker does. The result is empty
// for Apache's brokers.
Result<std::vector<HistoryPoint>> FetchHistory(Cluster& cluster, const net::HistoryQuery& query);

// An estimate of the size of one copy of the topic's records. Nullopt unless all of `brokers` report theirs.
std::optional<int64_t> FetchStoredBytes(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                        const std::string& topic);

}  // namespace orbitmq::tools
