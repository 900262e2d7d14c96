// SPDX-License-Identifier: Apache-2.0
#include "common/message/message_properties.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>

#include "common/base/byte_block.h"
#include "common/base/strings.h"
#include "common/message/priority.h"

namespace orbitmq {
namespace {

// Apache rejects these names for user properties (MessageConst.STRING_HASH_SET).
constexpr auto kReserved = std::to_array<std::string_view>({
    property::kFirstPopTime,
    property::kArriveTime,
    property::kBornTimestamp,
    property::kBuyerId,
    property::kCluster,
    property::kConsumeStartTime,
    property::kCorrectionFlag,
    property::kCorrelationId,
    property::kDelayTimeLevel,
    property::kDlqOriginMessageId,
    property::kDlqOriginTopic,
    property::kDupInfo,
    property::kExtendUniqueInfo,
    property::kInnerMultiQueueOffset,
    property::kInstanceId,
    property::kKeys,
    property::kMaxOffset,
    property::kMaxReconsumeTimes,
    property::kMinOffset,
    property::kMq2Flag,
    property::kMsgRegion,
    property::kMessageType,
    property::kOriginMessageId,
    property::kProducerGroup,
    property::kPopCk,
    property::kPopCkOffset,
    property::kPushReplyTime,
    property::kRealQueueId,
    property::kRealTopic,
    property::kReconsumeTime,
    property::kReplyToClient,
    property::kRetryTopic,
    property::kTags,
    property::kTimerDelayLevel,
    property::kTimerDelayMs,
    property::kTimerDelaySec,
    property::kTimerDeliverMs,
    property::kTimerDelUniqueKey,
    property::kTimerDequeueMs,
    property::kTimerEnqueueMs,
    property::kTimerOutMs,
    property::kTimerRollTimes,
    property::kTraceSwitch,
    property::kTransactionPrepared,
    property::kTransactionPreparedQueueOffset,
    property::kTransferFlag,
    property::kTtl,
    property::kUniqueKey,
    property::kWaitStoreMsgOk,
    property::kBornHost,
    property::kCrc32,
    kPriorityProperty,
});

// Returns the first occurrence of `wanted` in [at, end), or `end`.
inline const char* FindByte(const char* at, const char* end, char wanted) {
  for (; static_cast<size_t>(end - at) >= ByteBlock::kBytes; at += ByteBlock::kBytes) {
    if (const uint32_t found = ByteBlock(at).Equal(wanted)) return at + std::countr_zero(found);
  }
  if (end - at >= 8) {  // Two halves that may overlap.
    const uint32_t found = ByteBlock(at, end - 8).Equal(wanted);
    const int first = std::countr_zero(found | 1u << 16);
    return first < 8 ? at + first : end - (16 - first);
  }
  while (at != end && *at != wanted) ++at;
  return at;
}

// Returns the piece up to the next 0x02 or the end, and removes it and its separator from `rest`.
inline std::string_view TakePiece(std::string_view& rest) {
  const std::string_view piece(rest.data(), FindByte(rest.data(), rest.data() + rest.size(), kPropertyEnd));
  rest.remove_prefix(std::min(piece.size() + 1, rest.size()));
  return piece;
}

bool PieceHasName(std::string_view piece, std::string_view name) {
  return piece.size() > name.size() && piece[name.size()] == kPropertyNameEnd && piece.starts_with(name);
}

// Returns the offset of the next entry called `name`, or npos. Most lookups miss, so rather than splitting
// the string, this scans for the name's first character followed by 0x01 at the right distance.
size_t FindPiece(std::string_view properties, std::string_view name, size_t from) {
  if (name.empty() || properties.size() <= name.size()) return std::string_view::npos;
  const char* const text = properties.data();
  const size_t end = properties.size() - name.size();  // One past the last possible start of a match.
  const auto begins_at = [&](size_t at) {
    return (at == 0 || text[at - 1] == kPropertyEnd) &&
           PieceHasName({text + at, text + properties.size()}, name);
  };
  if (end < ByteBlock::kBytes) {
    while (from < end && !begins_at(from)) ++from;
    return from < end ? from : std::string_view::npos;
  }
  const auto marks = [text, first = name.front(), name_end = text + name.size()](size_t block) {
    return ByteBlock(text + block).Equal(first) & ByteBlock(name_end + block).Equal(kPropertyNameEnd);
  };
  const size_t last = end - ByteBlock::kBytes;  // The last block overlaps the previous one.
  for (; from < end; from += ByteBlock::kBytes) {
    uint32_t left = 0;
    while (from < last && (left = marks(from)) == 0) from += ByteBlock::kBytes;
    if (from >= last) left = marks(last) >> (from - last);
    for (; left != 0; left &= left - 1) {
      if (const size_t at = from + std::countr_zero(left); begins_at(at)) return at;
    }
  }
  return std::string_view::npos;
}

}  // namespace

std::optional<PropertyEntry> PropertyCursor::Next() {
  while (!rest_.empty()) {
    const char* const begin = rest_.data();
    const char* const end = begin + TakePiece(rest_).size();
    // Search past the end of the entry, so that a short one can still be scanned as a full block.
    const char* const name_end =
        FindByte(begin, end + std::min(rest_.size(), ByteBlock::kBytes), kPropertyNameEnd);
    if (name_end > begin && end - name_end > 1) return PropertyEntry{{begin, name_end}, {name_end + 1, end}};
  }
  return std::nullopt;
}

std::optional<std::string_view> FindProperty(std::string_view properties, std::string_view name) {
  std::optional<std::string_view> found;
  for (size_t at = 0; (at = FindPiece(properties, name, at)) != std::string_view::npos;) {
    std::string_view rest = properties.substr(at);
    const std::string_view piece = TakePiece(rest);
    if (piece.size() > name.size() + 1) found = piece.substr(name.size() + 1);
    at = properties.size() - rest.size();
  }
  return found;
}

PropertyMap PropertiesToMap(std::string_view properties) {
  PropertyMap map;
  PropertyCursor cursor(properties);
  while (const auto entry = cursor.Next()) {
    map.insert_or_assign(std::string(entry->name), std::string(entry->value));
  }
  return map;
}

std::string PropertiesFromMap(const PropertyMap& map) {
  std::string out;
  size_t bytes = 0;
  for (const auto& [name, value] : map) bytes += name.size() + value.size() + 2;
  out.reserve(bytes);
  for (const auto& [name, value] : map) {
    if (!name.empty() && !value.empty()) AppendProperty(out, name, value);
  }
  return out;
}

void AppendProperty(std::string& properties, std::string_view name, std::string_view value) {
  if (!properties.empty() && properties.back() != kPropertyEnd) properties += kPropertyEnd;
  properties.append(name) += kPropertyNameEnd;
  properties.append(value) += kPropertyEnd;
}

void SetProperty(std::string& properties, std::string_view name, std::string_view value) {
  RemoveProperty(properties, name);
  AppendProperty(properties, name, value);
}

void RemoveProperty(std::string& properties, std::string_view name) {
  RemoveProperties(properties, std::span(&name, 1));
}

void RemoveProperties(std::string& properties, std::span<const std::string_view> names) {
  // Length of the retained prefix. Later entries are compacted towards it.
  size_t kept = std::string::npos;
  for (const std::string_view name : names) kept = std::min(kept, FindPiece(properties, name, 0));
  if (kept == std::string::npos) return;
  std::string_view rest = std::string_view(properties).substr(kept);
  while (!rest.empty()) {
    const size_t begin = properties.size() - rest.size();
    const std::string_view piece = TakePiece(rest);
    const bool drop = std::any_of(names.begin(), names.end(),
                                  [&](std::string_view name) { return PieceHasName(piece, name); });
    if (drop) continue;
    const size_t bytes = properties.size() - rest.size() - begin;
    if (kept != begin) std::copy_n(properties.begin() + begin, bytes, properties.begin() + kept);
    kept += bytes;
  }
  properties.resize(kept);
}

Status CheckProperty(std::string_view name, std::string_view value) {
  const auto bad = [&](std::string_view why) {
    return Status(StatusCode::kInvalidArgument, StrCat("property \"", Printable(name), "\": ", why));
  };
  if (name.empty()) return bad("the name is empty");
  if (value.empty()) return bad("the value is empty, so readers would ignore the property");
  for (const std::string_view text : {name, value}) {
    if (text.find(kPropertyNameEnd) != std::string_view::npos ||
        text.find(kPropertyEnd) != std::string_view::npos)
      return bad("bytes 0x01 and 0x02 separate properties and may not occur in a name or value");
  }
  return Status::Ok();
}

bool IsReservedProperty(std::string_view name) {
  return std::find(kReserved.begin(), kReserved.end(), name) != kReserved.end();
}

Status CheckUserProperty(std::string_view name, std::string_view value) {
  if (IsReservedProperty(name)) {
    return {StatusCode::kInvalidArgument,
            StrCat("property \"", Printable(name),
                   "\": the name is reserved for the system; choose another name")};
  }
  return CheckProperty(name, value);
}

}  // namespace orbitmq
