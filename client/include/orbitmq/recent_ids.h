// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <deque>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_set>

#include "orbitmq/requirements.h"

namespace orbitmq {

// Remembers the ids of the messages that were handled last, so that you can pass over most repetitions:
//
//   if (!recent.Contains(id) && Handle(message)) recent.Add(id);
//
// Add an id only after its message was handled; otherwise you would pass over the retry of a failed one. Use
// a key that the sender chose: a message that the application sent twice has two message ids.
//
// This saves work, but it is NOT "exactly once". A message is still handled again
//   - after a restart, because the ids are in memory only;
//   - by another process, as after a rebalance;
//   - when `count_max` other ids were added since;
//   - when two threads get two copies at the same time.
// Where a second time does harm, store the id in the same database transaction as the effect, as
// example/exactly_once.cc does.
//
// Threads: any.
class RecentIds final {
 public:
  // Keeps copies of the last `count_max` different ids.
  explicit RecentIds(size_t count_max) : count_max_(count_max) {}

  bool Contains(std::string_view id) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return ids_.contains(id);
  }

  // The empty id is never kept, so that messages without a key do not count as copies of each other.
  void Add(std::string_view id) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (id.empty() || ids_.contains(id)) return;
    ids_.insert(oldest_first_.emplace_back(id));
    if (oldest_first_.size() <= count_max_) return;
    ids_.erase(oldest_first_.front());
    oldest_first_.pop_front();
  }

 private:
  const size_t count_max_;
  mutable std::mutex mutex_;
  std::deque<std::string> oldest_first_;
  std::unordered_set<std::string_view> ids_;  // Point into oldest_first_, whose elements never move.
};

}  // namespace orbitmq
