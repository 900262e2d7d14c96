// SPDX-License-Identifier: Apache-2.0
// The broker's part in the sends of `mqadmin mirror` (remoting/protocol/headers/mirror_send.h).
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/message/put_hooks.h"
#include "remoting/protocol/command.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// A copy is stored in the queue that it names, even if it has a priority or repeats an id. The mirror finds
// its own repeats by their source offsets, and looks for them only in that queue.
bool IsMirrorCopy(const proto::CommandView& send);

// Rejects a copy if its mirror has raised the fence since, because the sender then has been replaced or has
// abandoned this send.
std::optional<PutRejection> CheckMirrorFence(std::string_view producer_group, const proto::CommandView& send,
                                             store::QueueReader& queues);

// The birth times of a mixed batch's `count` messages. Empty if they share that of the request.
Result<std::vector<WallTime>> BornTimesOf(const proto::CommandView& send, size_t count);

}  // namespace orbitmq::broker
