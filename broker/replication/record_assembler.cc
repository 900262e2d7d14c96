// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/record_assembler.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "store/api/topic_command.h"

namespace orbitmq::broker {
namespace {

// An upper bound for any record or filler. Even the largest legal maxMessageSize yields a record below 16
// MiB.
constexpr int32_t kRecordBytesMax = 256 << 20;

// The bytes from the next message on, which are empty if the master has sent none. nullopt if it is
// incomplete.
std::optional<std::string_view> NextMessageIn(std::string_view bytes) {
  if (bytes.empty()) return bytes;
  while (bytes.size() >= kRecordPeekBytes) {
    const auto peek = PeekRecord(bytes);
    if (!peek.ok() || peek->total_bytes <= 0 || peek->total_bytes > kRecordBytesMax) return bytes;
    if (peek->total_bytes > std::ssize(bytes)) break;
    if (!peek->IsFiller()) return bytes;
    bytes.remove_prefix(static_cast<size_t>(peek->total_bytes));
  }
  return std::nullopt;
}

std::optional<store::RecordIntegrity> IntegrityOfFirst(std::string_view bytes) {
  const auto view = DecodeMessage(bytes, BodyCheck::kTrust);
  if (!view.ok()) return std::nullopt;
  return store::IntegrityOf(bytes.substr(0, static_cast<size_t>(view->total_bytes)), *view);
}

}  // namespace

Result<std::optional<store::ReplicaChunk>> RecordAssembler::TakeCompleteRecords(int64_t file_bytes,
                                                                                RecordCrc crc) {
  const LogOffset file_end{(begin.value / file_bytes + 1) * file_bytes};
  const std::string_view bytes = pending;
  store::ReplicaChunk chunk{.begin = begin, .last_record = begin, .bytes = {}};
  size_t at = 0;
  while (bytes.size() - at >= kRecordPeekBytes && static_cast<int64_t>(at) < kReplicaChunkBytes) {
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
    if (!filler) {
      using enum store::RecordIntegrity;
      const std::string_view record = bytes.substr(at, record_bytes);
      const auto view = DecodeMessage(record, BodyCheck::kTrust);
      if (view.ok() && view->log_offset != offset) {
        return Status(StatusCode::kCorrupt, StrCat("the record that the master sent at log offset ",
                                                   offset.value, " contains a different offset"));
      }
      auto integrity = view.ok() ? store::IntegrityOf(record, *view) : kCorrupt;
      if (integrity == kSuspect && crc == RecordCrc::kNone) integrity = kBodyIntact;
      std::optional<store::RecordIntegrity> next;
      if (integrity == kSuspect) {
        const auto rest = NextMessageIn(bytes.substr(at + record_bytes));
        if (!rest) break;  // The next record may show that the CRC is only stale.
        next = IntegrityOfFirst(*rest);
      }
      // Dispatch would trust a corrupt header, and leave a hole in the message's real queue.
      if (store::IsCorrupt(previous, integrity, next)) {
        return Status(StatusCode::kCorrupt,
                      StrCat("the master sent a corrupt record at log offset ", offset.value,
                             "; unless controllers replace that master, switch to another one"));
      }
      previous = integrity;
      chunk.last_record = offset;
      format_level = std::max(format_level, store::FormatLevelOf(record, *view));
    }
    at += record_bytes;
  }
  if (at == 0) return std::optional<store::ReplicaChunk>();
  if (at >= pending.size() / 2) {
    // Input usually ends inside a record, so copy that remainder instead of the records before it.
    chunk.bytes = std::exchange(pending, pending.substr(at));
    chunk.bytes.resize(at);
  } else {
    chunk.bytes.assign(pending, 0, at);
    pending.erase(0, at);
  }
  begin += static_cast<int64_t>(at);
  return std::optional(std::move(chunk));
}

}  // namespace orbitmq::broker
