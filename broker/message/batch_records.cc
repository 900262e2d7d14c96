// SPDX-License-Identifier: Apache-2.0
#include "broker/message/batch_records.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "common/message/sys_flag.h"

namespace orbitmq::broker {

Status AppendEach(const PutMessage& batch, std::span<const BatchEntry> entries, std::string_view suffix,
                  bool may_have_crc, RecordDraft& draft) {
  const int32_t flags = (batch.born_host.ipv6 ? sys_flag::kBornHostV6 : 0) |
                        (batch.store_host.ipv6 ? sys_flag::kStoreHostV6 : 0);
  size_t bytes_max = entries.size() * RecordBytes(RecordMagic::kV2, flags, 0, batch.topic.size(),
                                                  1 + suffix.size() + kRecordCrcBytes);
  for (const BatchEntry& entry : entries) bytes_max += entry.body.size() + entry.properties.size();
  draft.bytes.reserve(bytes_max);
  RecordFields fields = RecordFieldsOf(batch);
  std::string changed;
  for (const BatchEntry& entry : entries) {
    fields.flag = entry.flag;
    fields.body = entry.body;
    fields.properties = entry.properties;
    if (may_have_crc || !suffix.empty()) {
      changed = entry.properties;
      if (may_have_crc) RemoveProperty(changed, property::kCrc32);
      if (!suffix.empty() && !changed.empty() && changed.back() != kPropertyEnd) changed += kPropertyEnd;
      fields.properties = changed.append(suffix);
    }
    if (Status s = AppendRecord(fields, draft); !s.ok()) return s;
  }
  return {};
}

}  // namespace orbitmq::broker
