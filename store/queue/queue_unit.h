// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "store/api/message_store.h"

namespace orbitmq::store {

// Consume queue entries (units) and their encoding. Format: docs/internals/store-format/indexes.md
// "Consume queues".

inline constexpr int64_t kUnitBytes = 20;
// A filler is a placeholder for a missing message: log offset 0, this size, tags code 0. Apache's brokers
// write fillers into queues that start above offset 0.
inline constexpr int32_t kFillerRecordBytes = 0x7FFFFFFF;
// The size in a unit that stands for the last record of a queue, if a repair has removed it from the log.
inline constexpr int32_t kRemovedRecordBytes = 1;

void EncodeUnit(const QueueUnit& unit, std::string& out);
QueueUnit DecodeUnit(const char* bytes);
inline bool IsFiller(const QueueUnit& unit) {
  return unit.log_offset.value == 0 && unit.record_bytes == kFillerRecordBytes;
}
// False for a filler, and for a unit in a zeroed sector.
inline bool HasPosition(const QueueUnit& unit) { return unit.record_bytes > 0 && !IsFiller(unit); }
// Does not overflow for a corrupt unit.
LogOffset RecordEndOf(const QueueUnit& unit);

// Keeps byte positions far from overflow, even for a corrupt record.
inline constexpr int64_t kQueueOffsetMax = int64_t{1} << 56;
// A special tags code: the tags must be read from the record.
inline constexpr int64_t kTagsInRecord = INT64_MIN;

// A record and the queue offsets that it occupies. Batch queues store all fields, other queues only `unit`.
struct BatchUnit {
  QueueUnit unit;
  QueueOffset first;
  int32_t count = 1;
  WallTime store_time{};
  QueueOffset end() const { return first + count; }
};
// Encodes the units that `record` has in an ordinary queue, from offset `from` on. `tags_codes` is empty, or
// has a code for each message.
void EncodeUnits(const BatchUnit& record, QueueOffset from, std::span<const int64_t> tags_codes,
                 std::string& out);
inline constexpr int64_t kBatchUnitBytes = 46;
void EncodeBatchUnit(const BatchUnit& batch, std::string& out);
// Corrects a flipped bit in the offsets if the unit has a checksum.
BatchUnit DecodeBatchUnit(const char* bytes);
// Once a batch queue has no records, its last unit is the only trace of its end, and gets this checksum in a
// field that Apache's broker leaves 0.
inline constexpr int64_t kBatchChecksumAt = 42;
uint32_t BatchEndChecksum(const BatchUnit& batch);

}  // namespace orbitmq::store
