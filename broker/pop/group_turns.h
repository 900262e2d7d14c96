// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "broker/pop/limits.h"

namespace orbitmq::broker {

// Work that needs the disk, by consumer group. A group has one turn at a time, so that its pops do not read
// the same messages, and at most limits::kPopReadingGroupsMax groups have one, which bounds their memory.
//
// Threads: the pop service's executor.
template <class Item>
class GroupTurns final {
 public:
  void Add(const std::string& group, const Item& item) { waiting_[group].insert(item); }
  // Does nothing if the item is not waiting.
  void Remove(const std::string& group, const Item& item) {
    const auto found = waiting_.find(group);
    if (found == waiting_.end()) return;
    found->second.erase(item);
    if (found->second.empty()) waiting_.erase(found);
  }
  // Removes and returns the group's smallest item, if it has any.
  std::optional<Item> Take(const std::string& group) {
    const auto found = waiting_.find(group);
    if (found == waiting_.end()) return std::nullopt;
    const Item item = *found->second.begin();
    Remove(group, item);
    return item;
  }

  bool CanBegin() const { return NextGroup() != nullptr; }
  // Returns a group that has items, in round-robin order. Requires CanBegin().
  std::string Begin() {
    last_ = *NextGroup();
    active_.insert(last_);
    return last_;
  }
  void End(const std::string& group) { active_.erase(group); }

 private:
  const std::string* NextGroup() const {
    if (active_.size() >= limits::kPopReadingGroupsMax) return nullptr;
    auto next = waiting_.upper_bound(last_);
    for (auto left = waiting_.size(); left > 0; --left, ++next) {
      if (next == waiting_.end()) next = waiting_.begin();
      if (!active_.contains(next->first)) return &next->first;
    }
    return nullptr;
  }

  std::map<std::string, std::set<Item>> waiting_;
  std::set<std::string> active_;
  std::string last_;
};

}  // namespace orbitmq::broker
