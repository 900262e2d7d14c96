// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "common/message/message_codec.h"
#include "store/api/message_store.h"

namespace orbitmq::store {

// Padding is a record that takes up space in the log, but belongs to no queue: a rolled-back transaction in
// the topic "-". Apache's broker skips it too. Threads: any.

int64_t PaddingBytesMin(RecordCrc crc);
// `bytes` is from PaddingBytesMin to the size of the largest body.
std::string EncodePadding(LogOffset at, int64_t bytes, WallTime store_time, RecordCrc crc);
// Its born time is `padding.newest_message`.
std::string EncodePadding(const PaddingRequest& padding, WallTime store_time, RecordCrc crc);
// No producer can forge padding, because it has a store host of its own.
bool IsPadding(const MessageView& record);
// A time after which no message before this record was stored.
inline WallTime NewestBefore(const MessageView& record) {
  return IsPadding(record) ? record.born_time : record.store_time;
}

// Bytes of padding around a draft; 0 for none.
struct Padding {
  int64_t before = 0;
  int64_t after = 0;
};
// A search after corruption recognizes a record by a head that states its own log offset, and a producer can
// put such a head into a message. Returns the padding that makes every head inside `draft` state a wrong
// offset, if the log ends at `end` (decision 0181).
Padding PaddingAgainstForgery(const RecordDraft& draft, LogOffset end);

}  // namespace orbitmq::store
