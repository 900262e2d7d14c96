// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/offset_removal.h"

#include <algorithm>

#include "common/message/lite_topic.h"
#include "store/api/topic_command.h"

namespace orbitmq::broker {

// This may also remove the offset of a successor. The pop journal restores it.
Status ReplayLiteRemovals(ConsumerOffsets& offsets, store::MessageStore& store) {
  using Action = store::TopicCommand::Action;
  if (!offsets.table().HasTopicWithPrefix(kLiteQueuePrefix)) return {};
  const QueueKey commands{std::string(names::kMetadataTopic), store::kTopicCommandQueue};
  const auto range = store.Range(commands).value_or(store::OffsetRange{});
  for (auto at =
           std::max(range.min, QueueOffset{offsets.Query(ConsumerOffsets::kLiteRemovalPosition).value_or(0)});
       at < range.max; at += 1) {
    const auto units = store.ReadUnits(commands, at, 1);
    if (units.empty()) {
      if (at < store.Range(commands).value_or(range).min) continue;
      return {StatusCode::kIoError, "cannot read the queue of topic commands; run mqstore repair"};
    }
    const auto bytes = store.ReadAt(units[0].log_offset);
    if (bytes.status().code() == StatusCode::kNotFound) continue;
    if (!bytes.ok()) return bytes.status().Annotate("read a topic command");
    const auto record = DecodeMessage(bytes->view(), BodyCheck::kTrust);
    // A command that is only prepared counts too, because the next master commits it.
    const auto command = record.ok() ? store::TopicCommandOf(*record) : std::nullopt;
    if (command && command->action == Action::kDelete) {
      offsets.RemoveLiteQueuesOf(command->topic);
      if (IsLiteQueue(command->topic)) offsets.RemoveLiteQueues({command->topic});
    }
    if (!command || command->action != Action::kForget) continue;
    std::vector<std::string> forgotten;
    for (const auto& [name, floor] : command->floors) forgotten.push_back(name);
    offsets.RemoveLiteQueues(forgotten);
  }
  return {};
}

}  // namespace orbitmq::broker
