// SPDX-License-Identifier: Apache-2.0
#include "broker/stats/broker_stats.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "remoting/protocol/json/json.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kHistory = std::chrono::seconds(601);
constexpr Duration kSnapshotInterval = std::chrono::seconds(10);
constexpr Duration kLatencyCopyInterval = std::chrono::seconds(30);
constexpr Duration kHour = std::chrono::hours(1);
constexpr Duration kDay = std::chrono::hours(24);

double Seconds(Duration span) { return std::chrono::duration<double>(span).count(); }

// Light message queues and groups are too numerous for individual statistics, so they are aggregated. The
// original topic of a retry is a message property, which a client can make very long.
std::string TrafficKey(std::string_view topic, std::string_view group) {
  return StrCat(IsLightQueue(topic) ? names::kLmqPrefix : topic.substr(0, limits::kRetryTopicBytesMax), '@',
                IsLightQueue(group) ? names::kLmqPrefix : group);
}

}  // namespace

BrokerStats::BrokerStats(const Clock& clock, std::string cluster)
    : clock_(clock), cluster_(std::move(cluster)) {}

std::string_view NameOf(MessageType type) {
  switch (type) {
    case MessageType::kNormal:
      return "normal";
    case MessageType::kFifo:
      return "fifo";
    case MessageType::kDelay:
      return "delay";
    case MessageType::kTransaction:
      return "transaction";
  }
  return {};
}

void BrokerStats::RecordPut(const TopicEntry& topic, const Stored& stored, Duration took) {
  const auto messages = static_cast<uint64_t>(stored.messages);
  const auto bytes = static_cast<uint64_t>(stored.bytes);
  put_.Add(messages);
  put_bytes_.Add(bytes);
  put_us_.Record(std::chrono::duration_cast<std::chrono::microseconds>(took).count());
  TopicTraffic& traffic = topic.traffic;
  std::call_once(traffic.once, [&] {
    traffic.messages = FindOrCreate("TOPIC_PUT_NUMS", topic.config.topic_name);
    traffic.bytes = FindOrCreate("TOPIC_PUT_SIZE", topic.config.topic_name);
    traffic.ingress = IngressOf(topic.config.topic_name);
  });
  std::call_once(cluster_put_once_, [&] { cluster_put_ = FindOrCreate("BROKER_PUT_NUMS", cluster_); });
  traffic.messages->Count(stored.messages);
  traffic.bytes->Count(stored.bytes);
  cluster_put_->Count(stored.messages);
  if (stored.messages == 0) return;
  TopicIngress::PerType& ingress = traffic.ingress->types[static_cast<size_t>(stored.type)];
  ingress.messages.Add(messages);
  ingress.bytes.Add(bytes);
  ingress.sizes.Record(stored.bytes / stored.messages);
}

std::shared_ptr<TopicIngress> BrokerStats::IngressOf(std::string_view topic) {
  MutexLock lock(mutex_);
  if (const auto found = ingress_.find(topic); found != ingress_.end()) return found->second;
  if (ingress_.size() >= kItemsMax) topic = kOtherKey;
  return ingress_.try_emplace(std::string(topic), std::make_shared<TopicIngress>()).first->second;
}

std::map<std::string, std::shared_ptr<const TopicIngress>> BrokerStats::IngressByTopic() const {
  MutexLock lock(mutex_);
  return {ingress_.begin(), ingress_.end()};
}

void BrokerStats::RecordGet(std::string_view topic, std::string_view group, const Delivered& delivered) {
  const int64_t messages = delivered.messages;
  delivered_.Add(static_cast<uint64_t>(messages));
  get_found_.Add();
  transferred_.Add(static_cast<uint64_t>(messages));
  GroupTraffic traffic = TrafficOf(topic, group);
  traffic.messages->Count(messages);
  traffic.bytes->Count(delivered.bytes);
  if (delivered.kind == DeliveryKind::kPopRetry) traffic = TrafficOf(delivered.requested_topic, group);
  GroupEgress::PerKind& counters = traffic.egress->kinds[static_cast<size_t>(delivered.kind)];
  counters.messages.Add(static_cast<uint64_t>(messages));
  counters.bytes.Add(static_cast<uint64_t>(delivered.bytes));
  std::call_once(cluster_get_once_, [&] { cluster_get_ = FindOrCreate("BROKER_GET_NUMS", cluster_); });
  cluster_get_->Count(messages);
}

BrokerStats::GroupTraffic BrokerStats::TrafficOf(std::string_view topic, std::string_view group) {
  std::string key = TrafficKey(topic, group);
  {
    MutexLock lock(mutex_);
    if (const auto found = groups_.find(key); found != groups_.end()) return found->second;
    if (groups_.size() >= kItemsMax) key = kOtherKey;
  }
  GroupTraffic traffic{FindOrCreate("GROUP_GET_NUMS", key), FindOrCreate("GROUP_GET_SIZE", key),
                       std::make_shared<GroupEgress>()};
  MutexLock lock(mutex_);
  return groups_.try_emplace(std::move(key), std::move(traffic)).first->second;
}

std::map<std::string, std::shared_ptr<const GroupEgress>> BrokerStats::EgressByKey() const {
  std::map<std::string, std::shared_ptr<const GroupEgress>> sorted;
  MutexLock lock(mutex_);
  for (const auto& [key, traffic] : groups_) sorted.emplace(key, traffic.egress);
  return sorted;
}

void BrokerStats::RecordSendBack(std::string_view topic, std::string_view group) {
  Count("SNDBCK_PUT_NUMS", TrafficKey(topic, group), 1);
}

void BrokerStats::RecordDeadLetter(std::string_view topic, std::string_view group) {
  Count("DLQ_PUT_NUMS", TrafficKey(topic, group), 1);
}

void BrokerStats::Count(std::string_view name, std::string_view key, int64_t value) {
  FindOrCreate(name, key)->Count(value);
}

std::shared_ptr<StatsItem> BrokerStats::FindOrCreate(std::string_view name, std::string_view key) {
  std::string full = StrCat(name, '/', key);
  MutexLock lock(mutex_);
  if (items_.size() >= kItemsMax && !items_.contains(full)) full = StrCat(name, '/', kOtherKey);
  const auto found = items_.find(full);
  if (found != items_.end()) return found->second;
  auto item = std::make_shared<StatsItem>();
  item->snapshots.push_back({clock_.Monotonic(), 0, 0});
  item->hourly_snapshots.push_back(item->snapshots.front());
  items_.emplace(std::move(full), item);
  return item;
}

BrokerStats::RateSample BrokerStats::TakeRateSample() const {
  RateSample sample;
  sample.at = clock_.Monotonic();
  sample.put = static_cast<int64_t>(put_.value());
  sample.found = static_cast<int64_t>(get_found_.value());
  sample.miss = static_cast<int64_t>(get_miss_.value());
  sample.transferred = static_cast<int64_t>(transferred_.value());
  return sample;
}

double BrokerStats::RecentPutMillis(double quantile) const {
  MutexLock lock(mutex_);
  const auto recent = std::make_unique<Histogram>(put_us_);
  recent->Subtract(put_us_copies_[0]);
  return static_cast<double>(recent->Quantile(quantile)) / 1000;
}

void BrokerStats::Sample() {
  const RateSample sample = TakeRateSample();
  // The day rolls over at midnight UTC. Any fixed time of day would do.
  const int64_t day = clock_.WallMillis() / (24 * 3600 * 1000LL);
  MutexLock lock(mutex_);
  rate_samples_.push_back(sample);
  while (sample.at - rate_samples_.front().at > kHistory) rate_samples_.pop_front();
  if (sample.at >= next_put_us_copy_) {
    put_us_copies_[0] = put_us_copies_[1];
    put_us_copies_[1] = put_us_;
    next_put_us_copy_ = sample.at + kLatencyCopyInterval;
  }
  if (day != day_) {
    if (day_ >= 0) {
      day_start_totals_.put_at_yesterday_start = day_start_totals_.put_at_today_start;
      day_start_totals_.delivered_at_yesterday_start = day_start_totals_.delivered_at_today_start;
      day_start_totals_.put_at_today_start = static_cast<int64_t>(put_.value());
      day_start_totals_.delivered_at_today_start = static_cast<int64_t>(delivered_.value());
    }
    day_ = day;
  }
  for (auto& [name, item] : items_) {
    if (sample.at - item->snapshots.back().at < kSnapshotInterval) continue;
    const StatsItem::Snapshot snapshot{sample.at, item->sum.load(std::memory_order_relaxed),
                                       item->calls.load(std::memory_order_relaxed)};
    item->snapshots.push_back(snapshot);
    while (sample.at - item->snapshots.front().at > kHour + kSnapshotInterval) item->snapshots.pop_front();
    if (sample.at - item->hourly_snapshots.back().at < kHour) continue;
    item->hourly_snapshots.push_back(snapshot);
    while (sample.at - item->hourly_snapshots.front().at > kDay + kHour) item->hourly_snapshots.pop_front();
  }
}

BrokerStats::Totals BrokerStats::totals() const {
  Totals totals;
  {
    MutexLock lock(mutex_);
    totals = day_start_totals_;
  }
  totals.put = static_cast<int64_t>(put_.value());
  totals.put_bytes = static_cast<int64_t>(put_bytes_.value());
  totals.put_failed = static_cast<int64_t>(put_failed_.value());
  totals.put_ms_max = put_us_.max() / 1000;
  totals.delivered = static_cast<int64_t>(delivered_.value());
  return totals;
}

int64_t BrokerStats::ValueOf(const RateSample& sample, Rate rate) {
  switch (rate) {
    case Rate::kPut:
      return sample.put;
    case Rate::kGetFound:
      return sample.found;
    case Rate::kGetMiss:
      return sample.miss;
    case Rate::kGetTotal:
      return sample.found + sample.miss;
    case Rate::kTransferred:
      return sample.transferred;
  }
  return 0;
}

std::optional<double> BrokerStats::RateOver(Rate rate, Duration window) const {
  if (rate_samples_.empty()) return std::nullopt;
  const RateSample& last = rate_samples_.back();
  // Find the latest point that is at least a full window old.
  const auto from = std::find_if(rate_samples_.rbegin(), rate_samples_.rend(),
                                 [&](const RateSample& sample) { return last.at - sample.at >= window; });
  if (from == rate_samples_.rend()) return std::nullopt;
  return static_cast<double>(ValueOf(last, rate) - ValueOf(*from, rate)) / Seconds(last.at - from->at);
}

std::string BrokerStats::RateText(Rate rate) const {
  std::string text;
  MutexLock lock(mutex_);
  for (const int seconds : {10, 60, 600}) {
    if (const auto value = RateOver(rate, std::chrono::seconds(seconds))) {
      StrAppend(text, proto::FormatJavaDouble(*value));
    }
    // mqadmin clusterList splits this text at spaces and expects numbers, so a broker without history sends
    // 0.0 where Apache's sends nothing.
    if (text.empty()) text = "0.0";
    if (seconds != 600) text.push_back(' ');
  }
  return text;
}

double BrokerStats::PerSecond(Rate rate) const {
  MutexLock lock(mutex_);
  if (const auto value = RateOver(rate, std::chrono::seconds(10))) return *value;
  return 0;
}

std::map<std::string, int64_t> BrokerStats::TotalsByKey(std::string_view name) const {
  const std::string prefix = StrCat(name, '/');
  std::map<std::string, int64_t> sums;
  MutexLock lock(mutex_);
  for (const auto& [full, item] : items_) {
    if (full.starts_with(prefix))
      sums[full.substr(prefix.size())] = item->sum.load(std::memory_order_relaxed);
  }
  return sums;
}

std::vector<std::pair<std::string, int64_t>> BrokerStats::MostWrittenTopics(size_t count) const {
  std::map<std::string, int64_t> bytes_by_topic;
  const MonoTime now = clock_.Monotonic();
  {
    MutexLock lock(mutex_);
    for (const auto& [full, item] : items_) {
      if (!full.starts_with("TOPIC_PUT_SIZE/") && !full.starts_with("TOPIC_COPY_SIZE/")) continue;
      if (const int64_t bytes = StatsOverWindow(*item, item->hourly_snapshots, now, kDay).sum; bytes > 0)
        bytes_by_topic[full.substr(full.find('/') + 1)] += bytes;
    }
  }
  std::vector<std::pair<std::string, int64_t>> topics(bytes_by_topic.begin(), bytes_by_topic.end());
  std::ranges::stable_sort(topics, std::greater<>(), &std::pair<std::string, int64_t>::second);
  topics.resize(std::min(count, topics.size()));
  return topics;
}

std::shared_ptr<StatsItem> BrokerStats::Find(std::string_view name, std::string_view key) const {
  const std::string full = StrCat(name, '/', key);
  MutexLock lock(mutex_);
  const auto found = items_.find(full);
  return found == items_.end() ? nullptr : found->second;
}

proto::BrokerStatsItem BrokerStats::StatsOverWindow(const StatsItem& item,
                                                    const std::deque<StatsItem::Snapshot>& snapshots,
                                                    MonoTime now, Duration window) {
  proto::BrokerStatsItem out;
  const auto from =
      std::find_if(snapshots.begin(), snapshots.end(),
                   [&](const StatsItem::Snapshot& snapshot) { return now - snapshot.at <= window; });
  if (from == snapshots.end()) return out;
  out.sum = item.sum.load(std::memory_order_relaxed) - from->sum;
  const int64_t calls = item.calls.load(std::memory_order_relaxed) - from->calls;
  // Divide by at least kSnapshotInterval, so that ten messages in the first 3 ms do not appear as thousands
  // per second.
  out.tps = static_cast<double>(out.sum) / Seconds(std::max<Duration>(now - from->at, kSnapshotInterval));
  out.avgpt = calls > 0 ? static_cast<double>(out.sum) / static_cast<double>(calls) : 0;
  return out;
}

std::optional<proto::BrokerStatsData> BrokerStats::FindNamedStats(std::string_view name,
                                                                  std::string_view key) const {
  const auto item = Find(name, key);
  if (item == nullptr) return std::nullopt;
  const MonoTime now = clock_.Monotonic();
  proto::BrokerStatsData data;
  MutexLock lock(mutex_);
  data.stats_minute = StatsOverWindow(*item, item->snapshots, now, std::chrono::minutes(1));
  data.stats_hour = StatsOverWindow(*item, item->snapshots, now, kHour);
  data.stats_day = StatsOverWindow(*item, item->hourly_snapshots, now, kDay);
  return data;
}

std::vector<StatsItem::Snapshot> BrokerStats::HistoryOf(std::string_view name, std::string_view key) const {
  const auto item = Find(name, key);
  if (item == nullptr) return {};
  MutexLock lock(mutex_);
  std::vector<StatsItem::Snapshot> history(item->snapshots.begin(), item->snapshots.end());
  history.push_back({clock_.Monotonic(), item->sum.load(std::memory_order_relaxed),
                     item->calls.load(std::memory_order_relaxed)});
  return history;
}

double BrokerStats::TopicPutPerSecond(std::string_view topic) const {
  const auto data = FindNamedStats("TOPIC_PUT_NUMS", topic);
  return data ? data->stats_minute.tps : 0;
}

double BrokerStats::GroupGetPerSecond(std::string_view topic, std::string_view group) const {
  const auto data = FindNamedStats("GROUP_GET_NUMS", StrCat(topic, '@', group));
  return data ? data->stats_minute.tps : 0;
}

void BrokerStats::RemoveTopic(std::string_view topic) {
  const std::string exact = StrCat('/', topic);
  const std::string with_group = StrCat('/', topic, '@');
  MutexLock lock(mutex_);
  std::erase_if(items_, [&](const auto& entry) {
    return entry.first.ends_with(exact) || entry.first.find(with_group) != std::string::npos;
  });
  if (const auto ingress = ingress_.find(topic); ingress != ingress_.end()) ingress_.erase(ingress);
  const std::string_view prefix = std::string_view(with_group).substr(1);
  std::erase_if(groups_, [&](const auto& entry) { return entry.first.starts_with(prefix); });
}

void BrokerStats::RemoveGroup(std::string_view group) {
  const std::string ending = StrCat('@', group);
  MutexLock lock(mutex_);
  std::erase_if(items_, [&](const auto& entry) { return entry.first.ends_with(ending); });
  std::erase_if(groups_, [&](const auto& entry) { return entry.first.ends_with(ending); });
}

void BrokerStats::RemoveDeleted(DeletedNames& deleted) {
  const auto gone = [&](std::string_view key) { return key != kOtherKey && deleted.Contains(key); };
  MutexLock lock(mutex_);
  std::erase_if(groups_, [&](const auto& entry) { return gone(entry.first); });
  // A counter with another owner is the cluster's, or that of a topic that was created during the sweep.
  std::erase_if(ingress_,
                [&](const auto& entry) { return gone(entry.first) && entry.second.use_count() == 1; });
  std::erase_if(items_, [&](const auto& entry) {
    const std::string_view name = entry.first;
    // The original topic of a dead letter may exist only in another replica group, and an alert watches
    // this counter, so it stays until it has not changed for an hour.
    const StatsItem& item = *entry.second;
    if (name.starts_with("DLQ_PUT_NUMS/") && item.snapshots.front().calls != item.calls.load()) return false;
    return gone(name.substr(name.find('/') + 1)) && entry.second.use_count() == 1;
  });
}

}  // namespace orbitmq::broker
