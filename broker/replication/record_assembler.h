// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/ids.h"
#include "common/base/release.h"
#include "common/message/message_codec.h"
#include "store/api/record_integrity.h"
#include "store/api/replicated_log.h"

namespace orbitmq::broker {

// High and low watermarks for bytes that were received but not yet written. Reading pauses above the first
// and resumes below the second.
inline constexpr int64_t kReplicaBufferHighWatermark = int64_t{16} << 20;
inline constexpr int64_t kReplicaBufferLowWatermark = int64_t{4} << 20;

// The records of a chunk start within this distance of its beginning.
inline constexpr int64_t kReplicaChunkBytes = int64_t{1} << 20;

// Buffers the log bytes that a slave has received but not yet passed to the store. A master may split its
// stream at any byte, while the store accepts only complete records. Performs no I/O.
struct RecordAssembler {
  LogOffset begin;                          // Everything below has been passed to the store.
  std::string pending;                      // Starts at `begin`.
  int32_t format_level = kBaseFormatLevel;  // The highest among the records that were taken.
  // Of the last record taken. A slave that has rejected a record reconnects there, and must reject it again.
  store::RecordIntegrity previous = store::RecordIntegrity::kIntact;

  // Removes and returns up to about 1 MiB of complete records from one segment; nullopt if no record is
  // complete yet. kCorrupt: the bytes are not a valid record for this offset. With RecordCrc::kNone, wrong
  // record CRCs are accepted.
  Result<std::optional<store::ReplicaChunk>> TakeCompleteRecords(int64_t file_bytes, RecordCrc crc);
};

}  // namespace orbitmq::broker
