// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/metadata/topic_table.h"
#include "broker/stats/deleted_names.h"
#include "common/base/clock.h"
#include "common/metrics/metrics.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"

namespace orbitmq::broker {

// A named statistic with its history: a sample every 10 s for the last hour, and one every hour for the last
// day.
// Threads: Count from any thread; the samples are guarded by the lock of BrokerStats.
struct StatsItem {
  void Count(int64_t value) {
    sum.fetch_add(value, std::memory_order_relaxed);
    calls.fetch_add(1, std::memory_order_relaxed);
  }
  std::atomic<int64_t> sum{0};
  std::atomic<int64_t> calls{0};
  struct Snapshot {
    MonoTime at;
    int64_t sum = 0;
    int64_t calls = 0;
  };
  std::deque<Snapshot> snapshots;         // Every 10 s, at most an hour.
  std::deque<Snapshot> hourly_snapshots;  // Every hour, at most a day.
};

// The message types that Apache's metrics distinguish. If several apply to a message, the last one wins.
enum class MessageType : uint8_t { kNormal, kDelay, kFifo, kTransaction };
inline constexpr size_t kMessageTypes = 4;
std::string_view NameOf(MessageType type);

// A topic's incoming traffic since startup, by message type. Threads: any, lock-free.
struct TopicIngress {
  struct PerType {
    Counter messages;
    Counter bytes;
    BoundedCounts sizes{kSizeBounds};  // One value per send: the average size of its messages.
  };
  // Apache's bucket bounds.
  static constexpr BoundedCounts::Bounds kSizeBounds{1 << 10, 4 << 10, 512 << 10, 1 << 20, 2 << 20, 4 << 20};
  std::array<PerType, kMessageTypes> types;
};

// How a group received messages. Apache's metrics label these differently.
enum class DeliveryKind : uint8_t { kPull, kPop, kPopRetry };
inline constexpr size_t kDeliveryKinds = 3;

// The traffic from a topic to a group since startup, by DeliveryKind. Threads: any, lock-free.
struct GroupEgress {
  struct PerKind {
    Counter messages;
    Counter bytes;
  };
  std::array<PerKind, kDeliveryKinds> kinds;
};

// The broker's statistics: the totals and rates returned by GET_BROKER_RUNTIME_INFO (28), and the named
// statistics returned by VIEW_BROKER_STATS_DATA (315).
// Threads: the Record methods from any thread; Sample on the housekeeping executor.
class BrokerStats final {
 public:
  BrokerStats(const Clock& clock, std::string cluster);

  struct Stored {
    int64_t messages = 0;
    int64_t bytes = 0;  // Total size of the records.
    MessageType type = MessageType::kNormal;
  };
  // Records a stored send and its latency.
  void RecordPut(const TopicEntry& topic, const Stored& stored, Duration took);
  void RecordPutFailure() { put_failed_.Add(); }
  // Records a send that failed through no fault of its client, whether or not it reached the store. Invalid,
  // denied and throttled sends do not count, and neither does an error that another broker has returned.
  void RecordSendFailure() { send_failures_.Add(); }
  uint64_t send_failure_count() const { return send_failures_.value(); }
  // Records messages that were acknowledged but not stored again, because of the topic's dedup.window.
  void RecordDuplicates(std::string_view topic, int64_t messages) {
    Count("TOPIC_DEDUP_NUMS", topic, messages);
  }
  struct Delivered {
    DeliveryKind kind = DeliveryKind::kPull;
    int64_t messages = 0;
    int64_t bytes = 0;
    std::string_view requested_topic{};  // For kPopRetry, the topic that the consumer named.
  };
  // `topic` is where the messages were read, which may be a retry topic.
  void RecordGet(std::string_view topic, std::string_view group, const Delivered& delivered);
  void RecordGetMiss() { get_miss_.Add(); }
  void RecordSendBack(std::string_view topic, std::string_view group);
  // Records a retry or dead letter that the broker writes to `topic` for a consumer.
  void RecordCopy(std::string_view topic, int64_t bytes) { Count("TOPIC_COPY_SIZE", topic, bytes); }
  // Records that a message of `topic` was moved to the dead-letter queue of `group`.
  void RecordDeadLetter(std::string_view topic, std::string_view group);

  // Called once per second.
  void Sample();

  struct Totals {
    int64_t put = 0;
    int64_t put_bytes = 0;
    int64_t put_failed = 0;
    int64_t put_ms_max = 0;
    int64_t delivered = 0;
    int64_t put_at_today_start = 0;
    int64_t put_at_yesterday_start = 0;
    int64_t delivered_at_today_start = 0;
    int64_t delivered_at_yesterday_start = 0;
  };
  Totals totals() const;
  uint64_t put_count() const { return put_.value(); }
  // Over the last 30 to 60 s, or 0 without sends. Apache's putLatency99 also covers only a minute.
  double RecentPutMillis(double quantile) const;

  // Rates over the last 10 s, 1 min and 10 min, in Apache's format: Java doubles separated by spaces. A
  // window without enough history is omitted, except the first, which is reported as 0.0.
  enum class Rate : uint8_t { kPut, kGetFound, kGetMiss, kGetTotal, kTransferred };
  std::string RateText(Rate rate) const;
  double PerSecond(Rate rate) const;  // Over the last 10 s; 0 until there is enough history.

  // The totals of a named statistic since startup, sorted by key.
  std::map<std::string, int64_t> TotalsByKey(std::string_view name) const;
  // Up to `count` topics with the bytes of their sends and copies in about the last day, the largest first.
  std::vector<std::pair<std::string, int64_t>> MostWrittenTopics(size_t count) const;
  // By topic, sorted.
  std::map<std::string, std::shared_ptr<const TopicIngress>> IngressByTopic() const;
  // By topic@group, sorted. Pop retries count under the topic that the consumer named.
  std::map<std::string, std::shared_ptr<const GroupEgress>> EgressByKey() const;
  const Histogram& put_us() const { return put_us_; }

  // Returns nullopt if nothing has been recorded for this name and key.
  std::optional<proto::BrokerStatsData> FindNamedStats(std::string_view name, std::string_view key) const;
  // The snapshots of the last hour followed by the current value, or nothing if nothing has been recorded.
  std::vector<StatsItem::Snapshot> HistoryOf(std::string_view name, std::string_view key) const;
  double TopicPutPerSecond(std::string_view topic) const;
  double GroupGetPerSecond(std::string_view topic, std::string_view group) const;
  void RemoveTopic(std::string_view topic);
  void RemoveGroup(std::string_view group);
  void RemoveDeleted(DeletedNames& deleted);

 private:
  struct RateSample {
    MonoTime at;
    int64_t put = 0;
    int64_t found = 0;
    int64_t miss = 0;
    int64_t transferred = 0;
  };
  static int64_t ValueOf(const RateSample& sample, Rate rate);
  RateSample TakeRateSample() const;
  std::optional<double> RateOver(Rate rate, Duration window) const ORBITMQ_REQUIRES(mutex_);

  // These two create the item if needed.
  std::shared_ptr<StatsItem> FindOrCreate(std::string_view name, std::string_view key);
  std::shared_ptr<TopicIngress> IngressOf(std::string_view topic);
  // The counters of one group and topic; looked up once per pull.
  struct GroupTraffic {
    std::shared_ptr<StatsItem> messages;
    std::shared_ptr<StatsItem> bytes;
    std::shared_ptr<GroupEgress> egress;
  };
  GroupTraffic TrafficOf(std::string_view topic, std::string_view group);
  void Count(std::string_view name, std::string_view key, int64_t value);
  std::shared_ptr<StatsItem> Find(std::string_view name, std::string_view key) const;
  static proto::BrokerStatsItem StatsOverWindow(const StatsItem& item,
                                                const std::deque<StatsItem::Snapshot>& snapshots,
                                                MonoTime now, Duration window);

  // Further topics and groups are counted together under kOtherKey, so that the totals stay correct.
  static constexpr size_t kItemsMax = 100'000;
  static constexpr std::string_view kOtherKey = "%OTHER%";
  const Clock& clock_;
  const std::string cluster_;
  Counter put_;
  Counter put_bytes_;
  Counter put_failed_;
  Counter send_failures_;
  Counter delivered_;
  Counter get_found_;
  Counter get_miss_;
  Counter transferred_;
  Histogram put_us_;
  std::once_flag cluster_put_once_;
  std::shared_ptr<StatsItem> cluster_put_;
  std::once_flag cluster_get_once_;
  std::shared_ptr<StatsItem> cluster_get_;
  mutable Mutex mutex_;
  std::deque<RateSample> rate_samples_ ORBITMQ_GUARDED_BY(mutex_);
  NameMap<std::shared_ptr<StatsItem>> items_ ORBITMQ_GUARDED_BY(mutex_);
  NameMap<std::shared_ptr<TopicIngress>> ingress_ ORBITMQ_GUARDED_BY(mutex_);  // At most kItemsMax.
  NameMap<GroupTraffic> groups_ ORBITMQ_GUARDED_BY(mutex_);  // By topic@group; its items are in items_, too.
  std::array<Histogram, 2> put_us_copies_ ORBITMQ_GUARDED_BY(mutex_);  // The older one first.
  MonoTime next_put_us_copy_ ORBITMQ_GUARDED_BY(mutex_){};
  int64_t day_ ORBITMQ_GUARDED_BY(mutex_) = -1;
  Totals day_start_totals_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
