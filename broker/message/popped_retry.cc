// SPDX-License-Identifier: Apache-2.0
#include "broker/message/popped_retry.h"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/message/copy_properties.h"
#include "broker/message/put_message.h"

namespace orbitmq::broker {

Bytes AsPoppedRetry(Bytes record, const PoppedRetry& retry) {
  const auto stored = DecodeMessage(record.view(), BodyCheck::kVerifyCrc);
  if (!stored.ok()) return record;
  PutMessage rewritten = CopyStoredMessage(*stored, {std::string(retry.topic), retry.queue.queue_id});
  rewritten.reconsume_times = static_cast<int32_t>(
      std::min<int64_t>(int64_t{rewritten.reconsume_times} + retry.added_retries, INT32_MAX));
  RemoveProperty(rewritten.properties, kPopOriginProperty);
  RemoveProperty(rewritten.properties, kOriginGroupProperty);
  SetProperty(rewritten.properties, property::kPopCk,
              proto::EncodePopHandle({.start_offset = retry.queue.start_offset,
                                      .pop_time_ms = retry.header.pop_time,
                                      .invisible_ms = retry.header.invisible_time,
                                      .revive_queue = retry.header.revive_qid,
                                      .source = retry.queue.source,
                                      .broker_name = retry.broker_name,
                                      .queue_id = retry.queue.queue_id,
                                      .offset = retry.queue.offsets.back()}));
  RecordDraft draft;
  draft.crc = RecordCrc::kNone;
  if (!EncodeMessage(rewritten, draft).ok()) return record;
  PatchRecord(draft.bytes.data(), {stored->queue_offset, stored->log_offset, stored->store_time}, draft.crc);
  return Bytes(std::move(draft.bytes));
}

}  // namespace orbitmq::broker
