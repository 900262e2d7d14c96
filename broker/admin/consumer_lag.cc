// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/consumer_lag.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <tuple>

namespace orbitmq::broker {
namespace {

// Bounds the lookups of one scrape when the disk is slow.
constexpr Duration kLookupTimeMax = std::chrono::seconds(1);
constexpr size_t kStoreTimesMax = 500'000;

// Keeps `count` rows and adds the others to the overflow.
void SelectRows(size_t count, ConsumerLag::Report& report) {
  auto& rows = report.rows;
  if (rows.size() <= count) return;
  const auto largest_end = rows.begin() + static_cast<std::ptrdiff_t>((count + 1) / 2);
  const auto oldest_end = rows.begin() + static_cast<std::ptrdiff_t>(count);
  // Ties are broken by name, so that the selection is the same in every scrape.
  const auto descending = [](int64_t Lag::*value) {
    return [value](const ConsumerLag::Row& a, const ConsumerLag::Row& b) {
      return std::tie(b.lag.*value, a.topic, a.group) < std::tie(a.lag.*value, b.topic, b.group);
    };
  };
  std::nth_element(rows.begin(), largest_end, rows.end(), descending(&Lag::messages));
  std::nth_element(largest_end, oldest_end, rows.end(), descending(&Lag::oldest_age_ms));
  for (auto row = oldest_end; row != rows.end(); ++row) report.overflow.Add(row->lag);
  report.overflow_count += rows.size() - count;
  rows.erase(oldest_end, rows.end());
}

}  // namespace

// The state of one Compute call.
class ConsumerLag::Pass final {
 public:
  explicit Pass(ConsumerLag& owner)
      : owner_(owner),
        deps_(owner.deps_),
        now_ms_(deps_.clock.WallMillis()),
        earliest_ms_(ToEpochMillis(deps_.store.EarliestStoreTime().value_or(deps_.clock.Wall()))) {}

  // Returns nullopt for a group that does not keep its offsets on the broker.
  std::optional<Lag> LagOf(std::string_view group, std::string_view topic, const TopicPositions& positions) {
    std::optional<Lag> lag;
    QueueKey key{std::string(topic), 0};
    for (const QueuePosition& position : positions.queues) {
      // A push consumer that has pulled but not committed yet lags too.
      const bool starting =
          !position.committed && position.first_pull && deps_.clients.CommitsToBroker(group);
      if (!position.committed && !starting) continue;
      if (!lag) lag.emplace();
      key.queue_id = position.id;
      lag->Add(LagOf(key, position, starting ? *position.first_pull : *position.committed));
    }
    return lag;
  }

  // Returns the number of ages that were estimated.
  int64_t Finish() {
    const int64_t reached = std::min(wanted_lookups_, owner_.lookups_to_skip_) + lookups_;
    owner_.lookups_to_skip_ = reached < wanted_lookups_ ? reached : 0;
    owner_.store_times_ = std::move(used_);
    return estimates_;
  }

 private:
  Lag LagOf(const QueueKey& key, const QueuePosition& position, int64_t committed) {
    const auto range = deps_.store.Range(key);
    if (!range) return {};
    const int64_t end = range->max.value;
    const int64_t begin = std::clamp(committed, range->min.value, end);
    const int64_t delivered = std::clamp(position.next_pull.get().value_or(begin), begin, end);
    Lag lag{.ready = end - delivered, .in_flight = delivered - begin};
    if (position.pop_in_flight != QueuePosition::kNotPopped)
      lag.in_flight = std::min<int64_t>(lag.in_flight, position.pop_in_flight);
    lag.messages = lag.ready + lag.in_flight;
    if (lag.ready > 0) lag.oldest_ready_age_ms = AgeMs(key, delivered);
    lag.oldest_age_ms = lag.in_flight > 0 ? AgeMs(key, begin) : lag.oldest_ready_age_ms;
    return lag;
  }

  int64_t AgeMs(const QueueKey& key, int64_t offset) {
    return std::max<int64_t>(now_ms_ - StoreTimeMs(key, offset), 0);
  }

  int64_t StoreTimeMs(const QueueKey& key, int64_t offset) {
    const auto in_this_pass = KnownAtOrBefore(used_, key, offset);
    if (in_this_pass && in_this_pass->first == offset) return in_this_pass->second;
    if (const auto stored = TryLookUp(key, offset)) return Remember(key, {offset, ToEpochMillis(*stored)});
    // An earlier message of the queue was stored no later than this one.
    const auto known = std::max(in_this_pass, KnownAtOrBefore(owner_.store_times_, key, offset));
    if (!known || known->first != offset) ++estimates_;
    return known ? Remember(key, *known) : earliest_ms_;
  }

  using OffsetAndTime = std::pair<int64_t, int64_t>;
  static std::optional<OffsetAndTime> KnownAtOrBefore(const StoreTimes& times, const QueueKey& key,
                                                      int64_t offset) {
    const auto queue = times.find(key);
    if (queue == times.end()) return std::nullopt;
    const auto after = queue->second.upper_bound(offset);
    if (after == queue->second.begin()) return std::nullopt;
    return *std::prev(after);
  }

  std::optional<WallTime> TryLookUp(const QueueKey& key, int64_t offset) {
    if (wanted_lookups_++ < owner_.lookups_to_skip_) return std::nullopt;
    if (lookups_ >= deps_.lookups_max || lookup_time_ >= kLookupTimeMax) return std::nullopt;
    ++lookups_;
    const MonoTime start = deps_.clock.Monotonic();
    const auto stored = deps_.store.StoreTimeAt(key, QueueOffset{offset});
    lookup_time_ += deps_.clock.Monotonic() - start;
    return stored;
  }

  int64_t Remember(const QueueKey& key, OffsetAndTime known) {
    if (used_count_ < kStoreTimesMax && used_[key].insert(known).second) ++used_count_;
    return known.second;
  }

  ConsumerLag& owner_;
  const Dependencies& deps_;
  const int64_t now_ms_;
  const int64_t earliest_ms_;
  StoreTimes used_;
  size_t used_count_ = 0;
  int64_t wanted_lookups_ = 0;
  int64_t lookups_ = 0;
  int64_t estimates_ = 0;
  Duration lookup_time_{};
};

ConsumerLag::Report ConsumerLag::Compute(size_t rows_max, const std::vector<Row>& lite_rows) {
  Report report;
  report.rows = lite_rows;
  Pass pass(*this);
  deps_.offsets.table().ForEach(
      [&](std::string_view group, std::string_view topic, const TopicPositions& positions) {
        const auto lite = std::ranges::lower_bound(lite_rows, group, {}, &Row::group);
        if (lite != lite_rows.end() && lite->group == group && lite->topic == topic) return;
        const auto lag = pass.LagOf(group, topic, positions);
        if (lag) report.rows.push_back({std::string(topic), std::string(group), *lag});
        if (report.rows.size() / 2 >= rows_max) SelectRows(rows_max, report);
      },
      OffsetTable::LiteQueues::kSkip);
  SelectRows(rows_max, report);
  std::ranges::sort(report.rows, {}, [](const Row& row) { return std::tie(row.topic, row.group); });
  report.estimated_ages = pass.Finish();
  return report;
}

}  // namespace orbitmq::broker
