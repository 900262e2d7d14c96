// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <utility>

#include "client/group/group_member.h"
#include "client/message/received_rep.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"

namespace orbitmq::client {

// Tells the application that `count` messages from `offset` on will never arrive. Call it on the loop.
inline void ReportGap(GroupMember& member, const MessageQueue& queue, int64_t offset, int64_t count) {
  // The reason makes the log treat the gaps of one queue as one recurring warning.
  member.log().Warn("skipping messages that are lost",
                    {{"group", member.options().group},
                     {"offset", offset},
                     {"messages", count},
                     {"reason", StrCat("the broker cannot deliver them from ", QueueToString(queue))}});
  ClientEvent event{.type = EventType::kMessagesLost, .lost_offset = offset, .lost_count = count};
  MessageQueue named = queue;
  if (const auto lite = ParseLiteQueue(queue.topic)) {
    named.topic = lite->parent;
    event.lite_topic = lite->name;
  }
  event.queues = {member.name_space().Strip(std::move(named))};
  member.OnEvent(event);
}

}  // namespace orbitmq::client
