// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/metadata/consumer_offsets.h"

namespace orbitmq::broker {

// Removes the positions in lite queues that the log has forgotten or deleted since
// ConsumerOffsets::kLiteRemovalPosition. The table may be older than the log, and would then skip the
// messages of their successors. Errors: those of reading the log. Threads: any that may block.
Status ReplayLiteRemovals(ConsumerOffsets& offsets, store::MessageStore& store);

}  // namespace orbitmq::broker
