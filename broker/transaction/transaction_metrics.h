// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "broker/stats/deleted_names.h"
#include "common/base/mutex.h"
#include "common/metrics/exposition.h"
#include "common/metrics/metrics.h"

namespace orbitmq::broker {

// Counts of open and ended transactions, per destination topic. Threads: any.
class TransactionMetrics final {
 public:
  enum class End : uint8_t {
    kCommitted,
    kRolledBack,         // By its producer or an operator.
    kRolledBackByCheck,  // A later commit still wins.
    kRollbackConfirmed,  // Its producer has repeated the rollback of a check, which is already counted.
    kDiscarded,
  };

  void ResetOpenCounts();  // Resets the open counts to zero.
  // Adjusts the number of transactions whose last check found no connected producer.
  void AddWithoutProducer(int64_t change) { without_producer_.fetch_add(change, std::memory_order_relaxed); }
  int64_t without_producer() const { return without_producer_.load(std::memory_order_relaxed); }
  void RecordOpened(const std::string& topic);
  void RecordEnded(const std::string& topic, End end, int64_t seconds);
  void RecordConflict(const std::string& topic);
  // Keeps the topics with open or discarded transactions, so that the totals below do not change.
  void RemoveDeleted(DeletedNames& deleted);

  int64_t open() const { return Sum(&TopicMetrics::open); }
  int64_t discarded() const { return Sum(&TopicMetrics::discarded); }  // Since startup.
  // Adds the metric families, which use Apache's names.
  void AddTo(Exposition& scrape, const MetricLabels& node) const;

 private:
  // Apache's histogram buckets, in seconds.
  static constexpr BoundedCounts::Bounds kLatencyBounds{5, 60, 600, 3600, 43'200, 86'400};
  struct TopicMetrics {
    int64_t open = 0;
    int64_t committed = 0;
    int64_t rolled_back = 0;
    int64_t discarded = 0;
    int64_t conflicts = 0;
    BoundedCounts latency{kLatencyBounds};  // From the first half message to the commit.
  };
  int64_t Sum(int64_t TopicMetrics::*field) const;

  std::atomic<int64_t> without_producer_{0};
  mutable Mutex mutex_;
  std::map<std::string, TopicMetrics> topics_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
