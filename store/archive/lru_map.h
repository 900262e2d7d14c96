// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <utility>

namespace orbitmq::store {

// An ordered cache that evicts the least recently used entries above a size. It always keeps the newest one.
// Threads: not thread-safe.
template <class Key, class Value>
class LruMap final {
 public:
  struct Entry {
    Value value;
    int64_t bytes;
    typename std::list<Key>::iterator use;
  };
  explicit LruMap(int64_t bytes_max) : bytes_max_(bytes_max) {}

  void Put(const Key& key, Value value, int64_t bytes) {
    Erase(key);
    bytes += kEntryBytes;
    while (!uses_.empty() && bytes_ + bytes > bytes_max_) Erase(uses_.front());
    entries_.emplace(key, Entry{std::move(value), bytes, uses_.insert(uses_.end(), key)});
    bytes_ += bytes;
  }
  const Value& Use(const Entry& entry) {
    uses_.splice(uses_.end(), uses_, entry.use);
    return entry.value;
  }
  const std::map<Key, Entry>& entries() const { return entries_; }
  int64_t bytes() const { return bytes_; }

 private:
  static constexpr int64_t kEntryBytes = 512;

  void Erase(const Key& key) {
    const auto node = entries_.extract(key);
    if (node.empty()) return;
    bytes_ -= node.mapped().bytes;
    uses_.erase(node.mapped().use);
  }

  const int64_t bytes_max_;
  int64_t bytes_ = 0;
  std::map<Key, Entry> entries_;
  std::list<Key> uses_;  // The least recent comes first.
};

}  // namespace orbitmq::store
