// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/draining_queues.h"

#include <set>
#include <string>

namespace orbitmq::broker {
namespace {

// A group's read position. Broadcasting members store their own offsets, so the broker knows only the
// position of the last pull by any member.
std::optional<int64_t> ReadPosition(const ConsumerOffsets& offsets, const OffsetKey& key, bool broadcasting) {
  return broadcasting ? offsets.Position(key).next_pull.get() : offsets.Query(key);
}

}  // namespace

bool DrainingQueues::AnyUnread(const proto::TopicConfig& topic) const {
  const std::string& name = topic.topic_name;
  std::set<std::string> groups = deps_.offsets.GroupsOf(name);
  groups.merge(deps_.clients.GroupsOfTopic(name));
  for (QueueId id = *topic.kept_queue_nums; id < topic.read_queue_nums; ++id) {
    const auto range = deps_.queues.Range(QueueKey{name, id});
    if (!range || range->min == range->max) continue;
    if (id < topic.write_queue_nums) return true;  // Still writable, so more messages may arrive.
    if (groups.empty()) return true;               // The first group is still to come.
    if (deps_.env.clock().Monotonic() < grace_period_end_) return true;
    for (const std::string& group : groups) {
      const bool broadcasting =
          deps_.clients.View(group, name).message_model == proto::MessageModel::kBroadcasting;
      const auto position = ReadPosition(deps_.offsets, {group, name, id}, broadcasting);
      if (position.value_or(range->min.value) < range->max.value) return true;
    }
  }
  return false;
}

void DrainingQueues::RemoveDrained() {
  for (const TopicRef& topic : deps_.topics.DrainingTopics()) {
    if (AnyUnread(topic->config) || !deps_.topics.FinishDraining(*topic)) continue;
    deps_.env.log().Info("removed the drained queues of a topic that was scaled down",
                         {{"topic", topic->config.topic_name},
                          {"from", topic->config.read_queue_nums},
                          {"to", *topic->config.kept_queue_nums}});
  }
}

}  // namespace orbitmq::broker
