// SPDX-License-Identifier: Apache-2.0
#include "broker/stats/deleted_names.h"

#include <utility>

#include "broker/metadata/consumer_offsets.h"
#include "common/message/names.h"

namespace orbitmq::broker {

void DeletedNames::Sweep(const TopicTable& topics, const GroupTable& groups,
                         const std::function<void()>& remove) {
  for (const TopicRef& topic : topics.List()) topics_.insert(topic->config.topic_name);
  for (const GroupRef& group : groups.List()) groups_.insert(group->group_name);
  // The name under which light queues and their groups are counted together.
  topics_.emplace(names::kLmqPrefix);
  groups_.emplace(names::kLmqPrefix);
  remove();
  topics_.clear();
  groups_.clear();
  missing_before_ = std::exchange(missing_, {});
}

bool DeletedNames::Contains(std::string_view key) {
  const auto [topic, group] = SplitKey(key);
  if (topics_.contains(topic) && (group.empty() || groups_.contains(group))) return false;
  missing_.emplace(key);
  return missing_before_.contains(key);
}

}  // namespace orbitmq::broker
