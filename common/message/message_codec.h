// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "orbitmq/result.h"
#include "orbitmq/time.h"

namespace orbitmq {

// The layout of a message record, as stored in the commit log and returned by pulls and queries by id.
// Format: docs/internals/store-format/commit-log.md "Record" (source: Apache's MessageDecoder and CommitLog).
// V1 has a one-byte topic length; V2 (0xDAA320AB) has a two-byte length, for topics longer than 127 bytes.
enum class RecordMagic : uint32_t {
  kV1 = 0xDAA320A7,
  kV2 = 0xDAA320AB,
  kBlank = 0xCBD43194,  // Filler at the end of a segment.
};

// An IPv4 or IPv6 address with port, as stored in born host and store host.
struct HostAddress {
  std::array<uint8_t, 16> bytes{};  // IPv4 uses the first 4 bytes, IPv6 all 16.
  bool ipv6 = false;
  int32_t port = 0;
  friend bool operator==(const HostAddress&, const HostAddress&) = default;
  std::string IpText() const;    // "10.0.0.1" or the IPv6 address.
  std::string ToString() const;  // "10.0.0.1:10911" or "[::1]:10911".
};
// kInvalidArgument if `ip` is not an IP address.
Result<HostAddress> ParseHostAddress(std::string_view ip, uint16_t port);

// A decoded record. The views point into the decoded bytes.
struct MessageView {
  int32_t total_bytes = 0;
  RecordMagic magic = RecordMagic::kV1;
  uint32_t body_crc = 0;
  QueueId queue_id = 0;
  int32_t flag = 0;
  QueueOffset queue_offset;
  LogOffset log_offset;
  int32_t sys_flag = 0;
  WallTime born_time;
  HostAddress born_host;
  WallTime store_time;
  HostAddress store_host;
  int32_t reconsume_times = 0;
  int64_t prepared_transaction_offset = 0;
  std::string_view body;  // As stored, so it may be compressed (see sys_flag).
  std::string_view topic;
  std::string_view properties;  // "k\x01v\x02..." (message_properties.h).
};

enum class BodyCheck : uint8_t { kVerifyCrc, kTrust };

// Decodes the record at the start of `bytes`, which may extend beyond the record's total_bytes. All lengths
// are validated before use. On kCorrupt, the error names the field and its value. Filler is also reported as
// kCorrupt, so call PeekRecord first wherever filler can occur.
Result<MessageView> DecodeMessage(std::string_view bytes, BodyCheck check);

// Every record begins with its size and magic. A filler record can be as short as this.
inline constexpr size_t kRecordPeekBytes = 8;
struct RecordPeek {
  int32_t total_bytes = 0;
  uint32_t magic = 0;
  bool IsMessage() const {
    return magic == static_cast<uint32_t>(RecordMagic::kV1) ||
           magic == static_cast<uint32_t>(RecordMagic::kV2);
  }
  bool IsFiller() const { return magic == static_cast<uint32_t>(RecordMagic::kBlank); }
};
// kCorrupt if fewer than kRecordPeekBytes are given.
Result<RecordPeek> PeekRecord(std::string_view bytes);

// The leading fields of a message record, which can be read without decoding it. Every message record is
// longer than kRecordHeadBytes.
inline constexpr size_t kRecordHeadBytes = 76;
struct RecordHead {
  int32_t total_bytes = 0;
  LogOffset log_offset;
  int32_t sys_flag = 0;
  WallTime store_time;
  int32_t flag = 0;
};
// Returns nullopt if `bytes` does not start with a message or is shorter than kRecordHeadBytes. Only the
// magic is checked, so false positives are possible; compare `log_offset` with the actual position to rule
// them out.
std::optional<RecordHead> ReadRecordHead(std::string_view bytes);

// Returns the first position at or after `from` that has a message magic in the right place, or npos. Used by
// tools to find the next record after a corrupt region.
size_t FindRecordBegin(std::string_view bytes, size_t from);

// The minimum size of a filler. Every segment reserves this much space after its last message.
inline constexpr auto kFillerHeaderBytes = static_cast<int64_t>(kRecordPeekBytes);
// Returns the header of a filler of `total_bytes`. The remaining bytes of a filler are ignored.
std::string FillerHeader(int64_t total_bytes);

// The fields of a message that are known before the log assigns its position.
struct RecordFields {
  std::string_view topic;
  QueueId queue_id = 0;
  int32_t flag = 0;
  int32_t sys_flag = 0;  // The encoder sets the bits for IPv6 hosts.
  WallTime born_time;
  HostAddress born_host;
  HostAddress store_host;
  int32_t reconsume_times = 0;
  int64_t prepared_transaction_offset = 0;
  std::string_view body;
  std::string_view properties;
};

// Whether records end with a CRC of all preceding bytes. The CRC is stored as Apache's `__CRC32#` property
// (enabledAppendPropCRC): 20 bytes, including ten decimal digits in reverse order
// (docs/internals/store-format/commit-log.md "Record CRC").
enum class RecordCrc : uint8_t {
  kNone,
  kWhole,  // All records, except those whose properties are too long to fit the CRC.
};

// One encoded record, or several consecutive ones for a batch, without queue offset, log offset, store time
// and record CRC. PatchRecord fills these in when the log assigns the position.
struct RecordDraft {
  std::string bytes;
  int32_t record_count = 0;
  // Whether AppendRecord reserves space for a CRC. The store makes the final decision.
  RecordCrc crc = RecordCrc::kWhole;
  // Whether the store must re-encode the records to write queue offsets into their properties. Set for light
  // message queues, and for an inner batch, which is then the only record.
  bool offsets_in_properties = false;
};

inline constexpr size_t kTopicBytesMaxV1 = 127;
inline constexpr size_t kPropertiesBytesMax = 32767;
inline constexpr size_t kRecordCrcBytes = 20;

// Appends one record, including its body CRC, to the draft. Topics longer than 127 bytes get a V2 record.
// kInvalidArgument names the field that is empty or too long; the draft is then unchanged.
//
// As in Apache, properties are stored unchanged, with or without a trailing separator; one is added only
// before a record CRC. They must not contain `__CRC32#`, which would be stale.
Status AppendRecord(const RecordFields& fields, RecordDraft& draft);

// Sets the position and store time of the record at `record`, and its CRC if AppendRecord reserved space for
// one. Call it once per record, passing the draft's `crc`.
struct RecordPlacement {
  QueueOffset queue_offset;
  LogOffset log_offset;
  WallTime store_time;
};
void PatchRecord(char* record, const RecordPlacement& placement, RecordCrc crc);

// The result of checking the CRC at the end of a record that DecodeMessage accepted.
enum class RecordCrcCheck : uint8_t {
  kAbsent,   // The record does not end with the CRC property.
  kNoSpace,  // Absent or wrong, in properties that may have been too long for AppendRecord to add it.
  kMatches,
  kDiffers,
};
RecordCrcCheck CheckRecordCrc(std::string_view record, const MessageView& view);

// The size of a record with these lengths. A record CRC is part of the properties.
size_t RecordBytes(RecordMagic magic, int32_t sys_flag, size_t body_bytes, size_t topic_bytes,
                   size_t properties_bytes);

// One message in the body of a batch request (docs/internals/wire-format/messages.md "Batch").
struct BatchEntry {
  int32_t flag = 0;
  std::string_view body;
  std::string_view properties;
  int32_t sys_flag = 0;  // Counts only in a mixed batch.
};
inline constexpr size_t kBatchEntryHeadBytes = 20;   // What precedes the body.
inline constexpr size_t kBatchEntryFixedBytes = 22;  // The size of an entry without body and properties.
constexpr size_t BatchEntryBytes(const BatchEntry& entry) {
  return kBatchEntryFixedBytes + entry.body.size() + entry.properties.size();
}
enum class EntryBody : uint8_t { kInclude, kOmit };
// With kOmit, the lengths still count the body, which the caller inserts when it sends the entry.
void WriteBatchEntry(const BatchEntry& entry, EntryBody body, char* out);
void AppendBatchEntry(const BatchEntry& entry, std::string& out);
// kCorrupt if a length is invalid; kResourceExhausted if there are more than `entries_max` entries.
Result<std::vector<BatchEntry>> DecodeBatch(std::string_view body, size_t entries_max);

// Whether the decompressed body of `record` is a sequence of batch entries
// (docs/internals/store-format/indexes.md "Batch queues").
bool HoldsBatch(const MessageView& record);
// Returns a view of entry `index` of a batch as a standalone record. That of a packed batch lacks the shared
// properties, and has the body CRC 0.
MessageView AsSingle(MessageView batch, const BatchEntry& message, size_t index);

// Limits what it costs to read one message of a packed batch (store/api/packed_batch.h).
inline constexpr size_t kPackedBodyBytesMax = size_t{16} << 10;
inline constexpr auto kPackedMessagesMax = static_cast<int32_t>(kPackedBodyBytesMax / kBatchEntryFixedBytes);
// The number of messages in a packed batch with this `flag` field.
constexpr int32_t PackedCountOf(int32_t flag) { return std::clamp(flag, 1, kPackedMessagesMax); }
// The properties that every message of a packed batch has in addition to its own. Empty for other records.
std::string_view SharedPropertiesOf(const MessageView& record);

}  // namespace orbitmq
