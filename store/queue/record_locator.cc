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

std::optional<LogOffset> RecordLocator::FindOneBitAway(const QueueKey& queue, QueueOffset at,
                                                       LogOffset position, LogOffset low,
                                                       LogOffset high) const {
  for (uint64_t bit = 1; bit != 0; bit <<= 1) {
    const LogOffset other{position.value ^ static_cast<int64_t>(bit)};
    if (other >= low && other < high && Holds(queue, at, other) && IsRecordBoundary(other)) return other;
  }
  return std::nullopt;
}

// A producer can forge a record inside a message, but cannot hide the head of that message.
bool RecordLocator::IsRecordBoundary(LogOffset position) const {
  constexpr int64_t kStepBytes = int64_t{64} << 10;
  const auto segment = log_.Find(position);
  if (segment == nullptr) return false;
  const LogOffset lowest = std::max(segment->begin(), position + -kLargestRecordBytes);
  for (LogOffset end = position; end > lowest; end += -kStepBytes) {
    const LogOffset from = std::max(lowest, end + -kStepBytes);
    const auto read = ReadUpTo(*segment, from, end - from + int64_t{kRecordHeadBytes});
    if (!read.ok()) return false;
    const std::string_view bytes = *read;
    for (size_t i = FindRecordBegin(bytes, 0); i < static_cast<size_t>(end - from);
         i = FindRecordBegin(bytes, i + 1)) {
      const auto head = ReadRecordHead(bytes.substr(i));
      const LogOffset begin = from + static_cast<int64_t>(i);
      if (head && head->log_offset == begin && begin + head->total_bytes > position) return false;
    }
  }
  return true;
}

}  // namespace orbitmq::store
