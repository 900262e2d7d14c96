// SPDX-License-Identifier: Apache-2.0
#include "store/queue/queue_offsets.h"

#include <algorithm>

#include "common/message/lite_topic.h"

namespace orbitmq::store {

QueueOffsets::LiteEntry* QueueOffsets::LiteEntryOf(std::string_view topic) {
  const auto lite = ParseLiteQueue(topic);
  if (!lite) return nullptr;
  const auto [entry, added] = lite_queues_[std::string(lite->parent)].try_emplace(std::string(lite->name));
  if (added) ++topic_count_;
  return &entry->second;
}

void QueueOffsets::SetLogEnd(std::string_view topic, LogOffset end) {
  if (LiteEntry* lite = LiteEntryOf(topic)) lite->log_end = end;
}

bool QueueOffsets::Has(const std::string& topic) const {
  const auto lite = ParseLiteQueue(topic);
  if (!lite) return topics_.contains(topic);
  const auto parent = lite_queues_.find(lite->parent);
  return parent != lite_queues_.end() && parent->second.contains(lite->name);
}

void QueueOffsets::RemoveTopic(const std::string& topic) {
  topic_count_ -= topics_.erase(topic);
  if (const auto parent = lite_queues_.extract(topic)) topic_count_ -= parent.mapped().size();
  Forget(topic, {INT64_MAX});
}

void QueueOffsets::Forget(std::string_view name, LogOffset below) {
  const auto lite = ParseLiteQueue(name);
  const auto parent = lite ? lite_queues_.find(lite->parent) : lite_queues_.end();
  if (parent == lite_queues_.end()) return;
  const auto entry = parent->second.find(lite->name);
  if (entry == parent->second.end() || entry->second.log_end > below) return;
  parent->second.erase(entry);
  --topic_count_;
}

int64_t& QueueOffsets::Next(const QueueKey& queue) {
  if (LiteEntry* lite = queue.queue_id == 0 ? LiteEntryOf(queue.topic) : nullptr) return lite->next;
  std::vector<Entry>& queues = topics_[queue.topic];
  if (queues.empty()) ++topic_count_;
  // Queue n is nearly always at index n.
  const auto at = static_cast<size_t>(std::max(0, queue.queue_id));
  if (at < queues.size() && queues[at].id == queue.queue_id) return queues[at].next;
  auto it = std::lower_bound(queues.begin(), queues.end(), queue.queue_id,
                             [](const Entry& entry, QueueId id) { return entry.id < id; });
  if (it == queues.end() || it->id != queue.queue_id) it = queues.insert(it, Entry{queue.queue_id, 0});
  return it->next;
}

QueueOffset QueueOffsets::Allocate(const QueueKey& queue, int64_t count) {
  int64_t& next = Next(queue);
  const QueueOffset first{next};
  next += count;
  return first;
}

}  // namespace orbitmq::store
