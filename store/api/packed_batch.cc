// SPDX-License-Identifier: Apache-2.0
#include "store/api/packed_batch.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"
#include "store/api/record_integrity.h"

namespace orbitmq::store {
namespace {

size_t PackedBytesOf(const BatchEntry& entry) {
  return kBatchEntryFixedBytes + entry.body.size() + entry.properties.size();
}

}  // namespace

bool WorthPacking(std::span<const BatchEntry> entries) {
  const auto shares_a_record = [](const BatchEntry& one) {
    return PackedBytesOf(one) <= kPackedBodyBytesMax / 2;
  };
  return entries.size() > 1 && std::ranges::all_of(entries, shares_a_record);
}

Status AppendPacked(RecordFields batch, std::span<const BatchEntry> entries, RecordDraft& draft) {
  std::string_view rest = batch.body;
  batch.sys_flag |= sys_flag::kPackedBatch;
  // Each record but the last is at least half full.
  const size_t records_max = 1 + 2 * rest.size() / kPackedBodyBytesMax;
  const size_t overhead_max = RecordBytes(RecordMagic::kV2, sys_flag::kBornHostV6 | sys_flag::kStoreHostV6, 0,
                                          batch.topic.size(), batch.properties.size() + 1 + kRecordCrcBytes);
  draft.bytes.reserve(draft.bytes.size() + rest.size() + records_max * overhead_max);
  while (!entries.empty()) {
    size_t bytes = PackedBytesOf(entries.front());
    size_t count = 1;
    for (; count < entries.size() && bytes + PackedBytesOf(entries[count]) <= kPackedBodyBytesMax; ++count)
      bytes += PackedBytesOf(entries[count]);
    batch.flag = static_cast<int32_t>(count);
    batch.body = rest.substr(0, bytes);
    if (Status s = AppendRecord(batch, draft); !s.ok()) return s;
    rest.remove_prefix(bytes);
    entries = entries.subspan(count);
  }
  return {};
}

BatchSplitter::BatchSplitter(const MessageView& batch) : batch_(batch), shared_(SharedPropertiesOf(batch)) {}

MessageView BatchSplitter::ViewOf(const BatchEntry& entry, size_t index) {
  MessageView message = AsSingle(batch_, entry, index);
  if (shared_.empty()) return message;
  properties_ = entry.properties;
  if (!properties_.empty() && properties_.back() != kPropertyEnd) properties_ += kPropertyEnd;
  message.properties = properties_.append(shared_);
  return message;
}

bool BatchSplitter::Encode(const MessageView& message, std::string& records) {
  const size_t at = records.size();
  RecordDraft draft{.bytes = std::move(records), .record_count = 0, .crc = RecordCrc::kNone};
  const bool fits = AppendRecord(FieldsOf(message), draft).ok();
  records = std::move(draft.bytes);
  if (fits)
    PatchRecord(records.data() + at, {message.queue_offset, message.log_offset, message.store_time},
                draft.crc);
  return fits;
}

// The broker writes all of a packed batch's own properties, so a wrong record CRC cannot be a stale one.
bool MaySplit(std::string_view record, const MessageView& view) {
  const RecordIntegrity integrity = IntegrityOf(record, view);
  return integrity == RecordIntegrity::kIntact || integrity == RecordIntegrity::kBodyIntact;
}

Result<Bytes> MessageAt(Bytes record, LogOffset at) {
  const auto view = DecodeMessage(record.view(), BodyCheck::kTrust);
  if (!view.ok()) return view.status();
  const bool packed = IsPackedBatch(view->sys_flag);
  if (at < view->log_offset || at - view->log_offset >= (packed ? MessageCountOf(*view) : 1))
    return Status(StatusCode::kNotFound, StrCat("there is no message at log offset ", at.value));
  if (!packed) return record;
  const auto index = static_cast<size_t>(at - view->log_offset);
  const auto entries = MaySplit(record.view(), *view) ? InnerMessagesOf(*view) : std::vector<BatchEntry>();
  std::string single;
  if (entries.empty() || !BatchSplitter::Encode(BatchSplitter(*view).ViewOf(entries[index], index), single))
    return Status(StatusCode::kCorrupt,
                  StrCat("the batch at log offset ", view->log_offset.value, " is corrupt"));
  return Bytes(std::move(single));
}

}  // namespace orbitmq::store
