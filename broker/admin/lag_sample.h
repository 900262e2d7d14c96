// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace orbitmq::broker {

// The lag of the consumer groups at one moment, in bounded memory however many groups and queues there are.
// Threads: one at a time.
class LagSample final {
 public:
  // Beyond these, the smallest lags count only towards the totals.
  static constexpr size_t kGroupsMax = 64;
  static constexpr size_t kQueuesPerGroupMax = 8;

  struct Queue {
    std::shared_ptr<const std::string> topic;
    int32_t id = 0;
    int64_t lag = 0;
  };
  struct Group {
    std::string name;
    int64_t lag = 0;
    std::vector<Queue> queues{};
  };

  // All queues of a group must be added consecutively, and Finish must follow the last one.
  void Add(std::string_view group, Queue queue);
  void Finish();

  int64_t total() const { return total_; }
  // Returns nullopt if the group may be among those that were dropped.
  std::optional<Group> Find(std::string_view group) const;

 private:
  std::vector<Group> groups_;
  int64_t total_ = 0;
  bool truncated_ = false;
};

}  // namespace orbitmq::broker
