// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/metadata/topic_table.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/limits/shared_limit.h"

namespace orbitmq::broker {

// Identifies the offset of a group in a queue.
struct OffsetKey {
  std::string_view group;
  std::string_view topic;
  QueueId queue_id = 0;
};

// An optional queue offset in 8 bytes instead of 16. A broker may hold millions of them.
class OptionalOffset final {
 public:
  OptionalOffset() = default;
  OptionalOffset(int64_t offset) : value_(offset) {}  // NOLINT: implicit, like std::optional
  explicit operator bool() const { return value_ != kNone; }
  int64_t operator*() const { return value_; }
  std::optional<int64_t> get() const { return *this ? std::optional(value_) : std::nullopt; }
  friend bool operator==(OptionalOffset, OptionalOffset) = default;

 private:
  static constexpr int64_t kNone = INT64_MIN;
  int64_t value_ = kNone;
};

// One group's position in one queue.
struct QueuePosition {
  static constexpr int32_t kNotPopped = -1;

  QueueId id = 0;
  // The number of popped but unacknowledged messages. It is smaller than next_pull - committed, because pop
  // consumers acknowledge out of order.
  int32_t pop_in_flight = kNotPopped;
  OptionalOffset committed{};
  OptionalOffset next_pull{};
  OptionalOffset first_pull{};
  OptionalOffset pending_reset{};
  OptionalOffset fence{};           // See OffsetFences.
  uint32_t fence_end_s = 0;         // On the monotonic clock; 0 until it is passed. Not persisted.
  bool topic_deleted = false;       // The pending reset comes from the deletion of the topic.
  uint8_t reset_reports = 0;        // How many pulls have received the pending reset. Not persisted.
  bool committed_on_slave = false;  // Possibly not yet known to the master.
};

// One group's positions in one topic.
struct TopicPositions {
  std::vector<QueuePosition> queues;  // Sorted by id; never empty.
  std::optional<MonoTime> last_pop{};
};

// The storage of ConsumerOffsets: positions by group, topic and queue, within Limit::kConsumerOffsets.
//
// Threads: any. Every pull can carry a commit, so the table is sharded by group and guarded by leaf locks, a
// documented exception to executor ownership. Callbacks run under such a lock unless noted otherwise.
class OffsetTable final {
 public:
  using GroupPositions = std::map<std::string, TopicPositions, std::less<>>;  // By topic.

  explicit OffsetTable(SharedLimit& limit) : limit_(limit) {}

  std::optional<QueuePosition> Find(const OffsetKey& key) const;
  std::optional<TopicPositions> Find(std::string_view group, std::string_view topic) const;
  GroupPositions Find(std::string_view group) const;

  // Calls `update` with the position, which is created if the limit admits `creator`. Errors: the limit's.
  template <class Fn>
  Status Update(const OffsetKey& key, Holder creator, Fn update) {
    Shard& shard = ShardOf(key.group);
    const MutexLock lock(shard.mutex);
    QueuePosition* position = FindIn(shard, key);
    if (position == nullptr) {
      if (Status admitted = Admit(shard, key, creator); !admitted.ok()) return admitted;
      position = &Insert(shard, key);
    }
    update(*position);
    return {};
  }
  // Like Update, but ignores the limit. For offsets that a master or an earlier process has accepted.
  template <class Fn>
  void ForceUpdate(const OffsetKey& key, Fn update) {
    Shard& shard = ShardOf(key.group);
    const MutexLock lock(shard.mutex);
    QueuePosition* position = FindIn(shard, key);
    update(position == nullptr ? Insert(shard, key) : *position);
  }
  // Does nothing if the group has no position in the topic.
  void SetLastPop(std::string_view group, std::string_view topic, MonoTime time);

  // Visits every group and topic. `update` may remove queues.
  using Updater = std::function<void(std::string_view group, std::string_view topic, TopicPositions&)>;
  void UpdateAll(const Updater& update);
  // Like UpdateAll, for the topics in `ranges`, which are sorted. Costs one lookup for a group that has none.
  struct TopicRange {
    std::string first;
    std::string last;  // Inclusive.
  };
  static TopicRange Only(std::string_view topic) { return {std::string(topic), std::string(topic)}; }
  static TopicRange LiteRangeOf(std::string_view parent);
  void UpdateRanges(const std::vector<TopicRange>& ranges, const Updater& update);
  bool HasTopicWithPrefix(std::string_view prefix) const;
  // Visits a copy of every group's positions, without holding a lock. The order is unspecified.
  using Visitor = std::function<void(std::string_view group, std::string_view topic, const TopicPositions&)>;
  // Skipping the lite queues takes no time, however many there are.
  enum class LiteQueues : bool { kVisit, kSkip };
  void ForEach(const Visitor& visit, LiteQueues lite = LiteQueues::kVisit) const;
  void ForEachOf(std::string_view group, const Visitor& visit, LiteQueues lite) const;
  // The groups that have a committed offset in the topic.
  std::vector<std::string> GroupsOf(std::string_view topic) const;
  void RemoveGroup(std::string_view group);

  // In the unit of the limit.
  int64_t size() const { return size_.load(std::memory_order_relaxed); }
  LimitUsage SizeByGroup() const;

 private:
  struct Group {
    GroupPositions topics;
    int64_t size = 0;
  };
  struct Shard {
    mutable Mutex mutex;
    NameMap<Group> groups ORBITMQ_GUARDED_BY(mutex);
  };
  static constexpr size_t kShards = 64;

  Shard& ShardOf(std::string_view group) const { return shards_[NameHash()(group) % kShards]; }
  static TopicPositions* FindIn(Shard& shard, std::string_view group, std::string_view topic)
      ORBITMQ_REQUIRES(shard.mutex);
  static QueuePosition* FindIn(Shard& shard, const OffsetKey& key) ORBITMQ_REQUIRES(shard.mutex);
  Status Admit(Shard& shard, const OffsetKey& key, Holder creator) ORBITMQ_REQUIRES(shard.mutex);
  QueuePosition& Insert(Shard& shard, const OffsetKey& key) ORBITMQ_REQUIRES(shard.mutex);

  SharedLimit& limit_;
  mutable std::array<Shard, kShards> shards_;
  std::atomic<int64_t> size_{0};
};

// A group that has only pulled has no committed offset; Apache does not count it as a consumer of the topic.
bool HasCommitted(const TopicPositions& positions);

}  // namespace orbitmq::broker
