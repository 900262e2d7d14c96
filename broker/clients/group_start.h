// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "common/base/clock.h"
#include "store/api/message_store.h"

// Where a group starts in a queue in which it has no offset, for both pull and pop (decision 0197).
// Threads: any.
namespace orbitmq::broker {

// The messages that a group is owed, even if its consumer asks for the end of the queue.
struct StartRule {
  bool from_first = false;
  std::optional<WallTime> since{};  // Those stored at or after this time.
  LogOffset log_since{};            // With `since`: none of those is below this position.
};

// The messages that the group is owed, but that were deleted before its first read. Blocks.
store::OffsetRange DeletedBeforeFirstRead(store::MessageStore& store, const QueueKey& queue,
                                          const StartRule& rule);

// These queues hold messages for particular consumers, which must receive them however late they start.
bool ReplaysAnyHistory(std::string_view topic);

// The start of a group after an operator's request. `before` is null if the request creates the group.
std::optional<proto::GroupStart> StartAfterUpdate(const GroupRef& before,
                                                  const std::optional<proto::GroupStart>& requested,
                                                  WallTime now, LogOffset log_end);

// A view of the tables that decide where groups start.
struct GroupStarts {
  const Clock& clock;
  const TopicTable& topics;
  GroupTable& groups;
  const ConsumerOffsets& offsets;

  StartRule RuleFor(const OffsetKey& key) const;
  // Call it when a consumer begins to read a queue in which its group had no offset.
  void RecordFirstRead(const OffsetKey& key) const;
};

}  // namespace orbitmq::broker
