// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/base/ids.h"

namespace orbitmq::store {

// Allocates queue offsets to new records. A topic's queues share one map entry, so that each of 80,000 idle
// queues costs 16 bytes plus its share of that entry.
// Threads: the log executor (initialized before it runs).
class QueueOffsets final {
 public:
  void Set(const QueueKey& queue, QueueOffset next) { Next(queue) = next.value; }
  // Allocates `count` offsets and returns the first.
  QueueOffset Allocate(const QueueKey& queue, int64_t count);
  // Undoes the allocation of the last `count` offsets, whose records could not be written.
  void RollBack(const QueueKey& queue, int64_t count) { Next(queue) -= count; }
  // Records that the log has a record of the queue that ends at `end`. Only lite queues need this, for
  // Forget.
  void SetLogEnd(std::string_view topic, LogOffset end);
  // Includes the topic's lite queues.
  void RemoveTopic(const std::string& topic);
  // The writer's half of QueueTable::Forget.
  void Forget(std::string_view name, LogOffset below);
  void Clear() {
    topics_.clear();
    lite_queues_.clear();
    topic_count_ = 0;
  }
  bool Has(const std::string& topic) const;
  size_t topic_count() const { return topic_count_.load(std::memory_order_relaxed); }  // Threads: any.

 private:
  struct Entry {
    QueueId id;
    int64_t next;
  };
  struct LiteEntry {
    int64_t next = 0;
    LogOffset log_end{0};
  };
  LiteEntry* LiteEntryOf(std::string_view topic);  // Adds a missing one. Null unless it is a lite queue.
  // Adds an entry with offset 0 for a new queue.
  int64_t& Next(const QueueKey& queue);

  std::unordered_map<std::string, std::vector<Entry>> topics_;  // Each vector is sorted by id.
  // By parent and lite topic, whose name is often short enough to need no allocation.
  std::map<std::string, std::map<std::string, LiteEntry, std::less<>>, std::less<>> lite_queues_;
  std::atomic<size_t> topic_count_{0};
};

}  // namespace orbitmq::store
