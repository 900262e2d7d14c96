// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/topic_expiry.h"

#include <algorithm>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/message/lite_topic.h"
#include "store/queue/unit_checker.h"

namespace orbitmq::store {
namespace {

constexpr Duration kExpiryScanInterval = std::chrono::seconds(10);
// The pause after a scan is at least this many times its duration, which bounds its share of the disk.
constexpr int kExpiryPauseFactor = 10;
constexpr int kCachedTopicsPerStep = 256;
constexpr size_t kLiteQueuesPerStep = 64;
// A fingerprint can miss a truncation or the re-creation of a topic, so cached states also time out.
constexpr Duration kExpiryCacheTimeout = std::chrono::minutes(30);

}  // namespace

TopicExpiry::TopicExpiry(Dependencies deps)
    : deps_(std::move(deps)), task_(deps_.disk_executor, [this] { return Step(); }) {}

void TopicExpiry::Fingerprint::Add(const OffsetRange& range) {
  min_offset_sum += static_cast<uint64_t>(range.min.value);
  if (range.min < range.max) ++nonempty_queues;
}

WallTime TopicExpiry::CutoffFor(std::chrono::hours time) const { return deps_.expiry_clock.Now() - time; }

TopicExpiry::Scan TopicExpiry::NewScan() const {
  return {.times = times_.Get(), .log_end = deps_.commit_log.dispatched()};
}

void TopicExpiry::Start(TopicRetentionTimes times) {
  times_.Set(std::move(times));
  Scan scan = NewScan();
  for (const auto& [topic, time] : *scan.times) scan.topics.push_back(ScanTopic(topic, time, scan));
  last_scan_.Set(std::move(scan));
  started_.store(true);
}

void TopicExpiry::SetTimes(TopicRetentionTimes times) {
  if (times != *times_.Get()) times_.Set(std::move(times));
}

std::vector<ExpiredMessages> TopicExpiry::TakeProposals() {
  const MutexLock lock(mutex_);
  return std::exchange(proposals_, {});
}

bool TopicExpiry::HidesByOwnClock() const {
  if (BugInjected(Bug::kHideByOwnClock)) return true;
  return !deps_.options.needs_confirmation && (deps_.role() == LogRole::kLeader || confirmed());
}

void TopicExpiry::Hide(const std::string& topic, LogOffset floor) {
  deps_.queues.AdvanceMinOfTopic(topic, floor);
  if (!IsLiteQueue(topic)) deps_.catalogs.Hide(topic, floor);
  expiry_count_.fetch_add(1);
}

bool TopicExpiry::Hides(const MessageView& record) const {
  const auto times = times_.Get();
  const auto found = times->find(record.topic);
  if (found == times->end()) return false;
  if (HidesByOwnClock() && record.store_time < CutoffFor(found->second)) return true;
  const auto queue = deps_.queues.Find(record.topic, record.queue_id);
  return queue != nullptr && record.queue_offset < queue->range().min;
}

void TopicExpiry::Tick() {
  CHECK_ON(deps_.disk_executor);
  light_queues_.Tick();
  if (!started() || scan_) return;
  const auto times = times_.Get();
  const MonoTime now = deps_.clock.Monotonic();
  if (times == last_scan_.Get()->times && (times->empty() || now < next_scan_)) return;
  scan_ = NewScan();
  next_topic_ = scan_->times->begin();
  scan_begin_ = now;
  task_.Signal();
}

void TopicExpiry::TrimNextLiteQueues() {
  lite_floor_ = std::min(lite_floor_, deps_.commit_log.appended());  // The log may have been truncated.
  for (const auto& queue : lite_page_) deps_.queues.AdvanceMin(queue, lite_floor_);
  const std::string last = lite_page_.back()->topic();
  lite_page_ = deps_.queues.LiteQueues(LiteQueueName(ParentOrSelf(last), ""), last, kLiteQueuesPerStep);
}

// Reads the disk for at most one topic per step, because this executor also creates the next segment.
Progress TopicExpiry::Step() {
  if (!scan_) return Progress::kIdle;
  if (!lite_page_.empty()) {
    TrimNextLiteQueues();
    return Progress::kMore;
  }
  // Abandon the scan if the times have changed, so that it hides nothing under a time that has been raised.
  if (scan_->times != times_.Get()) {
    scan_.reset();
    return Progress::kIdle;
  }
  const TopicRetentionTimes& times = *scan_->times;
  for (int count = 0; next_topic_ != times.end(); ++count) {
    if (count == kCachedTopicsPerStep) return Progress::kMore;
    const auto& [topic, time] = *next_topic_++;
    const auto cached = CachedState(topic, CutoffFor(time));
    const LogOffset end = std::min(deps_.commit_log.dispatched(), deps_.commit_log.confirmed());
    scan_->topics.push_back(cached ? *cached : cache_[topic] = ScanTopic(topic, time, *scan_));
    if (cached) continue;
    lite_floor_ = std::min(end, scan_->topics.back().oldest_offset);
    lite_page_ = deps_.queues.LiteQueues(LiteQueueName(topic, ""), {}, kLiteQueuesPerStep);
    return Progress::kMore;
  }
  if (cache_.size() > times.size())
    std::erase_if(cache_, [&times](const auto& entry) { return !times.contains(entry.first); });
  {
    const MutexLock lock(mutex_);
    proposals_ = std::move(scan_->proposals);
  }
  last_scan_.Set(*std::exchange(scan_, std::nullopt));
  const MonoTime now = deps_.clock.Monotonic();
  next_scan_ = now + std::max<Duration>(kExpiryScanInterval, (now - scan_begin_) * kExpiryPauseFactor);
  return Progress::kIdle;
}

std::optional<TopicExpiry::TopicState> TopicExpiry::CachedState(const std::string& topic,
                                                                WallTime cutoff) const {
  const auto found = cache_.find(topic);
  if (found == cache_.end()) return std::nullopt;
  const TopicState& state = found->second;
  if (deps_.clock.Monotonic() >= state.valid_until || (state.oldest_time && *state.oldest_time < cutoff))
    return std::nullopt;
  Fingerprint current;
  for (const auto& queue : deps_.queues.QueuesOf(topic)) current.Add(queue->range());
  return current == state.fingerprint ? std::optional(state) : std::nullopt;
}

TopicExpiry::TopicState TopicExpiry::ScanTopic(const std::string& topic, std::chrono::hours time,
                                               Scan& scan) {
  if (HidesByOwnClock()) {
    LogOffset floor{};
    for (const auto& queue : deps_.queues.QueuesOf(topic)) {
      const QueueOffset first = FirstUnexpired(*queue, CutoffFor(time));
      const auto units = first > queue->range().min ? queue->Read(first - 1, 1) : std::vector<QueueUnit>();
      if (units.empty()) continue;
      // Reading the record has verified the unit's position, but not its size.
      deps_.queues.AdvanceMin(queue, units[0].log_offset + 1);
      floor = std::max(floor, units[0].log_offset + 1);
    }
    if (floor.value > 0) {
      deps_.catalogs.Hide(topic, floor);
      expiry_count_.fetch_add(1);
    }
  } else if (deps_.role() == LogRole::kLeader) {
    // After a truncation, an unconfirmed offset could refer to newer messages.
    const LogOffset end = std::min(scan.log_end, deps_.commit_log.confirmed());
    if (const auto floor = FloorOf(topic, CutoffFor(time), end))
      scan.proposals.push_back({topic, time, *floor});
  }
  TopicState state{.valid_until = deps_.clock.Monotonic() + kExpiryCacheTimeout};
  for (const auto& queue : deps_.queues.QueuesOf(topic)) {
    const OffsetRange range = queue->range();
    state.fingerprint.Add(range);
    if (range.min >= range.max) continue;
    const auto units = queue->Read(range.min, 1);
    const auto stored = deps_.store_time_at(queue->key(), range.min);
    const bool confirmed = !units.empty() && UnitChecker(*queue).IsConfirmed(range.min);
    // After a read error or at a corrupt unit, keep the entire log and try again in the next scan.
    state.oldest_offset = std::min(state.oldest_offset, confirmed ? units[0].log_offset : LogOffset{0});
    if (!stored || !confirmed) state.valid_until = {};
    if (stored && (!state.oldest_time || *stored < *state.oldest_time)) state.oldest_time = stored;
  }
  return state;
}

// Hiding cannot be undone, so only a message that was read and found expired moves the start of the queue.
// Store times ascend only between two setbacks of the clock, so each such run is searched separately. The
// search doubles its stride from the start, because few messages expire between two scans.
QueueOffset TopicExpiry::FirstUnexpired(const ConsumeQueue& queue, WallTime cutoff) const {
  const QueueKey key = queue.key();
  const OffsetRange range = queue.range();
  const auto setbacks = deps_.queues.clock_setbacks().offsets();
  QueueOffset first = range.min;
  int64_t low = range.min.value;
  for (size_t run = 0; run <= setbacks->size(); ++run) {
    const Result<QueueOffset> end =
        run < setbacks->size() ? queue.FirstOffsetFrom({{low}, range.max}, (*setbacks)[run]) : range.max;
    if (!end.ok()) break;
    int64_t high = end->value;
    WallTime latest = WallTime::min();
    for (int64_t stride = 0; low < high; stride = std::min(stride * 2 + 1, high - low)) {
      const int64_t probe = low + std::min(stride, (high - low) / 2);
      const auto time = deps_.store_time_at(key, {probe});
      // Setbacks are unknown where Apache's broker has dispatched the log, or if the checkpoint was lost.
      if (time && (*time >= cutoff || *time < latest)) {
        high = probe;
        continue;
      }
      if (time) first = QueueOffset{probe + 1};
      latest = time.value_or(latest);
      low = probe + 1;
    }
    if (high < end->value) break;
  }
  return first > range.min && UnitChecker(queue).IsConfirmed(first - 1) ? first : range.min;
}

std::optional<LogOffset> TopicExpiry::FloorOf(const std::string& topic, WallTime cutoff,
                                              LogOffset end) const {
  bool any_expired = false;
  for (const auto& queue : deps_.queues.QueuesOf(topic)) {
    const OffsetRange range = queue->range();
    const QueueOffset first = FirstUnexpired(*queue, cutoff);
    any_expired |= first > range.min;
    if (first >= range.max) continue;
    const auto units = queue->Read(first, 1);
    // A corrupt unit could raise the floor above unexpired messages, on every replica.
    if (units.empty() || !UnitChecker(*queue).IsConfirmed(first)) return std::nullopt;
    end = std::min(end, units[0].log_offset);
  }
  return any_expired ? std::optional(end) : std::nullopt;
}

std::optional<LogOffset> TopicExpiry::FloorAt(const std::string& topic, WallTime cutoff) const {
  return FloorOf(topic, cutoff, std::min(deps_.commit_log.dispatched(), deps_.commit_log.confirmed()));
}

bool TopicExpiry::HasScanned(LogOffset end) const {
  const auto times = times_.Get();
  const auto scan = last_scan_.Get();
  return times->empty() || (scan->times == times && end <= scan->log_end);
}

std::optional<std::string> TopicExpiry::HolderBelow(LogOffset end) const {
  const auto scan = last_scan_.Get();
  if (scan->topics.empty()) return std::nullopt;
  const bool archived = end <= deps_.catalogs.newest()->end;
  std::optional<std::string> holder;
  LogOffset holder_oldest = end;
  auto state = scan->topics.begin();
  for (const auto& [topic, time] : *scan->times) {
    const LogOffset oldest = state++->oldest_offset;
    if (oldest >= holder_oldest || (archived && end <= ArchiveServesBelow(topic))) continue;
    holder = topic;
    holder_oldest = oldest;
  }
  return holder;
}

LogOffset TopicExpiry::ArchiveServesBelow(const std::string& topic) const {
  if (!deps_.catalogs.exists() || !IsArchivedTopic(topic)) return {};
  return deps_.catalogs.InLightQueues(topic) ? light_queues_.begin() : LogOffset{INT64_MAX};
}

TopicRetentionReport TopicExpiry::Report() const {
  const auto scan = last_scan_.Get();
  TopicRetentionReport report{.log = deps_.log_usage()};
  if (scan->topics.empty()) return report;
  const auto segments = deps_.commit_log.segments();
  const LogOffset log_min = deps_.commit_log.min();
  // Unlike lite topics, other light queues have no expiry of their own.
  const std::string holder = light_queues_.holder();
  const bool held_until_reserve_time = !holder.empty() && !IsLiteQueue(holder);
  auto state = scan->topics.begin();
  for (const auto& [topic, time] : *scan->times) {
    const auto first =
        CommitLog::Find(*segments, std::max({log_min, state->oldest_offset, ArchiveServesBelow(topic)}));
    const int64_t held = first == nullptr ? 0 : report.log.expired_end - first->begin().value;
    const bool tiered = deps_.catalogs.exists() && IsArchivedTopic(topic) &&
                        !(held_until_reserve_time && deps_.catalogs.InLightQueues(topic));
    report.topics.push_back({topic, time, state->oldest_time, std::max<int64_t>(0, held), tiered});
    ++state;
  }
  return report;
}

}  // namespace orbitmq::store
