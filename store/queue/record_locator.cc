// SPDX-License-Identifier: Apache-2.0
#include "store/queue/record_locator.h"

#include <algorithm>
#include <string>

#include "common/message/limits.h"
#include "store/api/inner_batch.h"
#include "store/queue/light_queues.h"
#include "store/queue/queue_unit.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kLargestRecordBytes = limits::kMessageBodyBytesMax + limits::kRecordOverheadBytesMax;

// Empty after an error. Unlike CommitLog::Read, this also works during recovery.
std::string ReadUpTo(const SegmentFile& segment, LogOffset from, int64_t count) {
  std::string bytes(static_cast<size_t>(std::clamp<int64_t>(count, 0, segment.end() - from)), '\0');
  if (!segment.Read(from, bytes).ok()) bytes.clear();
  return bytes;
}

}  // namespace

std::optional<int32_t> RecordLocator::SizeAt(LogOffset position) const {
  const auto segment = log_.Find(position);
  if (segment == nullptr) return std::nullopt;
  const auto head = ReadRecordHead(ReadUpTo(*segment, position, kRecordHeadBytes));
  if (!head || head->log_offset != position || head->total_bytes > kLargestRecordBytes) return std::nullopt;
  return head->total_bytes;
}

std::optional<OffsetRange> RecordLocator::OffsetsAt(const QueueKey& queue, LogOffset position) const {
  const auto segment = log_.Find(position);
  const auto size = SizeAt(position);
  if (segment == nullptr || !size) return std::nullopt;
  const std::string bytes = ReadUpTo(*segment, position, *size);
  const auto record = DecodeMessage(bytes, BodyCheck::kTrust);
  if (!record.ok()) return std::nullopt;
  const auto first = FirstOffsetIn(*record, queue.topic, queue.queue_id);
  if (!first || first->value > kQueueOffsetMax) return std::nullopt;
  return OffsetRange{*first, *first + MessageCountOf(*record)};
}

bool RecordLocator::Holds(const QueueKey& queue, QueueOffset at, LogOffset position) const {
  const auto offsets = OffsetsAt(queue, position);
  return offsets && offsets->min <= at && at < offsets->max;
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
    const std::string bytes = ReadUpTo(*segment, from, end - from + int64_t{kRecordHeadBytes});
    for (size_t i = FindRecordBegin(bytes, 0); i < static_cast<size_t>(end - from);
         i = FindRecordBegin(bytes, i + 1)) {
      const auto head = ReadRecordHead(std::string_view(bytes).substr(i));
      const LogOffset begin = from + static_cast<int64_t>(i);
      if (head && head->log_offset == begin && begin + head->total_bytes > position) return false;
    }
  }
  return true;
}

}  // namespace orbitmq::store
