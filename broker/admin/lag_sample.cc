// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/lag_sample.h"

#include <algorithm>
#include <utility>

namespace orbitmq::broker {

void LagSample::Add(std::string_view group, Queue queue) {
  if (queue.lag <= 0) return;
  if (groups_.empty() || groups_.back().name != group) {
    Finish();
    groups_.push_back({.name = std::string(group)});
  }
  total_ += queue.lag;
  groups_.back().lag += queue.lag;
  std::vector<Queue>& queues = groups_.back().queues;
  if (queues.size() < kQueuesPerGroupMax) return queues.push_back(std::move(queue));
  Queue& smallest = *std::ranges::min_element(queues, {}, &Queue::lag);
  if (smallest.lag < queue.lag) smallest = std::move(queue);
}

void LagSample::Finish() {
  if (groups_.size() <= kGroupsMax) return;
  std::swap(*std::ranges::min_element(groups_, {}, &Group::lag), groups_.back());
  groups_.pop_back();
  truncated_ = true;
}

std::optional<LagSample::Group> LagSample::Find(std::string_view group) const {
  const auto found = std::ranges::find(groups_, group, &Group::name);
  if (found != groups_.end()) return *found;
  if (truncated_) return std::nullopt;
  return Group{.name = std::string(group)};
}

}  // namespace orbitmq::broker
