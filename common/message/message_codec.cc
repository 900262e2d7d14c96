// SPDX-License-Identifier: Apache-2.0
#include "common/message/message_codec.h"

#include <algorithm>
#include <cstring>

#include "common/base/bytes.h"
#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/base/system/c_library.h"
#include "common/message/limits.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"

namespace orbitmq {
namespace {

// Positions in a record that do not depend on the length of the host addresses.
constexpr size_t kMagicAt = 4;
constexpr size_t kFlagAt = 16;
constexpr size_t kQueueOffsetAt = 20;
constexpr size_t kLogOffsetAt = 28;
constexpr size_t kSysFlagAt = 36;
constexpr size_t kBornHostAt = 48;

constexpr size_t HostBytes(bool ipv6) { return (ipv6 ? 16 : 4) + 4; }
constexpr size_t BornHostBytes(int32_t sys_flag) {
  return HostBytes((sys_flag & sys_flag::kBornHostV6) != 0);
}
constexpr size_t StoreHostBytes(int32_t sys_flag) {
  return HostBytes((sys_flag & sys_flag::kStoreHostV6) != 0);
}

constexpr size_t StoreTimeAt(int32_t sys_flag) { return kBornHostAt + BornHostBytes(sys_flag); }
static_assert(kRecordHeadBytes == StoreTimeAt(sys_flag::kBornHostV6) + 8);

// The number of bytes before the body.
constexpr size_t PrefixBytes(int32_t sys_flag) {
  return StoreTimeAt(sys_flag) + 8 + StoreHostBytes(sys_flag) + 4 + 8 + 4;
}

// The record CRC at the very end of a record: name, 0x01, ten digits, 0x02.
constexpr std::string_view kCrcName = "__CRC32#\x01";
constexpr size_t kCrcDigits = 10;
constexpr uint32_t kCrcMask = 0x7FFFFFFF;  // As in BodyCrc.
static_assert(kCrcName.size() + kCrcDigits + 1 == kRecordCrcBytes);
static_assert(kCrcName.substr(0, kCrcName.size() - 1) == property::kCrc32);

// Returns the number of bytes that a record CRC adds to `properties`, or 0 if it does not fit.
constexpr size_t CrcOverhead(std::string_view properties) {
  const bool separate = !properties.empty() && properties.back() != kPropertyEnd;
  const size_t overhead = kRecordCrcBytes + (separate ? 1 : 0);
  return properties.size() + overhead > kPropertiesBytesMax ? 0 : overhead;
}

// Whether `properties` ends with the CRC property. The preceding byte must be a separator, which rules out a
// longer name with the same suffix.
bool EndsInCrc(std::string_view properties) {
  if (properties.size() < kRecordCrcBytes || properties.back() != kPropertyEnd) return false;
  const size_t at = properties.size() - kRecordCrcBytes;
  if (at > 0 && properties[at - 1] != kPropertyEnd) return false;
  return properties.substr(at, kCrcName.size()) == kCrcName;
}

// For properties that end like a record CRC and leave no space for one. Recovery would take the record for a
// corrupt one, so the real CRC replaces those bytes.
RecordFields WithoutFalseCrc(RecordFields fields) {
  fields.properties.remove_suffix(kRecordCrcBytes);
  return fields;
}

// Returns the properties of a record that AppendRecord encoded.
std::string_view PropertiesOf(const char* record, size_t total, int32_t sys_flag) {
  size_t at = PrefixBytes(sys_flag);
  at += static_cast<size_t>(LoadBigEndian<int32_t>(record + at - 4));
  const bool v2 = LoadBigEndian<uint32_t>(record + kMagicAt) == static_cast<uint32_t>(RecordMagic::kV2);
  at +=
      v2 ? size_t{2} + LoadBigEndian<uint16_t>(record + at) : size_t{1} + LoadBigEndian<uint8_t>(record + at);
  return {record + at + 2, total - at - 2};
}

// Up to this size, one pass over the finished record is cheaper than combining two CRCs. In place of its CRC
// digits, a larger draft holds the CRC of the bytes between the fixed fields and that property.
constexpr size_t kSmallRecordBytesMax = 2048;

void PutDigits(char* to, uint32_t crc) {
  static constexpr auto kPairs = [] {
    std::array<std::array<char, 2>, 100> pairs{};
    for (size_t i = 0; i < pairs.size(); ++i)
      pairs[i] = {static_cast<char>('0' + i % 10), static_cast<char>('0' + i / 10)};
    return pairs;
  }();
  for (size_t i = 0; i < kCrcDigits; i += 2, crc /= 100) std::memcpy(to + i, kPairs[crc % 100].data(), 2);
}

// Without the attribute, GCC assumes that a decoder rarely passes all its checks, and optimizes the rest for
// size.
[[gnu::cold]] Status Corrupt(std::string_view what, std::string_view field, int64_t value) {
  return {StatusCode::kCorrupt, StrCat(what, ": ", field, " is ", value)};
}

// Writes fields sequentially, without bounds checks.
class Cursor final {
 public:
  explicit Cursor(char* to) : to_(to) {}
  template <class T>
  void Put(T value) {
    StoreBigEndian<T>(to_, value);
    to_ += sizeof(T);
  }
  void PutBytes(const void* from, size_t count) {
    if (count > 0) std::memcpy(to_, from, count);
    to_ += count;
  }
  void PutHost(const HostAddress& host) {
    PutBytes(host.bytes.data(), 4);  // Copies of a constant size are inlined.
    if (host.ipv6) PutBytes(host.bytes.data() + 4, 12);
    Put<int32_t>(host.port);
  }

 private:
  char* to_;
};

// Reads fields sequentially, without bounds checks.
class Fields final {
 public:
  explicit Fields(const char* from) : from_(from) {}
  template <class T>
  T Take() {
    const T value = LoadBigEndian<T>(from_);
    from_ += sizeof(T);
    return value;
  }
  void TakeHost(bool ipv6, HostAddress& host) {
    host.ipv6 = ipv6;
    std::memcpy(host.bytes.data(), from_, 4);
    if (ipv6) std::memcpy(host.bytes.data() + 4, from_ + 4, 12);
    from_ += ipv6 ? 16 : 4;
    host.port = Take<int32_t>();
  }

 private:
  const char* from_;
};

// Reads the fields between magic and body length. The caller has checked that there are enough bytes.
void ReadFixed(const char* record, int32_t sys_flag, MessageView& view) {
  Fields fields(record + kRecordPeekBytes);
  view.body_crc = fields.Take<uint32_t>();
  view.queue_id = fields.Take<int32_t>();
  view.flag = fields.Take<int32_t>();
  view.queue_offset = {fields.Take<int64_t>()};
  view.log_offset = {fields.Take<int64_t>()};
  view.sys_flag = fields.Take<int32_t>();
  view.born_time = FromEpochMillis(fields.Take<int64_t>());
  fields.TakeHost((sys_flag & sys_flag::kBornHostV6) != 0, view.born_host);
  view.store_time = FromEpochMillis(fields.Take<int64_t>());
  fields.TakeHost((sys_flag & sys_flag::kStoreHostV6) != 0, view.store_host);
  view.reconsume_times = fields.Take<int32_t>();
  view.prepared_transaction_offset = fields.Take<int64_t>();
}

Status DecodeRecord(std::string_view bytes, BodyCheck check, MessageView& view) {
  const auto peek = PeekRecord(bytes);
  if (!peek) return peek.status();
  view.total_bytes = peek->total_bytes;
  view.magic = static_cast<RecordMagic>(peek->magic);
  if (!peek->IsMessage()) return Corrupt("record", "magic", peek->magic);
  if (view.total_bytes < 0 || static_cast<size_t>(view.total_bytes) > bytes.size()) {
    return Corrupt("record", "total size", view.total_bytes);
  }
  // Bound all further reads by the record's own size.
  const std::string_view record = bytes.substr(0, static_cast<size_t>(view.total_bytes));
  const bool has_flags = record.size() >= kSysFlagAt + 4;
  const auto sys_flag = has_flags ? LoadBigEndian<int32_t>(record.data() + kSysFlagAt) : 0;
  const size_t prefix = PrefixBytes(sys_flag);
  if (!has_flags || record.size() < prefix) return Corrupt("record", "total size", view.total_bytes);
  ReadFixed(record.data(), sys_flag, view);
  ByteReader reader(record.substr(prefix - 4));
  const auto body_bytes = reader.Read<int32_t>();
  view.body = reader.ReadBytes(body_bytes);
  if (!reader.ok()) return Corrupt("record", "body length", body_bytes);
  const int32_t topic_bytes = view.magic == RecordMagic::kV1 ? reader.Read<int8_t>() : reader.Read<int16_t>();
  if (!reader.ok() || topic_bytes <= 0) return Corrupt("record", "topic length", topic_bytes);
  view.topic = reader.ReadBytes(topic_bytes);
  if (!reader.ok()) return Corrupt("record", "topic length", topic_bytes);
  const auto properties_bytes = reader.Read<int16_t>();
  view.properties = reader.ReadBytes(properties_bytes);
  if (!reader.ok()) return Corrupt("record", "properties length", properties_bytes);
  if (reader.remaining() != 0) return Corrupt("record", "total size", view.total_bytes);
  // Java does not check the CRC of an empty body either.
  if (check == BodyCheck::kVerifyCrc && !view.body.empty() && BodyCrc(view.body) != view.body_crc) {
    return Corrupt("record", "body CRC", view.body_crc);
  }
  return {};
}

}  // namespace

std::string HostAddress::IpText() const {
  char text[INET6_ADDRSTRLEN] = "";
  ::inet_ntop(ipv6 ? AF_INET6 : AF_INET, bytes.data(), text, sizeof(text));
  return text;
}

std::string HostAddress::ToString() const {
  return ipv6 ? StrCat('[', IpText(), "]:", port) : StrCat(IpText(), ':', port);
}

Result<HostAddress> ParseHostAddress(std::string_view ip, uint16_t port) {
  const std::string text(ip);
  HostAddress host;
  host.port = port;
  if (text.size() < INET6_ADDRSTRLEN && text.find('\0') == std::string::npos) {
    if (::inet_pton(AF_INET, text.c_str(), host.bytes.data()) == 1) return host;
    host.ipv6 = true;
    if (::inet_pton(AF_INET6, text.c_str(), host.bytes.data()) == 1) return host;
  }
  return Status(StatusCode::kInvalidArgument,
                StrCat("\"", Printable(ip), "\" is not an IPv4 or IPv6 address"));
}

Result<RecordPeek> PeekRecord(std::string_view bytes) {
  if (bytes.size() < kRecordPeekBytes) {
    return Corrupt("record", "bytes left", static_cast<int64_t>(bytes.size()));
  }
  return RecordPeek{LoadBigEndian<int32_t>(bytes.data()), LoadBigEndian<uint32_t>(bytes.data() + kMagicAt)};
}

std::optional<RecordHead> ReadRecordHead(std::string_view bytes) {
  if (bytes.size() < kRecordHeadBytes) return std::nullopt;
  const char* const record = bytes.data();
  const RecordPeek peek{LoadBigEndian<int32_t>(record), LoadBigEndian<uint32_t>(record + kMagicAt)};
  if (!peek.IsMessage()) return std::nullopt;
  const auto sys_flag = LoadBigEndian<int32_t>(record + kSysFlagAt);
  return RecordHead{.total_bytes = peek.total_bytes,
                    .log_offset = {LoadBigEndian<int64_t>(record + kLogOffsetAt)},
                    .sys_flag = sys_flag,
                    .store_time = FromEpochMillis(LoadBigEndian<int64_t>(record + StoreTimeAt(sys_flag))),
                    .flag = LoadBigEndian<int32_t>(record + kFlagAt)};
}

// Every append is searched. Unlike string_view::find, this is not slowed down by frequent partial matches.
size_t FindRecordBegin(std::string_view bytes, size_t from) {
  constexpr size_t kPrefixBytes = 3;  // Common to both magic numbers.
  constexpr size_t kBlockBytes = 64;
  const auto is_magic = [](const char* at) {
    return static_cast<uint8_t>((at[0] == '\xDA') & (at[1] == '\xA3') & (at[2] == '\x20'));
  };
  size_t at = std::min(bytes.find('\xDA', from + kMagicAt), bytes.size());  // Text rarely has this byte.
  for (; at + kBlockBytes + kPrefixBytes <= bytes.size(); at += kBlockBytes) {
    const char* const block = bytes.data() + at;
    uint8_t found = 0;  // Without branches, the compiler vectorizes the loop.
    for (size_t i = 0; i < kBlockBytes; ++i) found |= is_magic(block + i);
    if (found != 0) break;
  }
  for (; at + kPrefixBytes <= bytes.size(); ++at) {
    if (bytes[at] == '\xDA' && is_magic(bytes.data() + at) != 0) return at - kMagicAt;
  }
  return std::string_view::npos;
}

std::string FillerHeader(int64_t total_bytes) {
  std::string out(kRecordPeekBytes, '\0');
  StoreBigEndian<int32_t>(out.data(), static_cast<int32_t>(total_bytes));
  StoreBigEndian<uint32_t>(out.data() + kMagicAt, static_cast<uint32_t>(RecordMagic::kBlank));
  return out;
}

Result<MessageView> DecodeMessage(std::string_view bytes, BodyCheck check) {
  // Decodes in place, because copying a view that has just been written costs more than decoding it.
  static constexpr MessageView kEmpty{};
  Result<MessageView> view = kEmpty;
  if (Status s = DecodeRecord(bytes, check, *view); !s.ok()) view = std::move(s);
  return view;
}

size_t RecordBytes(RecordMagic magic, int32_t sys_flag, size_t body_bytes, size_t topic_bytes,
                   size_t properties_bytes) {
  const size_t topic_length_bytes = magic == RecordMagic::kV2 ? 2 : 1;
  return PrefixBytes(sys_flag) + body_bytes + topic_length_bytes + topic_bytes + 2 + properties_bytes;
}

Status AppendRecord(const RecordFields& fields, RecordDraft& draft) {
  const auto reject = [](std::string_view field, size_t bytes, size_t bytes_max) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("message ", field, " has ", bytes, " bytes; the limit is ", bytes_max));
  };
  if (fields.topic.empty()) return {StatusCode::kInvalidArgument, "message topic is empty"};
  if (fields.topic.size() > limits::kRetryTopicBytesMax) {
    return reject("topic", fields.topic.size(), limits::kRetryTopicBytesMax);
  }
  if (fields.properties.size() > kPropertiesBytesMax) {
    return reject("properties", fields.properties.size(), kPropertiesBytesMax);
  }
  if (fields.body.size() > limits::kMessageBodyBytesMax) {
    return reject("body", fields.body.size(), limits::kMessageBodyBytesMax);
  }
  const RecordMagic magic = fields.topic.size() > kTopicBytesMaxV1 ? RecordMagic::kV2 : RecordMagic::kV1;
  int32_t flags = fields.sys_flag & ~(sys_flag::kBornHostV6 | sys_flag::kStoreHostV6);
  if (fields.born_host.ipv6) flags |= sys_flag::kBornHostV6;
  if (fields.store_host.ipv6) flags |= sys_flag::kStoreHostV6;
  const size_t crc_bytes = draft.crc == RecordCrc::kWhole ? CrcOverhead(fields.properties) : 0;
  if (draft.crc == RecordCrc::kWhole && crc_bytes == 0 && EndsInCrc(fields.properties))
    return AppendRecord(WithoutFalseCrc(fields), draft);
  const size_t properties_bytes = fields.properties.size() + crc_bytes;
  const size_t total = RecordBytes(magic, flags, fields.body.size(), fields.topic.size(), properties_bytes);
  const size_t at = draft.bytes.size();
  draft.bytes.resize(at + total);
  Cursor out(draft.bytes.data() + at);
  out.Put<int32_t>(static_cast<int32_t>(total));
  out.Put<uint32_t>(static_cast<uint32_t>(magic));
  const uint32_t body_crc = Crc32(fields.body);
  out.Put<uint32_t>(body_crc & kCrcMask);
  out.Put<int32_t>(fields.queue_id);
  out.Put<int32_t>(fields.flag);
  out.Put<int64_t>(0);  // PatchRecord sets queue offset and log offset.
  out.Put<int64_t>(0);
  out.Put<int32_t>(flags);
  out.Put<int64_t>(ToEpochMillis(fields.born_time));
  out.PutHost(fields.born_host);
  out.Put<int64_t>(0);  // PatchRecord sets the store time.
  out.PutHost(fields.store_host);
  out.Put<int32_t>(fields.reconsume_times);
  out.Put<int64_t>(fields.prepared_transaction_offset);
  out.Put<int32_t>(static_cast<int32_t>(fields.body.size()));
  out.PutBytes(fields.body.data(), fields.body.size());
  if (magic == RecordMagic::kV1) {
    out.Put<uint8_t>(static_cast<uint8_t>(fields.topic.size()));
  } else {
    out.Put<uint16_t>(static_cast<uint16_t>(fields.topic.size()));
  }
  out.PutBytes(fields.topic.data(), fields.topic.size());
  out.Put<uint16_t>(static_cast<uint16_t>(properties_bytes));
  out.PutBytes(fields.properties.data(), fields.properties.size());
  if (crc_bytes > 0) {
    if (crc_bytes > kRecordCrcBytes) out.Put<uint8_t>(kPropertyEnd);
    uint32_t of_rest = 0;
    if (total > kSmallRecordBytesMax) {
      const size_t body_end = at + PrefixBytes(flags) + fields.body.size();
      const std::string_view rest(draft.bytes.data() + body_end, at + total - kRecordCrcBytes - body_end);
      of_rest = Crc32(rest, body_crc);
    }
    out.PutBytes(kCrcName.data(), kCrcName.size());
    out.PutBytes(&of_rest, sizeof(of_rest));
    out.PutBytes("000000", kCrcDigits - sizeof(of_rest));
    out.Put<uint8_t>(kPropertyEnd);
  }
  ++draft.record_count;
  return Status::Ok();
}

void PatchRecord(char* record, const RecordPlacement& placement, RecordCrc crc) {
  StoreBigEndian<int64_t>(record + kQueueOffsetAt, placement.queue_offset.value);
  StoreBigEndian<int64_t>(record + kLogOffsetAt, placement.log_offset.value);
  const auto flags = LoadBigEndian<int32_t>(record + kSysFlagAt);
  StoreBigEndian<int64_t>(record + StoreTimeAt(flags), ToEpochMillis(placement.store_time));
  if (crc == RecordCrc::kNone) return;
  const auto total = static_cast<size_t>(LoadBigEndian<int32_t>(record));
  if (!EndsInCrc(PropertiesOf(record, total, flags))) return;
  char* const digits = record + total - kCrcDigits - 1;
  if (total <= kSmallRecordBytesMax) return PutDigits(digits, BodyCrc({record, total - kRecordCrcBytes}));
  uint32_t of_rest = 0;
  std::memcpy(&of_rest, digits, sizeof(of_rest));
  const size_t prefix_bytes = PrefixBytes(flags);
  const size_t rest_bytes = total - kRecordCrcBytes - prefix_bytes;
  PutDigits(digits, Crc32Combine(Crc32({record, prefix_bytes}), of_rest, rest_bytes) & kCrcMask);
}

RecordCrcCheck CheckRecordCrc(std::string_view record, const MessageView& view) {
  const std::string_view properties = view.properties;
  const bool full = CrcOverhead(properties) == 0;
  if (!EndsInCrc(properties)) return full ? RecordCrcCheck::kNoSpace : RecordCrcCheck::kAbsent;
  char expected[kCrcDigits];
  PutDigits(expected, BodyCrc(record.substr(0, record.size() - kRecordCrcBytes)));
  const std::string_view digits = properties.substr(properties.size() - kCrcDigits - 1, kCrcDigits);
  if (digits == std::string_view(expected, kCrcDigits)) return RecordCrcCheck::kMatches;
  // If a producer's full properties ended like a record CRC, 0.1.0 stored them with wrong digits.
  return full ? RecordCrcCheck::kNoSpace : RecordCrcCheck::kDiffers;
}

void WriteBatchEntry(const BatchEntry& entry, EntryBody body, char* out) {
  ORBITMQ_CHECK(entry.properties.size() <= kPropertiesBytesMax,
                "the properties of a batch entry are too long");
  ORBITMQ_CHECK(entry.body.size() <= limits::kMessageBodyBytesMax, "the body of a batch entry is too long");
  Cursor to(out);
  to.Put<int32_t>(static_cast<int32_t>(BatchEntryBytes(entry)));
  to.Put<int32_t>(
      entry.sys_flag);  // In place of the magic and the body CRC, which Apache leaves 0 and ignores.
  to.Put<int32_t>(0);
  to.Put<int32_t>(entry.flag);
  to.Put<int32_t>(static_cast<int32_t>(entry.body.size()));
  if (body == EntryBody::kInclude) to.PutBytes(entry.body.data(), entry.body.size());
  to.Put<uint16_t>(static_cast<uint16_t>(entry.properties.size()));
  to.PutBytes(entry.properties.data(), entry.properties.size());
}

void AppendBatchEntry(const BatchEntry& entry, std::string& out) {
  const size_t at = out.size();
  out.resize(at + BatchEntryBytes(entry));
  WriteBatchEntry(entry, EntryBody::kInclude, out.data() + at);
}

Result<std::vector<BatchEntry>> DecodeBatch(std::string_view body, size_t entries_max) {
  std::vector<BatchEntry> entries;
  const auto corrupt = [&entries](std::string_view field, int64_t value) {
    return Corrupt(StrCat("batch entry ", entries.size()), field, value);
  };
  while (!body.empty()) {
    if (entries.size() == entries_max) {
      return Status(StatusCode::kResourceExhausted,
                    StrCat("a batch has more than ", entries_max, " messages"));
    }
    if (body.size() < kBatchEntryFixedBytes) return corrupt("bytes left", static_cast<int64_t>(body.size()));
    const auto total = LoadBigEndian<int32_t>(body.data());
    if (total < 0 || static_cast<size_t>(total) > body.size()) return corrupt("total size", total);
    ByteReader reader(body.substr(0, static_cast<size_t>(total)));
    BatchEntry entry;
    reader.Skip(sizeof(total));
    entry.sys_flag = reader.Read<int32_t>();
    reader.Skip(sizeof(int32_t));  // The body CRC.
    entry.flag = reader.Read<int32_t>();
    const auto body_bytes = reader.Read<int32_t>();
    entry.body = reader.ReadBytes(body_bytes);
    if (!reader.ok()) return corrupt("body length", body_bytes);
    const auto properties_bytes = reader.Read<int16_t>();
    entry.properties = reader.ReadBytes(properties_bytes);
    if (!reader.ok()) return corrupt("properties length", properties_bytes);
    if (reader.remaining() != 0) return corrupt("total size", total);
    // The messages of a batch tend to have similar sizes.
    if (entries.empty()) entries.reserve(std::min(entries_max, body.size() / static_cast<size_t>(total)));
    entries.push_back(entry);
    body.remove_prefix(static_cast<size_t>(total));
  }
  return entries;
}

bool HoldsBatch(const MessageView& record) {
  constexpr int32_t kBoth = sys_flag::kInnerBatch | sys_flag::kNeedUnwrap;
  return (record.sys_flag & kBoth) == kBoth;
}

MessageView AsSingle(MessageView batch, const BatchEntry& message, size_t index) {
  // A corrupt offset must not overflow.
  const auto after = [index](int64_t first) {
    return static_cast<int64_t>(static_cast<uint64_t>(first) + index);
  };
  if (IsPackedBatch(batch.sys_flag)) {
    const size_t properties_bytes = message.properties.size() + SharedPropertiesOf(batch).size();
    batch.total_bytes = static_cast<int32_t>(
        RecordBytes(batch.magic, batch.sys_flag, message.body.size(), batch.topic.size(), properties_bytes));
    batch.log_offset = {after(batch.log_offset.value)};
    batch.body_crc = 0;
  }
  batch.queue_offset = {after(batch.queue_offset.value)};
  batch.sys_flag &= ~(sys_flag::kPackedBatch | sys_flag::kCompressed);
  batch.flag = message.flag;
  batch.body = message.body;
  batch.properties = message.properties;
  return batch;
}

std::string_view SharedPropertiesOf(const MessageView& record) {
  if (!IsPackedBatch(record.sys_flag)) return {};
  std::string_view shared = record.properties;
  if (EndsInCrc(shared)) shared.remove_suffix(kRecordCrcBytes);
  return shared;
}

}  // namespace orbitmq
