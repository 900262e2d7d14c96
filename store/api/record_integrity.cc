// SPDX-License-Identifier: Apache-2.0
#include "store/api/record_integrity.h"

#include "common/base/crc32.h"
#include "common/base/utf8.h"
#include "common/message/message_properties.h"

namespace orbitmq::store {
namespace {

// Whether properties without a record CRC end in garbage, or in a CRC that has lost the separator before it.
bool LooksOverwritten(std::string_view properties) {
  if (!properties.ends_with(kPropertyEnd)) return properties.ends_with('\0') || !IsUtf8(properties);
  if (properties.size() <= kRecordCrcBytes) return false;
  const size_t at = properties.size() - kRecordCrcBytes;
  return properties[at - 1] != kPropertyEnd && properties.substr(at).starts_with(property::kCrc32);
}

// Like CheckRecordCrc, but kAbsent for a producer's properties that only resemble a record CRC. With record
// CRCs off, the broker removes only a well-formed one.
RecordCrcCheck CheckWellFormedCrc(std::string_view record, const MessageView& view) {
  const RecordCrcCheck crc = CheckRecordCrc(record, view);
  if (crc != RecordCrcCheck::kDiffers) return crc;
  const size_t size = view.properties.size();
  return view.properties.find(kPropertyEnd, size - kRecordCrcBytes) == size - 1 ? crc
                                                                                : RecordCrcCheck::kAbsent;
}

}  // namespace

RecordIntegrity IntegrityOf(std::string_view record, const MessageView& view, BodyCheck body) {
  const RecordCrcCheck crc = CheckWellFormedCrc(record, view);
  if (crc == RecordCrcCheck::kMatches) return RecordIntegrity::kIntact;
  if (body == BodyCheck::kVerifyCrc && !view.body.empty() && BodyCrc(view.body) != view.body_crc)
    return RecordIntegrity::kCorrupt;
  const bool overwritten = crc == RecordCrcCheck::kAbsent && LooksOverwritten(view.properties);
  return overwritten || crc == RecordCrcCheck::kDiffers ? RecordIntegrity::kSuspect
                                                        : RecordIntegrity::kBodyIntact;
}

bool IsCorrupt(std::optional<RecordIntegrity> previous, RecordIntegrity record,
               std::optional<RecordIntegrity> next) {
  using enum RecordIntegrity;
  if (record != kSuspect) return record == kCorrupt;
  const auto beside = [&](RecordIntegrity integrity) { return previous == integrity || next == integrity; };
  return beside(kIntact) && !beside(kBodyIntact) && !beside(kSuspect);
}

}  // namespace orbitmq::store
