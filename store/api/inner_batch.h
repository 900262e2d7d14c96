// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/message/message_codec.h"
#include "common/message/sys_flag.h"

// An inner batch is a record whose body contains many messages with consecutive queue offsets.
// Format: docs/internals/store-format/indexes.md "Batch queues".
// Threads: any.
namespace orbitmq::store {

inline constexpr int32_t kInnerBatchMessagesMax = INT16_MAX;  // A queue unit stores the count in 16 bits.

constexpr bool IsInnerBatch(int32_t flags) { return (flags & sys_flag::kInnerBatch) != 0; }

// Prepared and rollback transaction records are not queued, and have queue offset 0.
constexpr bool IsQueued(int32_t flags) {
  const TransactionType type = TransactionTypeOf(flags);
  return type == TransactionType::kNone || type == TransactionType::kCommit;
}

// The number of queue offsets that a record occupies.
int32_t MessageCountOf(const MessageView& record);

// The messages of an inner batch, as views into the record. Empty for other records and for batches whose
// body only the application can decode.
std::vector<BatchEntry> InnerMessagesOf(const MessageView& record);

// The fields that AppendRecord needs to re-encode the record.
RecordFields FieldsOf(const MessageView& record);

}  // namespace orbitmq::store
