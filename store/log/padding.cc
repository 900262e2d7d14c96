// SPDX-License-Identifier: Apache-2.0
#include "store/log/padding.h"

#include <algorithm>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"

namespace orbitmq::store {
namespace {

constexpr std::string_view kPaddingTopic = "-";

HostAddress PaddingHost() { return *ParseHostAddress("127.0.0.1", 1); }

RecordDraft PaddingDraft(int64_t body_bytes, WallTime born_time, RecordCrc crc) {
  const std::string body(static_cast<size_t>(body_bytes), '\0');
  RecordFields fields;
  fields.topic = kPaddingTopic;
  fields.sys_flag = static_cast<int32_t>(TransactionType::kRollback);
  fields.born_time = born_time;
  fields.born_host = fields.store_host = PaddingHost();
  fields.body = body;
  RecordDraft draft{.bytes = {}, .record_count = 0, .crc = crc};
  ORBITMQ_CHECK(AppendRecord(fields, draft).ok(), "padding exceeds the largest record");
  return draft;
}

}  // namespace

int64_t PaddingBytesMin(RecordCrc crc) { return std::ssize(PaddingDraft(0, {}, crc).bytes); }

std::string EncodePadding(LogOffset at, int64_t bytes, WallTime store_time, RecordCrc crc) {
  return EncodePadding({at, bytes, store_time}, store_time, crc);
}

std::string EncodePadding(const PaddingRequest& padding, WallTime store_time, RecordCrc crc) {
  RecordDraft draft = PaddingDraft(padding.bytes - PaddingBytesMin(crc), padding.newest_message, crc);
  PatchRecord(draft.bytes.data(), {.queue_offset = {0}, .log_offset = padding.at, .store_time = store_time},
              crc);
  return std::move(draft.bytes);
}

bool IsPadding(const MessageView& record) {
  return !IsQueued(record.sys_flag) && record.topic == kPaddingTopic && record.store_host == PaddingHost();
}

Padding PaddingAgainstForgery(const RecordDraft& draft, LogOffset end) {
  constexpr size_t kStatedOffsetAt = 28;
  const std::string_view bytes = draft.bytes;
  Padding padding;
  std::vector<bool> unsafe_shifts;
  for (size_t at = FindRecordBegin(bytes, 1); at != bytes.npos; at = FindRecordBegin(bytes, at + 1)) {
    if (at + kStatedOffsetAt + sizeof(uint64_t) > bytes.size()) {
      // The next message could complete this head.
      const auto peek = PeekRecord(bytes.substr(at));
      if (peek.ok() && peek->IsMessage()) padding.after = PaddingBytesMin(draft.crc);
      continue;
    }
    const uint64_t shift =
        LoadBigEndian<uint64_t>(&bytes[at + kStatedOffsetAt]) - static_cast<uint64_t>(end.value) - at;
    // There are too few heads to rule out all shifts below this bound.
    const size_t bound = 2 * bytes.size();
    if (shift >= bound) continue;
    unsafe_shifts.resize(bound);
    unsafe_shifts[shift] = true;
  }
  if (unsafe_shifts.empty() || !unsafe_shifts[0]) return padding;
  const auto first = unsafe_shifts.begin();
  padding.before = std::find(first + PaddingBytesMin(draft.crc), unsafe_shifts.end(), false) - first;
  return padding;
}

}  // namespace orbitmq::store
