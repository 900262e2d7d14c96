// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/offset_table.h"

#include <algorithm>

#include "common/message/lite_topic.h"

namespace orbitmq::broker {
namespace {

// Long names count against the limit, so that it also bounds the size of the file.
int64_t SizeOfNames(std::string_view group, std::string_view topic) {
  constexpr size_t kNameBytesPerOffset = 64;
  return static_cast<int64_t>((group.size() + topic.size()) / kNameBytesPerOffset);
}

auto LowerBound(std::vector<QueuePosition>& queues, QueueId id) {
  return std::ranges::lower_bound(queues, id, {}, &QueuePosition::id);
}

}  // namespace

bool HasCommitted(const TopicPositions& positions) {
  return std::ranges::any_of(positions.queues,
                             [](const QueuePosition& queue) { return bool{queue.committed}; });
}

TopicPositions* OffsetTable::FindIn(Shard& shard, std::string_view group, std::string_view topic) {
  const auto topics = shard.groups.find(group);
  if (topics == shard.groups.end()) return nullptr;
  const auto positions = topics->second.topics.find(topic);
  return positions == topics->second.topics.end() ? nullptr : &positions->second;
}

QueuePosition* OffsetTable::FindIn(Shard& shard, const OffsetKey& key) {
  TopicPositions* positions = FindIn(shard, key.group, key.topic);
  if (positions == nullptr) return nullptr;
  const auto queue = LowerBound(positions->queues, key.queue_id);
  return queue == positions->queues.end() || queue->id != key.queue_id ? nullptr : &*queue;
}

std::optional<QueuePosition> OffsetTable::Find(const OffsetKey& key) const {
  Shard& shard = ShardOf(key.group);
  const MutexLock lock(shard.mutex);
  const QueuePosition* position = FindIn(shard, key);
  return position == nullptr ? std::nullopt : std::optional(*position);
}

std::optional<TopicPositions> OffsetTable::Find(std::string_view group, std::string_view topic) const {
  Shard& shard = ShardOf(group);
  const MutexLock lock(shard.mutex);
  const TopicPositions* positions = FindIn(shard, group, topic);
  return positions == nullptr ? std::nullopt : std::optional(*positions);
}

OffsetTable::GroupPositions OffsetTable::Find(std::string_view group) const {
  Shard& shard = ShardOf(group);
  const MutexLock lock(shard.mutex);
  const auto found = shard.groups.find(group);
  return found == shard.groups.end() ? GroupPositions() : found->second.topics;
}

Status OffsetTable::Admit(Shard& shard, const OffsetKey& key, Holder creator) {
  const bool new_topic = FindIn(shard, key.group, key.topic) == nullptr;
  return limit_.AdmitCreation(creator, size(), 1 + (new_topic ? SizeOfNames(key.group, key.topic) : 0));
}

QueuePosition& OffsetTable::Insert(Shard& shard, const OffsetKey& key) {
  Group& group = shard.groups[std::string(key.group)];
  std::vector<QueuePosition>& queues = group.topics[std::string(key.topic)].queues;
  const int64_t added = 1 + (queues.empty() ? SizeOfNames(key.group, key.topic) : 0);
  group.size += added;
  size_.fetch_add(added, std::memory_order_relaxed);
  return *queues.insert(LowerBound(queues, key.queue_id), {.id = key.queue_id});
}

void OffsetTable::SetLastPop(std::string_view group, std::string_view topic, MonoTime time) {
  Shard& shard = ShardOf(group);
  const MutexLock lock(shard.mutex);
  if (TopicPositions* positions = FindIn(shard, group, topic)) positions->last_pop = time;
}

void OffsetTable::UpdateAll(const Updater& update) {
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (auto group = shard.groups.begin(); group != shard.groups.end();) {
      GroupPositions& topics = group->second.topics;
      int64_t size = 0;
      for (auto topic = topics.begin(); topic != topics.end();) {
        update(group->first, topic->first, topic->second);
        const std::vector<QueuePosition>& queues = topic->second.queues;
        if (!queues.empty()) size += std::ssize(queues) + SizeOfNames(group->first, topic->first);
        topic = queues.empty() ? topics.erase(topic) : std::next(topic);
      }
      size_.fetch_add(size - std::exchange(group->second.size, size), std::memory_order_relaxed);
      group = topics.empty() ? shard.groups.erase(group) : std::next(group);
    }
  }
}

void OffsetTable::ForEach(const Visitor& visit, LiteQueues lite) const {
  for (const Shard& shard : shards_) {
    std::vector<std::string> groups;
    {
      const MutexLock lock(shard.mutex);
      for (const auto& [name, group] : shard.groups) groups.push_back(name);
    }
    for (const std::string& group : groups) ForEachOf(group, visit, lite);
  }
}

void OffsetTable::ForEachOf(std::string_view group, const Visitor& visit, LiteQueues lite) const {
  // Commits on I/O threads wait for the lock, so a large group is copied in pieces.
  constexpr size_t kTopicsPerCopy = 64;
  std::string after_lite_queues(kLiteQueuePrefix);
  ++after_lite_queues.back();
  const Shard& shard = ShardOf(group);
  std::vector<std::pair<std::string, TopicPositions>> piece;
  do {
    const auto last = piece.empty() ? std::nullopt : std::optional(std::move(piece.back().first));
    piece.clear();
    {
      const MutexLock lock(shard.mutex);
      const auto found = shard.groups.find(group);
      if (found == shard.groups.end()) break;
      const GroupPositions& topics = found->second.topics;
      auto next = last ? topics.upper_bound(*last) : topics.begin();
      while (next != topics.end() && piece.size() < kTopicsPerCopy) {
        if (lite == LiteQueues::kSkip && next->first.starts_with(kLiteQueuePrefix)) {
          next = topics.lower_bound(after_lite_queues);
        } else {
          piece.emplace_back(*next++);
        }
      }
    }
    for (const auto& [topic, positions] : piece) visit(group, topic, positions);
  } while (piece.size() == kTopicsPerCopy);
}

std::vector<std::string> OffsetTable::GroupsOf(std::string_view topic) const {
  std::vector<std::string> groups;
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (const auto& [name, group] : shard.groups) {
      const auto positions = group.topics.find(topic);
      if (positions != group.topics.end() && HasCommitted(positions->second)) groups.push_back(name);
    }
  }
  return groups;
}

// Names are UTF-8, in which no byte is 0xff.
OffsetTable::TopicRange OffsetTable::LiteRangeOf(std::string_view parent) {
  return {LiteQueueName(parent, ""), LiteQueueName(parent, "\xff")};
}

void OffsetTable::UpdateRanges(const std::vector<TopicRange>& ranges, const Updater& update) {
  if (ranges.empty()) return;
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (auto group = shard.groups.begin(); group != shard.groups.end();) {
      GroupPositions& topics = group->second.topics;
      int64_t removed = 0;
      for (const TopicRange& range : ranges) {
        auto topic = topics.lower_bound(range.first);
        if (topic == topics.end() || topic->first > ranges.back().last) break;
        while (topic != topics.end() && topic->first <= range.last) {
          const std::vector<QueuePosition>& queues = topic->second.queues;
          const int64_t before = std::ssize(queues);
          update(group->first, topic->first, topic->second);
          removed +=
              before - std::ssize(queues) + (queues.empty() ? SizeOfNames(group->first, topic->first) : 0);
          topic = queues.empty() ? topics.erase(topic) : std::next(topic);
        }
      }
      group->second.size -= removed;
      size_.fetch_sub(removed, std::memory_order_relaxed);
      group = topics.empty() ? shard.groups.erase(group) : std::next(group);
    }
  }
}

bool OffsetTable::HasTopicWithPrefix(std::string_view prefix) const {
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (const auto& [name, group] : shard.groups) {
      const auto topic = group.topics.lower_bound(prefix);
      if (topic != group.topics.end() && topic->first.starts_with(prefix)) return true;
    }
  }
  return false;
}

void OffsetTable::RemoveGroup(std::string_view group) {
  Shard& shard = ShardOf(group);
  const MutexLock lock(shard.mutex);
  const auto found = shard.groups.find(group);
  if (found == shard.groups.end()) return;
  size_.fetch_sub(found->second.size, std::memory_order_relaxed);
  shard.groups.erase(found);
}

LimitUsage OffsetTable::SizeByGroup() const {
  LimitUsage usage;
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (const auto& [name, group] : shard.groups) usage.emplace(name, group.size);
  }
  return usage;
}

}  // namespace orbitmq::broker
