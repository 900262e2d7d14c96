// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/transaction_metrics.h"

namespace orbitmq::broker {

void TransactionMetrics::ResetOpenCounts() {
  without_producer_.store(0);
  MutexLock lock(mutex_);
  for (auto& [topic, counts] : topics_) counts.open = 0;
}

void TransactionMetrics::RecordOpened(const std::string& topic) {
  MutexLock lock(mutex_);
  ++topics_[topic].open;
}

void TransactionMetrics::RecordEnded(const std::string& topic, End end, int64_t seconds) {
  MutexLock lock(mutex_);
  TopicMetrics& counts = topics_[topic];
  --counts.open;
  if (end == End::kDiscarded) ++counts.discarded;
  if (end == End::kRolledBack || end == End::kRolledBackByCheck) ++counts.rolled_back;
  if (end != End::kCommitted) return;
  ++counts.committed;
  counts.latency.Record(seconds);
}

void TransactionMetrics::RecordConflict(const std::string& topic) {
  MutexLock lock(mutex_);
  ++topics_[topic].conflicts;
}

void TransactionMetrics::RemoveDeleted(DeletedNames& deleted) {
  MutexLock lock(mutex_);
  std::erase_if(topics_, [&](const auto& entry) {
    return entry.second.open == 0 && entry.second.discarded == 0 && deleted.Contains(entry.first);
  });
}

int64_t TransactionMetrics::Sum(int64_t TopicMetrics::*field) const {
  MutexLock lock(mutex_);
  int64_t sum = 0;
  for (const auto& [topic, counts] : topics_) sum += counts.*field;
  return sum;
}

void TransactionMetrics::AddTo(Exposition& scrape, const MetricLabels& node) const {
  using Type = Exposition::Type;
  MutexLock lock(mutex_);
  const auto by_topic = [&](std::string_view name, Type type, std::string_view help, auto value)
                            ORBITMQ_REQUIRES(mutex_) {
                              scrape.Family(name, type, help);
                              for (const auto& [topic, counts] : topics_) {
                                MetricLabels labels = node;
                                labels.emplace_back("topic", topic);
                                scrape.Sample(labels, value(counts));
                              }
                            };
  by_topic("rocketmq_half_messages", Type::kGauge,
           "Number of open transactions: half messages that are neither committed nor rolled back.",
           [](const TopicMetrics& counts) { return counts.open; });
  by_topic("rocketmq_commit_messages_total", Type::kCounter, "Total number of committed transactions.",
           [](const TopicMetrics& counts) { return counts.committed; });
  by_topic("rocketmq_rollback_messages_total", Type::kCounter, "Total number of rolled-back transactions.",
           [](const TopicMetrics& counts) { return counts.rolled_back; });
  by_topic("rocketmq_discarded_transactions_total", Type::kCounter,
           "Total number of transactions discarded because no producer resolved them. Their messages are "
           "moved to TRANS_CHECK_MAX_TIME_TOPIC.",
           [](const TopicMetrics& counts) { return counts.discarded; });
  by_topic("rocketmq_transaction_conflicts_total", Type::kCounter,
           "Total number of commits and rollbacks that contradicted an earlier outcome of their transaction.",
           [](const TopicMetrics& counts) { return counts.conflicts; });
  // This is Apache's name. Despite the suffix, Apache also reports seconds.
  by_topic(
      "rocketmq_finish_message_latency_milliseconds", Type::kHistogram,
      "Time from storing a half message to its commit, in seconds (despite the name, as in Apache RocketMQ).",
      [](const TopicMetrics& counts) -> const BoundedCounts& { return counts.latency; });
}

}  // namespace orbitmq::broker
