// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/bytes.h"
#include "common/base/ids.h"
#include "orbitmq/time.h"

namespace orbitmq::broker {

// Apache's classic HA protocol (docs/internals/wire-format/replication.md "Classic protocol"). It uses a
// dedicated, unauthenticated connection. Numbers are big-endian.
//
//   slave -> master   i64 offset: first the start offset, then acknowledgements of everything below
//   master -> slave   i64 offset, i32 size, then `size` bytes of the log; size 0 = heartbeat
inline constexpr size_t kHaReportBytes = 8;
inline constexpr size_t kHaHeaderBytes = 12;
// A frame must fit into the 4 MiB read buffer of Apache's slave.
inline constexpr int32_t kHaBodyBytesMax = (4 << 20) - static_cast<int32_t>(kHaHeaderBytes);
// A nearby slave that does not fsync responds within this time, and the waiting producer then sends its next
// message. Both ends therefore busy-poll for this long before they sleep (decision 0066).
inline constexpr Duration kHaBusyPollTime = std::chrono::microseconds(60);

// An OrbitMQ extension: a starting master sets this bit in its first offset when it reads its slave's log.
// OrbitMQ slaves reject connections without it, such as one from another slave that does not yet know that
// its master was demoted. Apache's slaves serve any peer and are not sent the bit.
inline constexpr int64_t kHaReaderFlag = int64_t{1} << 62;

struct HaHeader {
  LogOffset offset;
  int32_t body_bytes = 0;
};

inline std::string EncodeHaReport(LogOffset offset) {
  std::string out(kHaReportBytes, '\0');
  StoreBigEndian<int64_t>(out.data(), offset.value);
  return out;
}

inline std::string EncodeHaHeader(const HaHeader& header) {
  std::string out(kHaHeaderBytes, '\0');
  StoreBigEndian<int64_t>(out.data(), header.offset.value);
  StoreBigEndian<int32_t>(out.data() + 8, header.body_bytes);
  return out;
}

// `bytes` must contain at least kHaHeaderBytes. Returns nullopt if the header is invalid.
inline std::optional<HaHeader> DecodeHaHeader(std::string_view bytes) {
  const HaHeader header{{LoadBigEndian<int64_t>(bytes.data())}, LoadBigEndian<int32_t>(bytes.data() + 8)};
  const bool plausible =
      header.offset.value >= 0 && header.body_bytes >= 0 && header.body_bytes <= kHaBodyBytesMax;
  return plausible ? std::optional(header) : std::nullopt;
}

// An OrbitMQ extension of both protocols, which is never sent at the base level. It has kHaHeaderBytes.
// Format: docs/internals/store-format/format-levels.md "Level frame".
inline constexpr uint32_t kLevelFrameMagic = 0xFF4F4D51;
inline std::string EncodeLevelFrame(int32_t level) {
  // Apache's slaves take this for the size of a chunk, which they can never buffer and so never store.
  constexpr int32_t kOversized = 1 << 30;
  std::string out;
  ByteWriter writer(out);
  writer.Write(kLevelFrameMagic);
  writer.Write(level);
  writer.Write(kOversized);
  return out;
}

// Returns nullopt unless `bytes` begins with a complete level frame.
inline std::optional<int32_t> DecodeLevelFrame(std::string_view bytes) {
  if (bytes.size() < kHaHeaderBytes || LoadBigEndian<uint32_t>(bytes.data()) != kLevelFrameMagic)
    return std::nullopt;
  return LoadBigEndian<int32_t>(bytes.data() + sizeof(kLevelFrameMagic));
}

// The newest complete report in `bytes`, or nullopt. It supersedes all older reports.
inline std::optional<LogOffset> NewestHaReport(std::string_view bytes) {
  const size_t count = bytes.size() / kHaReportBytes;
  if (count == 0) return std::nullopt;
  return LogOffset{LoadBigEndian<int64_t>(bytes.data() + (count - 1) * kHaReportBytes)};
}

}  // namespace orbitmq::broker
