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
    const store::QueueSlice slice = store.Read(commands, at, {.messages_max = 1}, nullptr);
    if (!slice.failure.ok()) return slice.failure.Annotate("read a topic command");
    if (slice.records.empty()) continue;
    const auto record = DecodeMessage(slice.records[0].view(), BodyCheck::kTrust);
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
