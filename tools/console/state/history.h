// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools::console {

// The last hour of a cluster's rates, latency and lag, for the charts. The brokers' own history covers
// the time before the first sample. It cannot replace the samples: Apache's brokers have none, and a master's
// is lost when it stops.
//
// Threads: Sample on one thread at a time, the rest on any.
// Invariant: querying the lag of all groups takes at most a fiftieth of the time, however many there are.
class History final {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(5);

  // Queries the cluster and appends the results. Blocks.
  void Sample(Cluster& cluster);
  // Includes the lag of this group's queues in the samples of the next hour.
  void Watch(const std::string& group, int64_t now_ms);

  // Returns the samples of a group, or of the cluster if `group` is empty, after `since_ms` and oldest first.
  // If that is 0, blocks to ask the brokers for the earlier ones. Errors: kPermissionDenied.
  Result<Json> Samples(Cluster& cluster, const std::string& group, int64_t since_ms) const;
  // False if all brokers that responded last were Apache's.
  bool has_extensions() const;
  // Why there are no cluster samples, if the user may not query the brokers.
  std::string denial() const;

 private:
  struct TimedJson {
    int64_t time_ms = 0;
    Json sample;
  };
  struct WatchedGroup {
    int64_t viewed_ms = 0;  // 0 for a group that is watched only because it lags.
    int64_t until_ms = 0;
    std::deque<TimedJson> samples;
  };
  static void Append(std::deque<TimedJson>& samples, TimedJson sample);
  void SampleBrokers(Cluster& cluster, int64_t now_ms);
  void SampleTotalLag(Cluster& cluster, int64_t now_ms);
  void SampleGroup(Cluster& cluster, const std::string& group, int64_t now_ms);

  // These belong to the sampling thread.
  MonoTime next_lag_query_{};
  std::optional<int64_t> total_lag_;

  mutable Mutex mutex_;
  std::deque<TimedJson> samples_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<std::string, WatchedGroup> groups_ ORBITMQ_GUARDED_BY(mutex_);
  bool has_extensions_ ORBITMQ_GUARDED_BY(mutex_) = true;
  std::string denial_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::tools::console
