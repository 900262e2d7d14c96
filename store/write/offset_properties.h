// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <vector>

#include "store/api/message_store.h"
#include "store/queue/queue_offsets.h"

namespace orbitmq::store {

// A draft that must carry its queue offsets in its properties (inner batches and light queues), re-encoded
// with those properties. Threads: the log executor.
struct DraftWithOffsets {
  RecordDraft draft;
  int64_t message_count = 0;
  std::vector<QueueKey> light_queues;  // One offset was allocated in each.
  LogOffset end{};                     // Set once the draft has its place in the log.

  // Call if the draft ends up not being written.
  void RollBack(QueueOffsets& offsets) const {
    for (const QueueKey& queue : light_queues) offsets.RollBack(queue, 1);
  }
};

// Allocates offsets in the light queues, but not in the request's own queue. Allocates nothing on error.
// kInvalidArgument if a record has become too large; for kResourceExhausted see IfTooManyQueues.
Result<DraftWithOffsets> AddOffsetProperties(const AppendRequest& request, QueueOffsets& offsets,
                                             const StoreOptions& options);

}  // namespace orbitmq::store
