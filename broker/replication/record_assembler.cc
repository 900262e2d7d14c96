// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/record_assembler.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "store/api/record_integrity.h"
#include "store/api/topic_command.h"

namespace orbitmq::broker {
namespace {

constexpr int64_t kChunkBytes = int64_t{1} << 20;
// An upper bound for any record or filler. Even the largest legal maxMessageSize yields a record below 16
// MiB.
constexpr int32_t kRecordBytesMax = 256 << 20;

}  // namespace

Result<std::optional<store::ReplicaChunk>> RecordAssembler::TakeCompleteRecords(int64_t file_bytes,
                                                                                RecordCrc crc) {
  const LogOffset file_end{(begin.value / file_bytes + 1) * file_bytes};
  const std::string_view bytes = pending;
  store::ReplicaChunk chunk{.begin = begin, .last_record = begin, .bytes = {}};
  size_t at = 0;
  while (bytes.size() - at >= kRecordPeekBytes && static_cast<int64_t>(at) < kChunkBytes) {
    const LogOffset offset = begin + static_cast<int64_t>(at);
    if (offset == file_end) break;
    const auto peek = PeekRecord(bytes.substr(at));
    const bool filler = peek.ok() && peek->IsFiller();
    const bool fits = peek.ok() && peek->total_bytes > 0 && peek->total_bytes <= kRecordBytesMax &&
                      offset + peek->total_bytes <= file_end;
    const bool filled = !filler || (fits && offset + peek->total_bytes == file_end);
    if (!fits || !filled || (!filler && !peek->IsMessage())) {
      return Status(StatusCode::kCorrupt,
                    StrCat("the master sent an invalid record at log offset ", offset.value,
                           " (mappedFileSizeCommitLog must match the master's)"));
    }
    const auto record_bytes = static_cast<size_t>(peek->total_bytes);
    if (bytes.size() - at < record_bytes) break;
    const auto head = ReadRecordHead(bytes.substr(at, record_bytes));
    if (!filler && (!head || head->log_offset != offset)) {
      return Status(StatusCode::kCorrupt, StrCat("the record that the master sent at log offset ",
                                                 offset.value, " contains a different offset"));
    }
    if (!filler) {
      using enum store::RecordIntegrity;
      const std::string_view record = bytes.substr(at, record_bytes);
      const auto view = DecodeMessage(record, BodyCheck::kTrust);
      const auto integrity = view.ok() ? store::IntegrityOf(record, *view) : kCorrupt;
      // Dispatch would trust a corrupt header, and leave a hole in the message's real queue.
      if (integrity == kCorrupt || (integrity == kSuspect && crc == RecordCrc::kWhole && previous_has_crc)) {
        return Status(StatusCode::kCorrupt,
                      StrCat("the master sent a corrupt record at log offset ", offset.value,
                             "; switch to another master, and run mqstore verify on the old one"));
      }
      previous_has_crc = integrity == kIntact;
      chunk.last_record = offset;
      format_level = std::max(format_level, store::FormatLevelOf(record));
    }
    at += record_bytes;
  }
  if (at == 0) return std::optional<store::ReplicaChunk>();
  if (at == pending.size()) {
    chunk.bytes.swap(pending);
  } else {
    chunk.bytes.assign(pending, 0, at);
    pending.erase(0, at);
  }
  begin += static_cast<int64_t>(at);
  return std::optional(std::move(chunk));
}

}  // namespace orbitmq::broker
