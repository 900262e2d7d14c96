// SPDX-License-Identifier: Apache-2.0
#include "store/queue/record_locator.h"

#include <algorithm>
#include <string>

#include "store/api/inner_batch.h"
#include "store/log/log_search.h"
#include "store/queue/light_queues.h"
#include "store/queue/queue_unit.h"

namespace orbitmq::store {
namespace {

// Unlike CommitLog::Read, this also works during recovery.
Result<std::string> ReadUpTo(const SegmentFile& segment, LogOffset from, int64_t count) {
  std::string bytes(static_cast<size_t>(std::clamp<int64_t>(count, 0, segment.end() - from)), '\0');
  if (Status s = segment.Read(from, bytes); !s.ok()) return s;
  return bytes;
}

}  // namespace

Result<RecordLocator::Record> RecordLocator::Find(const QueueKey& queue, LogOffset position) const {
  const auto absent = [] { return Status(StatusCode::kNotFound, "no such record"); };
  const auto segment = log_.Find(position);
  if (segment == nullptr) return absent();
  auto bytes = ReadUpTo(*segment, position, kRecordHeadBytes);
  if (!bytes.ok()) return bytes.status();
  const auto head = ReadRecordHead(*bytes);
  if (!head || head->log_offset != position || head->total_bytes > kLargestRecordBytes) return absent();
  bytes = ReadUpTo(*segment, position, head->total_bytes);
  if (!bytes.ok()) return bytes.status();
  const auto record = DecodeMessage(*bytes, BodyCheck::kTrust);
  const auto first = record.ok() ? FirstOffsetIn(*record, queue.topic, queue.queue_id) : std::nullopt;
  if (!first || first->value > kQueueOffsetMax || !IsQueued(record->sys_flag)) return absent();
  return Record{{*first, *first + MessageCountOf(*record)}, record->total_bytes};
}

bool RecordLocator::Holds(const QueueKey& queue, QueueOffset at, LogOffset position) const {
  const auto record = Find(queue, position);
  return record.ok() && record->Holds(at);
}

}  // namespace orbitmq::store
