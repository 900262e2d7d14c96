// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/message/message_codec.h"
#include "common/message/names.h"

namespace orbitmq::store {

// By topic: the topic's messages below this log offset have expired.
using TopicFloors = std::map<std::string, LogOffset>;

// A record that deletes or purges a topic at its own position in the log, or hides the expired messages of
// topics. Every store that has the record executes it, in dispatch or in recovery, so all replicas agree on
// which messages it covers.
// Format: docs/internals/store-format/replication.md "Metadata log".
struct TopicCommand {
  // kForget removes each lite queue in `floors` that has no record above its floor, and leaves no tombstone.
  // It needs format level 2.
  enum class Action : uint8_t { kDelete, kPurge, kExpire, kForget };
  // A store also dispatches records that a later election may truncate, and deleted queues cannot be
  // restored. So a master writes kCommit only after all in-sync replicas have the same command as kPrepare.
  enum class Phase : uint8_t { kPrepare, kCommit };

  Action action = Action::kDelete;
  Phase phase = Phase::kPrepare;
  std::string topic;     // Empty if has_floors().
  TopicFloors floors{};  // No floor is above the offset of the record.

  bool has_floors() const { return action == Action::kExpire || action == Action::kForget; }
  // The body of the record.
  std::string Encode() const;
};

// The queue of names::kMetadataTopic that holds the commands.
inline constexpr QueueId kTopicCommandQueue = 0;
inline bool IsTopicCommandQueue(std::string_view topic, QueueId queue_id) {
  return queue_id == kTopicCommandQueue && topic == names::kMetadataTopic;
}

// Whether the broker that stored the record also created it. An Apache master accepts client sends to
// OrbitMQ's system topics, and such records must have no effect.
inline bool WrittenByBroker(const MessageView& record) { return record.born_host == record.store_host; }

// The property in which a record of names::kMetadataTopic states its format level, unless that is 1.
inline constexpr std::string_view kFormatLevelProperty = "ORBITMQ_FORMAT_LEVEL";
// The level of an intact metadata record, and kBaseFormatLevel for anything else. Cheap enough to call for
// every record. `view` is the decoded `record`.
int32_t FormatLevelOf(std::string_view record, const MessageView& view);

// nullopt if the record is not a command.
std::optional<TopicCommand> TopicCommandOf(const MessageView& record);
// Like TopicCommandOf, but only for Phase::kCommit. Cheap enough to call for every record.
inline std::optional<TopicCommand> CommittedCommandOf(const MessageView& record) {
  if (!IsTopicCommandQueue(record.topic, record.queue_id)) [[likely]]
    return std::nullopt;
  auto command = TopicCommandOf(record);
  return command && command->phase == TopicCommand::Phase::kCommit ? command : std::nullopt;
}

}  // namespace orbitmq::store
