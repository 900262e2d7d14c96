// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

namespace orbitmq::broker {

// The hash of a message group. Two groups with the same hash lose only their concurrency.
enum class MessageGroup : uint64_t {
  kNone = 0,
  kUnknown = 1,  // The journal does not record it, so the message must be read first.
};

MessageGroup MessageGroupOf(std::string_view record);
// Whether unordered pops of this topic deliver each message group in order. Retries have no order to keep.
bool OrdersMessageGroups(std::string_view topic);

// The in-flight messages of one queue by message group. A message *waits* if no consumer holds it and it is
// not being copied. Only the oldest message of a group may be delivered (decision 0200).
//
// Threads: the pop service's executor.
class MessageGroupIndex final {
 public:
  void Add(MessageGroup group, int64_t offset, bool waits);
  // The message must have been added.
  void Remove(MessageGroup group, int64_t offset);

  // The group's oldest message.
  std::optional<int64_t> First(MessageGroup group) const;
  // The messages that wait and are the oldest of their group.
  const std::set<int64_t>& ready() const { return ready_; }
  size_t waiting_count() const { return waiting_count_; }

 private:
  void MarkFirstIfWaiting(MessageGroup group);

  std::map<std::pair<MessageGroup, int64_t>, bool> waits_;
  std::set<int64_t> ready_;
  size_t waiting_count_ = 0;
};

}  // namespace orbitmq::broker
