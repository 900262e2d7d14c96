// SPDX-License-Identifier: Apache-2.0
#include "broker/message/queue_scan.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::broker {

Result<ScannedUnits> ScanQueue(store::QueueReader& reader, const QueueKey& queue, int64_t from,
                               size_t count) {
  for (int64_t failed_at = -1;;) {
    const store::OffsetRange range = reader.Range(queue).value_or(store::OffsetRange{});
    from = std::max(from, range.min.value);
    if (from >= range.max.value) return ScannedUnits{from};
    // The read may have failed because retention or a truncation removed the entry in the meantime.
    if (std::exchange(failed_at, from) == from) {
      return Status(StatusCode::kIoError,
                    StrCat("cannot read offset ", from, " of queue ", queue.queue_id, " of ", queue.topic));
    }
    auto units = reader.ReadUnits(queue, QueueOffset{from}, count);
    if (!units.empty()) return ScannedUnits{from, std::move(units)};
  }
}

}  // namespace orbitmq::broker
