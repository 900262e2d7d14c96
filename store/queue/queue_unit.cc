// SPDX-License-Identifier: Apache-2.0
#include "store/queue/queue_unit.h"

#include <algorithm>

#include "common/base/bytes.h"

namespace orbitmq::store {

void EncodeUnit(const QueueUnit& unit, std::string& out) {
  char raw[kUnitBytes];
  StoreBigEndian<int64_t>(raw, unit.log_offset.value);
  StoreBigEndian<int32_t>(raw + 8, unit.record_bytes);
  StoreBigEndian<int64_t>(raw + 12, unit.tags_code);
  out.append(raw, sizeof(raw));
}

QueueUnit DecodeUnit(const char* bytes) {
  return {
      {LoadBigEndian<int64_t>(bytes)}, LoadBigEndian<int32_t>(bytes + 8), LoadBigEndian<int64_t>(bytes + 12)};
}

LogOffset RecordEndOf(const QueueUnit& unit) {
  return {std::clamp<int64_t>(unit.log_offset.value, 0, INT64_MAX - INT32_MAX) +
          std::max(1, unit.record_bytes)};
}

void EncodeBatchUnit(const BatchUnit& batch, std::string& out) {
  EncodeUnit(batch.unit, out);
  char rest[kBatchUnitBytes - kUnitBytes] = {};
  StoreBigEndian<int64_t>(rest, ToEpochMillis(batch.store_time));
  StoreBigEndian<int64_t>(rest + 8, batch.first.value);
  StoreBigEndian<int16_t>(rest + 16, static_cast<int16_t>(batch.count));
  StoreBigEndian<int32_t>(rest + 18, -1);  // Not compacted.
  out.append(rest, sizeof(rest));
}

BatchUnit DecodeBatchUnit(const char* bytes) {
  const char* const rest = bytes + kUnitBytes;
  return {.unit = DecodeUnit(bytes),
          .first = {std::clamp<int64_t>(LoadBigEndian<int64_t>(rest + 8), 0, kQueueOffsetMax)},
          .count = LoadBigEndian<int16_t>(rest + 16),
          .store_time = FromEpochMillis(LoadBigEndian<int64_t>(rest))};
}

}  // namespace orbitmq::store
