// SPDX-License-Identifier: Apache-2.0
#include "store/api/inner_batch.h"

#include <algorithm>
#include <utility>

#include "common/base/java_int.h"
#include "common/message/message_properties.h"

namespace orbitmq::store {

int32_t MessageCountOf(const MessageView& record) {
  if (!IsInnerBatch(record.sys_flag)) return 1;
  if (IsPackedBatch(record.sys_flag)) return PackedCountOf(record.flag);
  const auto count = ParseJavaInt<int16_t>(FindProperty(record.properties, property::kInnerNum).value_or(""));
  return count > 1 ? *count : 1;
}

std::vector<BatchEntry> InnerMessagesOf(const MessageView& record) {
  if (!HoldsBatch(record) || (record.sys_flag & sys_flag::kCompressed) != 0) return {};
  const auto count = static_cast<size_t>(MessageCountOf(record));
  auto messages = DecodeBatch(record.body, count);
  if (!messages.ok() || messages->size() != count) return {};
  return *std::move(messages);
}

RecordFields FieldsOf(const MessageView& record) {
  return {.topic = record.topic,
          .queue_id = record.queue_id,
          .flag = record.flag,
          .sys_flag = record.sys_flag,
          .born_time = record.born_time,
          .born_host = record.born_host,
          .store_host = record.store_host,
          .reconsume_times = record.reconsume_times,
          .prepared_transaction_offset = record.prepared_transaction_offset,
          .body = record.body,
          .properties = record.properties};
}

}  // namespace orbitmq::store
