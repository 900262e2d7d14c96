// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/offset_fences.h"

#include <algorithm>
#include <map>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kReportEntriesMax = 1'000'000;

uint64_t ReportKeyOf(const OffsetKey& key, uint64_t connection) {
  return NameHash()(StrCat(connection, " ", key.queue_id, " ", key.topic, " ", key.group));
}

uint32_t MonotonicSeconds(MonoTime time) {
  return static_cast<uint32_t>((time - MonoTime{}) / std::chrono::seconds(1));
}

// The broker itself keeps the positions of system groups and in lite queues, which are popped.
bool CanBeFenced(std::string_view group, std::string_view topic) {
  return !IsSystemGroup(group) && group != names::kUnknownGroups && group != names::kToolsConsumerGroup &&
         !IsLiteQueue(topic);
}

}  // namespace

void OffsetFences::Set(store::MessageStore& store, LogOffset reused_from) {
  const bool has_grown = store.watermarks().appended > reused_from;
  const auto find_end = [&](const QueueKey& queue) {
    const store::OffsetRange range = store.Range(queue).value_or(store::OffsetRange{});
    if (!has_grown) return range.max.value;
    const Result<QueueOffset> reused = store.FirstOffsetFrom(queue, reused_from);
    return reused.ok() && reused_from >= store.watermarks().min ? reused->value : range.min.value;
  };
  // A search reads the disk, so it must not run under the table's lock.
  std::map<QueueKey, int64_t> ends;
  for (const QueueKey& key : store.Queues()) {
    if (!IsLiteQueue(key.topic)) ends.emplace(key, find_end(key));
  }
  used_.store(true);
  table_.UpdateAll([&](std::string_view group, std::string_view topic, TopicPositions& positions) {
    if (!CanBeFenced(group, topic)) return;
    for (QueuePosition& queue : positions.queues) {
      if (!queue.committed) continue;
      const auto end = ends.find({std::string(topic), queue.id});
      queue.fence = std::min(end == ends.end() ? 0 : end->second, queue.fence.get().value_or(INT64_MAX));
      queue.fence_end_s = 0;
    }
  });
  {
    const bool keeps_lower = InReturnPeriod();
    const MutexLock lock(mutex_);
    if (!keeps_lower) queue_ends_.clear();
    for (const auto& [key, end] : ends) {
      int64_t& fence = queue_ends_[key.topic][key.queue_id];  // A queue without one was fenced at 0.
      fence = keeps_lower ? std::min(fence, end) : end;
    }
  }
  StartReturnPeriod();
  awaits_serving_.store(true);
  env_.log().Info("the log may lack messages that consumers have read; fencing their offsets");
}

void OffsetFences::Inherit(const OffsetKey& key, Holder creator) {
  if (!used_.load()) return;
  const QueuePosition position = table_.Find(key).value_or(QueuePosition{});
  if (position.committed) return;
  if (const std::optional<int64_t> fence = FenceOf(key, position))
    (void)table_.Update(key, creator, [&](QueuePosition& queue) { queue.fence = *fence; });
}

void OffsetFences::ForgetConnections() {
  const MutexLock lock(mutex_);
  reports_.clear();
}

void OffsetFences::Restore(const OffsetKey& key, int64_t fence) {
  used_.store(true);
  table_.ForceUpdate(key, [fence](QueuePosition& queue) {
    queue.fence = fence;
    queue.fence_end_s = 0;
  });
}

std::optional<OffsetFences::QueueFences> OffsetFences::queue_fences() const {
  if (!InReturnPeriod()) return std::nullopt;
  const MutexLock lock(mutex_);
  return QueueFences{until_ms_.load(), queue_ends_};
}

void OffsetFences::RestoreQueueFences(const proto::ConsumerOffsetSerializeWrapper& from) {
  if (from.queue_fence_table) {
    const MutexLock lock(mutex_);
    // Drop those of an earlier period. A slave copies the same period repeatedly, even if its clock
    // disagrees.
    const bool same_period = from.queue_fences_until == until_ms_.load();
    if (!same_period && !InReturnPeriod() && until_ms_.exchange(0) != 0) queue_ends_.clear();
    for (const auto& [topic, queues] : *from.queue_fence_table) {
      for (const auto& [id, end] : queues) queue_ends_[topic][id] = end;
    }
  }
  if (from.queue_fences_until) SetPeriodEnd(*from.queue_fences_until);
}

void OffsetFences::RemoveTopic(std::string_view topic) {
  const MutexLock lock(mutex_);
  queue_ends_.erase(std::string(topic));
}

void OffsetFences::BeginServing() {
  if (!awaits_serving_.exchange(false)) return;
  if (InReturnPeriod()) StartReturnPeriod();
  // The offset journal was not running when the fences were set.
  const auto report = [this](std::string_view group, std::string_view topic,
                             const TopicPositions& positions) {
    for (const QueuePosition& queue : positions.queues) {
      if (queue.fence) on_change_({group, topic, queue.id});
    }
  };
  table_.ForEach(report, OffsetTable::LiteQueues::kSkip);
}

void OffsetFences::StartReturnPeriod() {
  SetPeriodEnd(env_.clock().WallMillis() + kReturnPeriod / Millis(1));
}

void OffsetFences::SetPeriodEnd(int64_t until_ms) {
  used_.store(true);
  if (until_ms_.exchange(until_ms) != until_ms) ForgetConnections();
}

bool OffsetFences::InReturnPeriod() const {
  const int64_t until_ms = until_ms_.load();
  const int64_t now_ms = env_.clock().WallMillis();
  // A clock that is far behind must not prolong the period.
  return now_ms < until_ms && until_ms <= now_ms + 2 * kReturnPeriod / Millis(1);
}

std::optional<int64_t> OffsetFences::FenceOf(const OffsetKey& key, const QueuePosition& position) {
  if (!CanBeFenced(key.group, key.topic)) return std::nullopt;
  if (position.committed) {
    if (!position.fence) return std::nullopt;
    // An administrator, or a member that has passed the fence, may have committed beyond it.
    if (position.fence_end_s == 0 || MonotonicSeconds(env_.clock().Monotonic()) < position.fence_end_s)
      return std::max(*position.fence, *position.committed);
    table_.ForceUpdate(key, [](QueuePosition& queue) { queue.fence = {}; });
    on_change_(key);
    return std::nullopt;
  }
  if (position.topic_deleted || !InReturnPeriod()) return std::nullopt;
  const MutexLock lock(mutex_);
  const auto topic = queue_ends_.find(std::string(key.topic));
  // The queue may have been lost entirely.
  return topic != queue_ends_.end() && topic->second.contains(key.queue_id) ? topic->second[key.queue_id] : 0;
}

int64_t OffsetFences::LimitCommit(const OffsetKey& key, int64_t offset, uint64_t connection) {
  if (!used_.load()) return offset;
  const QueuePosition position = table_.Find(key).value_or(QueuePosition{});
  const std::optional<int64_t> fence = FenceOf(key, position);
  if (!fence) return offset;
  const MutexLock lock(mutex_);
  const auto reports = reports_.find(ReportKeyOf(key, connection));
  return reports != reports_.end() && reports->second == kReportsMax ? offset : std::min(offset, *fence);
}

std::optional<int64_t> OffsetFences::CheckPull(const OffsetKey& key, const Pull& pull,
                                               store::QueueReader& queues) {
  if (!used_.load()) return std::nullopt;
  const QueuePosition position = table_.Find(key).value_or(QueuePosition{});
  std::optional<int64_t> fence = FenceOf(key, position);
  if (!fence) return std::nullopt;
  const auto [min, max] = queues.Range({std::string(key.topic), key.queue_id}).value_or(store::OffsetRange{});
  // The master may have messages that this slave lacks.
  if (pull.at_slave && (pull.offset > max.value || position.committed.get().value_or(*fence) < min.value))
    return std::nullopt;
  fence = std::min(std::max(*fence, min.value), max.value);
  const bool beyond = pull.offset > *fence;
  if (beyond && !position.committed && !pull.waits) return std::nullopt;
  {
    const MutexLock lock(mutex_);
    // Fencing the connections again only repeats messages.
    if (reports_.size() >= kReportEntriesMax) reports_.clear();
    int& reports = reports_[ReportKeyOf(key, pull.connection)];
    if (beyond && reports < kReportsMax) {
      ++reports;
      return fence;
    }
    reports = kReportsMax;
  }
  if (position.fence && position.fence_end_s == 0) {
    const uint32_t end_s = MonotonicSeconds(env_.clock().Monotonic() + kReturnPeriod);
    table_.ForceUpdate(key, [end_s](QueuePosition& queue) { queue.fence_end_s = end_s; });
  }
  return std::nullopt;
}

}  // namespace orbitmq::broker
