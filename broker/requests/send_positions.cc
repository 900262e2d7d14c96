// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/send_positions.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/message_id.h"

namespace orbitmq::broker {

std::string OffsetIdsOf(const HostAddress& store_host, const store::LogOffsets& stored,
                        const Deduplicator::Originals& originals) {
  const size_t count = std::max(stored.size(), originals.size());
  std::string id = EncodeOffsetMessageId({store_host, stored.empty() ? LogOffset{} : stored[0]});
  if (count == 1 && originals.empty()) return id;
  std::string ids;
  ids.reserve(count * (id.size() + 1));
  for (size_t i = 0, next = 0; i < count; ++i) {
    if (i > 0) ids += ',';
    if (!originals.empty() && originals[i]) {
      ids += EncodeOffsetMessageId({originals[i]->store_host, originals[i]->log_offset});
      continue;
    }
    // An id ends with its log offset in hexadecimal, so only the last digits differ from the first id.
    ids += id;
    auto digit = ids.rbegin();
    for (int64_t offset = stored[next++].value, first = stored[0].value; offset != first;
         offset >>= 4, first >>= 4)
      *digit++ = "0123456789ABCDEF"[offset & 15];
  }
  return ids;
}

std::string QueuePositionsOf(QueueId queue_id, QueueOffset first, const Deduplicator::Originals& originals) {
  std::string positions;
  if (originals.size() < 2) return positions;
  int64_t next = first.value;
  for (const auto& original : originals) {
    StrAppend(positions, positions.empty() ? "" : ",", original ? original->queue_id : queue_id, ":",
              original ? original->queue_offset.value : next++);
  }
  return positions;
}

}  // namespace orbitmq::broker
