// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "orbitmq/result.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Consecutive entries of a consume queue.
struct ScannedUnits {
  int64_t first = 0;                      // The queue offset of units[0].
  std::vector<store::QueueUnit> units{};  // Empty only at the end of the queue.
};

// Reads up to `count` entries, starting at the first one at or after `from` that has not been deleted.
// Returns kIoError if that entry cannot be read now. Services that rebuild their state from a queue need this
// distinction, because QueueReader::ReadUnits reports a read error like the end of the queue. Blocks.
Result<ScannedUnits> ScanQueue(store::QueueReader& reader, const QueueKey& queue, int64_t from, size_t count);

}  // namespace orbitmq::broker
