// SPDX-License-Identifier: Apache-2.0
#include "store/api/record_integrity.h"

#include "common/base/crc32.h"
#include "common/message/message_properties.h"

namespace orbitmq::store {

RecordCrcCheck CheckWellFormedCrc(std::string_view record, const MessageView& view) {
  const RecordCrcCheck crc = CheckRecordCrc(record, view);
  if (crc != RecordCrcCheck::kDiffers) return crc;
  const size_t size = view.properties.size();
  return view.properties.find(kPropertyEnd, size - kRecordCrcBytes) == size - 1 ? crc
                                                                                : RecordCrcCheck::kAbsent;
}

RecordIntegrity IntegrityOf(std::string_view record, const MessageView& view) {
  const RecordCrcCheck crc = CheckWellFormedCrc(record, view);
  if (crc == RecordCrcCheck::kMatches) return RecordIntegrity::kIntact;
  if (!view.body.empty() && BodyCrc(view.body) != view.body_crc) return RecordIntegrity::kCorrupt;
  const bool zeroed = crc == RecordCrcCheck::kAbsent && view.properties.ends_with('\0');
  return zeroed || crc == RecordCrcCheck::kDiffers ? RecordIntegrity::kSuspect : RecordIntegrity::kBodyIntact;
}

}  // namespace orbitmq::store
