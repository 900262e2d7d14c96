// SPDX-License-Identifier: Apache-2.0
#include "store/queue/queue_unit.h"

#include <algorithm>

#include "common/base/bytes.h"
#include "common/base/crc32.h"

namespace orbitmq::store {

namespace {

void StoreUnit(const QueueUnit& unit, char* raw) {
  StoreBigEndian<int64_t>(raw, unit.log_offset.value);
  StoreBigEndian<int32_t>(raw + 8, unit.record_bytes);
  StoreBigEndian<int64_t>(raw + 12, unit.tags_code);
}

}  // namespace

void EncodeUnit(const QueueUnit& unit, std::string& out) {
  char raw[kUnitBytes];
  StoreUnit(unit, raw);
  out.append(raw, sizeof(raw));
}

void EncodeUnits(const BatchUnit& record, QueueOffset from, std::span<const int64_t> tags_codes,
                 std::string& out) {
  size_t at = out.size();
  out.resize(at + static_cast<size_t>((record.end() - from) * kUnitBytes));
  QueueUnit unit = record.unit;
  for (auto i = static_cast<size_t>(from - record.first); at < out.size(); ++i, at += kUnitBytes) {
    if (!tags_codes.empty()) unit.tags_code = tags_codes[i];
    StoreUnit(unit, out.data() + at);
  }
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

uint32_t BatchEndChecksum(const BatchUnit& batch) {
  char raw[2 * sizeof(int64_t)];
  StoreBigEndian<int64_t>(raw, batch.first.value);
  StoreBigEndian<int64_t>(raw + sizeof(int64_t), batch.end().value);
  return Crc32({raw, sizeof(raw)});
}

BatchUnit DecodeBatchUnit(const char* bytes) {
  const char* const rest = bytes + kUnitBytes;
  const auto with_flipped = [&](int64_t first_bits, int64_t count_bits) {
    return BatchUnit{
        .unit = DecodeUnit(bytes),
        .first = {std::clamp<int64_t>(LoadBigEndian<int64_t>(rest + 8) ^ first_bits, 0, kQueueOffsetMax)},
        .count = static_cast<int16_t>(LoadBigEndian<int16_t>(rest + 16) ^ count_bits),
        .store_time = FromEpochMillis(LoadBigEndian<int64_t>(rest))};
  };
  const BatchUnit stored = with_flipped(0, 0);
  const auto checksum = LoadBigEndian<uint32_t>(bytes + kBatchChecksumAt);
  if (checksum == 0 || checksum == BatchEndChecksum(stored)) return stored;
  for (int64_t bit = 1; bit != 0; bit <<= 1) {
    for (const BatchUnit& other : {with_flipped(0, bit), with_flipped(bit, 0)}) {
      if (checksum == BatchEndChecksum(other)) return other;
    }
  }
  return stored;
}

}  // namespace orbitmq::store
