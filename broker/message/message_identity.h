// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string_view>

#include "common/message/message_codec.h"

namespace orbitmq::broker {

// A CRC-32 of the body, tag and keys. It is stored in records, so its definition must not change.
uint32_t ContentFingerprint(const MessageView& message);

// Whether two records that both have the unique id `id` are copies of one message (decision 0140). An id that
// the application chose decides alone. An id in a format that clients generate can collide, so the body, tag
// and keys must also match. Messages to different light queues or lite topics are never the same.
bool AreSameMessage(std::string_view id, const MessageView& a, const MessageView& b);

}  // namespace orbitmq::broker
