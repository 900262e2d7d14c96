// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "store/api/message_store.h"
#include "store/queue/queue_offsets.h"

namespace orbitmq::store {

// A draft that must carry its queue offsets in its properties (inner batches and light queues), re-encoded
// with those properties. Threads: the log executor.
struct DraftWithOffsets {
  RecordDraft draft;
  int64_t message_count = 0;
  std::vector<QueueKey> light_queues;   // One offset was allocated in each.
  std::vector<std::string> new_queues;  // The light queues that this draft has added to QueueOffsets.
  LogOffset end{};                      // Set once the draft has its place in the log.

  // Call if the draft ends up not being written, after rolling back all later drafts.
  void RollBack(QueueOffsets& offsets) const {
    for (const QueueKey& queue : light_queues) offsets.RollBack(queue, 1);
    for (const std::string& name : new_queues) offsets.RemoveTopic(name);
  }
};

// Allocates offsets in the light queues, but not in the request's own queue. Allocates nothing on error.
// kInvalidArgument if a record has become too large; for kResourceExhausted see AppendRequest.
Result<DraftWithOffsets> AddOffsetProperties(const AppendRequest& request, QueueOffsets& offsets,
                                             const StoreOptions& options);

}  // namespace orbitmq::store
