// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <unordered_set>

#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"

namespace orbitmq::broker {

// Decides, in periodic sweeps, which statistics belong to deleted topics and groups. Handling the request to
// delete them is not enough: a slave never sees it, and a late message can bring a counter back.
//
// Threads: one at a time.
class DeletedNames final {
 public:
  // Copies the current names, and runs `remove`, which calls Contains for each key that it could remove.
  void Sweep(const TopicTable& topics, const GroupTable& groups, const std::function<void()>& remove);

  // `key` is "topic" or "topic@group". Returns true if one of the names is missing, and the previous sweep
  // found the same. The delay lets monitoring see the final values. Takes no lock, so the caller may hold
  // one.
  bool Contains(std::string_view key);

 private:
  using Names = std::unordered_set<std::string, NameHash, std::equal_to<>>;

  Names topics_;  // These three are empty between sweeps.
  Names groups_;
  Names missing_;
  Names missing_before_;
};

}  // namespace orbitmq::broker
