// SPDX-License-Identifier: Apache-2.0
// What a mirror's copy keeps of its original, and how it records where it came from.
// Format: docs/internals/mirror.md "Copies"
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/message/message_codec.h"
#include "orbitmq/message_queue.h"

namespace orbitmq::tools {

// The name of the mirror's state topic at the target, and of its consumer group at the source.
std::string MirrorObjectName(std::string_view mirror);
bool IsMirrorObject(std::string_view topic_or_group);
// "orders/broker-a/3".
std::string MirrorQueueText(const MessageQueue& queue);

// One passage of a message through a mirror. The views point into the copy's properties.
struct MirrorHop {
  std::string_view mirror{};
  std::string_view broker_name{};  // This and the rest describe the original.
  int32_t queue_id = 0;
  int64_t offset = 0;
  int64_t stored_ms = 0;
};

// Oldest first. Empty unless the message is a copy. If an application sends a copy again with all of its
// properties, that is a new message.
std::vector<MirrorHop> HopsOf(const MessageView& message);
// The newest hop, if `mirror` made it.
std::optional<MirrorHop> LastHopBy(std::string_view mirror, const MessageView& message);

// The properties of the copy that `mirror` makes of a message that it has read from `broker_name`.
std::string PropertiesOfCopy(std::string_view mirror, const MessageView& original,
                             std::string_view broker_name);

}  // namespace orbitmq::tools
