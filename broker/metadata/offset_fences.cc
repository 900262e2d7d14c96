// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/offset_fences.h"

#include <algorithm>
#include <array>
#include <bit>
#include <map>
#include <utility>

#include "broker/metadata/offset_copies.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kReportEntriesMax = 1'000'000;

uint64_t ReportKeyOf(const OffsetKey& key, uint64_t connection) {
  return NameHash()(StrCat(connection, " ", key.queue_id, " ", key.topic, " ", key.group));
}

// The kinds of entries in OffsetFences::facts_. A value is 0 at first, and only grows.
enum class Fact : uint8_t {
  kFence,                    // Of a queue, or a later one for a group that has read it in an earlier run.
  kGivenToGroup,             // The highest offset in a queue.
  kGivenToConnection,        // Likewise.
  kLowestGivenToGroup,       // As the distance from INT64_MAX.
  kLowestGivenToConnection,  // Likewise.
  kConnection,  // How often a group's fence was reported to it, up to kPassed; or kPassedAsMember.
  kMemberPassed,
  kTopicWentBack,  // When a consumer showed an offset that this master has not given out; monotonic seconds.
};
constexpr int64_t kPassed = OffsetFences::kReportsMax;
constexpr int64_t kPassedAsMember = kPassed + 1;

// `who` is a connection or a member's identity.
uint64_t KeyOf(Fact fact, const OffsetKey& key, uint64_t who = 0) {
  const std::array<uint64_t, 5> parts{std::to_underlying(fact), NameHash()(key.group), NameHash()(key.topic),
                                      static_cast<uint64_t>(key.queue_id), who};
  const auto bytes = std::bit_cast<std::array<char, sizeof(parts)>>(parts);
  return NameHash()({bytes.data(), bytes.size()});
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

void OffsetFences::BeginServing(store::MessageStore& store, Log log,
                                const std::function<Earlier(QueueEnds)>& carry) {
  const bool was_set = awaits_serving_.exchange(false);
  DropProvisionalFences();
  if ((was_set || log == Log::kUnverified) && !BugInjected(Bug::kOffsetOutlivesStore)) {
    QueueEnds present;
    for (const QueueKey& queue : store.Queues()) {
      if (IsLiteQueue(queue.topic)) continue;
      present[queue.topic][queue.queue_id] = store.Range(queue).value_or(store::OffsetRange{}).max.value;
    }
    const Earlier earlier = carry ? carry(present) : Earlier{present};
    std::unordered_map<uint64_t, int64_t> ends;
    for (const auto& [topic, queues] : earlier.ends) {
      for (const auto& [id, end] : queues)
        ends[KeyOf(Fact::kFence, {{}, topic, id})] = std::min(end, present[topic][id]);
    }
    for (const auto& [name, queues] : earlier.readers) {
      const auto [topic, group] = SplitKey(name);
      for (const auto& [id, end] : queues)
        ends[KeyOf(Fact::kFence, {group, topic, id})] = std::min(end, present[std::string(topic)][id]);
    }
    const MutexLock lock(mutex_);
    facts_ = std::move(ends);
    facts_max_ = facts_.size() + kReportEntriesMax;
    provisional_.store(true);
  }
  if (!was_set) return;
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

void OffsetFences::DropProvisionalFences() {
  const MutexLock lock(mutex_);
  provisional_.store(false);
  facts_ = decltype(facts_)();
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

int64_t OffsetFences::LimitCommit(const OffsetKey& key, int64_t offset, const Consumer& consumer,
                                  store::QueueReader& queues) {
  offset = CheckProvisionalFence(key, offset, Use::kCommit, consumer, queues).value_or(offset);
  if (!used_.load()) return offset;
  const QueuePosition position = table_.Find(key).value_or(QueuePosition{});
  const std::optional<int64_t> fence = FenceOf(key, position);
  if (!fence) return offset;
  const MutexLock lock(mutex_);
  const auto reports = reports_.find(ReportKeyOf(key, consumer.connection));
  return reports != reports_.end() && reports->second == kReportsMax ? offset : std::min(offset, *fence);
}

std::optional<int64_t> OffsetFences::CheckPull(const OffsetKey& key, const Pull& pull,
                                               const Consumer& consumer, store::QueueReader& queues) {
  if (const auto fence = CheckSavedFence(key, pull, consumer.connection, queues)) return fence;
  return CheckProvisionalFence(key, pull.offset, pull.waits ? Use::kWaitingPull : Use::kPull, consumer,
                               queues);
}

std::optional<int64_t> OffsetFences::CheckSavedFence(const OffsetKey& key, const Pull& pull,
                                                     uint64_t connection, store::QueueReader& queues) {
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
    int& reports = reports_[ReportKeyOf(key, connection)];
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

std::optional<int64_t> OffsetFences::CheckProvisionalFence(const OffsetKey& key, int64_t offset, Use use,
                                                           const Consumer& consumer,
                                                           store::QueueReader& queues) {
  if (!provisional_.load()) return std::nullopt;
  const uint64_t connection = KeyOf(Fact::kConnection, key, consumer.connection);
  if (const MutexLock lock(mutex_); Recall(connection) == kPassedAsMember) return std::nullopt;
  if (!CanBeFenced(key.group, key.topic)) return std::nullopt;
  if (!consumer.follows_broker) return CheckChosenOffset(key, offset, use, consumer, queues);
  const std::optional<Member> member = consumer.find_member();
  const auto [min, max] = queues.Range({std::string(key.topic), key.queue_id}).value_or(store::OffsetRange{});
  const QueuePosition position = table_.Find(key).value_or(QueuePosition{});
  const int64_t committed = member && member->broadcasts ? 0 : position.committed.get().value_or(0);
  const uint64_t went_back = KeyOf(Fact::kTopicWentBack, {{}, key.topic, 0});

  int64_t fence = 0;
  bool passes = false;
  {
    const MutexLock lock(mutex_);
    if (!provisional_.load()) return std::nullopt;
    fence = std::max({ProvisionalFenceOf(key), min.value, committed});
    passes = offset <= fence || WasGiven(key, consumer.connection, offset) || Recall(connection) >= kPassed ||
             (member && Recall(KeyOf(Fact::kMemberPassed, key, member->identity)) != 0);
    if (!passes && offset <= Recall(KeyOf(Fact::kGivenToGroup, key)) &&
        offset >= INT64_MAX - Recall(KeyOf(Fact::kLowestGivenToGroup, key))) {
      // It may have reconnected, or be another member that returns late. Its heartbeat will tell.
      if (!member) return std::nullopt;
      passes = Recall(went_back) == 0;
    }
    if (passes && use == Use::kCommit) return std::nullopt;
    if (passes) {
      Remember(KeyOf(Fact::kLowestGivenToGroup, key), INT64_MAX - std::max<int64_t>(offset, 0));
      Remember(connection, member ? kPassedAsMember : kPassed);
      if (member) Remember(KeyOf(Fact::kMemberPassed, key, member->identity), 1);
    } else {
      // The SDK checks for a reset with pulls that do not wait, and ignores other responses to them.
      if (use == Use::kWaitingPull) Remember(connection, Recall(connection) + 1);
      fence = std::min(fence, max.value);
      if (Recall(went_back) != 0) return fence;
      Remember(went_back, MonotonicSeconds(env_.clock().Monotonic()) + 1);
    }
  }
  if (passes) {
    RecordGiven(key, std::min(offset, max.value));
    return std::nullopt;
  }
  if (observer_.on_went_back) observer_.on_went_back(key.topic);
  env_.log().Warn(
      "a consumer has an offset that this store never gave out; the store may have been emptied "
      "or restored, so the topic's consumers go back to its new messages",
      {{"group", key.group}, {"topic", key.topic}, {"offset", offset}, {"fence", fence}});
  return fence;
}

// Such an offset may be a seek, so it needs evidence: it is beyond the end of the queue, or another consumer
// has just shown that the topic went back. Tools that browse a queue neither wait nor join the group.
std::optional<int64_t> OffsetFences::CheckChosenOffset(const OffsetKey& key, int64_t offset, Use use,
                                                       const Consumer& consumer, store::QueueReader& queues) {
  // An application that chooses where to pull may also choose what to commit.
  if (use == Use::kCommit) return std::nullopt;
  const uint64_t connection = KeyOf(Fact::kConnection, key, consumer.connection);
  if (const MutexLock lock(mutex_); Recall(connection) >= kPassed) return std::nullopt;
  const bool consumes = use == Use::kWaitingPull || consumer.find_member();
  const auto [min, max] = queues.Range({std::string(key.topic), key.queue_id}).value_or(store::OffsetRange{});
  const int64_t committed = table_.Find(key).value_or(QueuePosition{}).committed.get().value_or(0);
  const uint32_t now_s = MonotonicSeconds(env_.clock().Monotonic());

  const MutexLock lock(mutex_);
  const int64_t went_back_s = Recall(KeyOf(Fact::kTopicWentBack, {{}, key.topic, 0}));
  const bool evident =
      offset > max.value || (went_back_s != 0 && std::chrono::seconds(now_s - went_back_s) < kReturnPeriod);
  const int64_t fence = std::min(std::max({ProvisionalFenceOf(key), min.value, committed}), max.value);
  const bool stops = provisional_.load() && consumes && evident && offset > fence &&
                     Recall(KeyOf(Fact::kGivenToGroup, key)) == 0 &&
                     !WasGiven(key, consumer.connection, offset);
  Remember(connection, stops ? Recall(connection) + 1 : kPassed);
  if (!stops) Remember(KeyOf(Fact::kLowestGivenToGroup, key), INT64_MAX - std::max<int64_t>(offset, 0));
  return stops ? std::optional(fence) : std::nullopt;
}

int64_t OffsetFences::ProvisionalFenceOf(const OffsetKey& key) const {
  return std::max(Recall(KeyOf(Fact::kFence, {{}, key.topic, key.queue_id})),
                  Recall(KeyOf(Fact::kFence, key)));
}

bool OffsetFences::WasGiven(const OffsetKey& key, uint64_t connection, int64_t offset) const {
  const OffsetKey queue{{}, key.topic, key.queue_id};
  return offset <= Recall(KeyOf(Fact::kGivenToConnection, queue, connection)) &&
         offset >= INT64_MAX - Recall(KeyOf(Fact::kLowestGivenToConnection, queue, connection));
}

void OffsetFences::RecordGiven(const OffsetKey& key, int64_t offset) {
  if (offset <= 0 || !provisional_.load() || !CanBeFenced(key.group, key.topic)) return;
  const uint64_t fact = KeyOf(Fact::kGivenToGroup, key);
  {
    const MutexLock lock(mutex_);
    const bool known = Recall(fact) != 0;
    Remember(fact, offset);
    if (known) return;
    Remember(KeyOf(Fact::kLowestGivenToGroup, key), INT64_MAX - offset);
  }
  if (observer_.on_new_reader) observer_.on_new_reader(key);
}

void OffsetFences::RecordGiven(const QueueKey& queue, uint64_t connection, Given given, int64_t offset) {
  if (!provisional_.load()) return;
  const OffsetKey key{{}, queue.topic, queue.queue_id};
  const MutexLock lock(mutex_);
  if (given != Given::kQueueStart) {
    if (offset <= Recall(KeyOf(Fact::kFence, key))) return;
    Remember(KeyOf(Fact::kGivenToConnection, key, connection), offset);
  }
  const int64_t lowest = given == Given::kQueueEnd ? offset : 0;
  Remember(KeyOf(Fact::kLowestGivenToConnection, key, connection), INT64_MAX - lowest);
}

int64_t OffsetFences::Recall(uint64_t fact) const {
  const auto found = facts_.find(fact);
  return found == facts_.end() ? 0 : found->second;
}

void OffsetFences::Remember(uint64_t fact, int64_t at_least) {
  if (!provisional_.load()) return;
  int64_t& value = facts_[fact];
  value = std::max(value, at_least);
  if (facts_.size() <= facts_max_) return;
  // With an incomplete record, the fences would stop consumers that are right.
  provisional_.store(false);
  facts_ = decltype(facts_)();
}

}  // namespace orbitmq::broker
