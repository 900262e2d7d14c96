// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "common/base/bytes.h"
#include "common/message/message_codec.h"

// A packed batch is an inner batch in an ordinary queue. Each of its messages has a queue unit and a log
// offset of its own, and gets the record's properties in addition to its own (decision 0203).
// Format: docs/internals/store-format/commit-log.md "Packed batches".
// Threads: any.
namespace orbitmq::store {

// Older releases and Apache's broker would deliver, filter and look up such records wrongly.
inline constexpr int32_t kPackedBatchFormatLevel = 3;

// Whether packing saves anything. `entries` are those of a batch request.
bool WorthPacking(std::span<const BatchEntry> entries);

// Appends the entries to the draft, in as many records as kPackedBodyBytesMax requires. They must be what
// DecodeBatch has returned for `batch.body`. Errors: those of AppendRecord.
Status AppendPacked(RecordFields batch, std::span<const BatchEntry> entries, RecordDraft& draft);

// Turns the messages of an inner batch, which may be packed, into ordinary records without a record CRC.
// Verify the batch first, because each record gets a new body CRC. `batch` must outlive this object.
class BatchSplitter final {
 public:
  explicit BatchSplitter(const MessageView& batch);

  // Message `index` of the batch. Its properties are valid until the next call.
  MessageView ViewOf(const BatchEntry& entry, size_t index);
  // Appends the record of a message from ViewOf. Fails only if no response could carry it.
  static bool Encode(const MessageView& message, std::string& records);

 private:
  const MessageView& batch_;
  const std::string_view shared_;
  std::string properties_;
};

// Whether the checksums of a packed batch allow splitting it. `view` is the decoded `record`.
bool MaySplit(std::string_view record, const MessageView& view);

// The message with log offset `at` in `record`, as an ordinary record. That is `record` itself unless it is
// packed. Errors: kNotFound if it has no such message; kCorrupt.
Result<Bytes> MessageAt(Bytes record, LogOffset at);

}  // namespace orbitmq::store
