// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string_view>

#include "common/message/message_codec.h"

namespace orbitmq::store {

// What the checksums of one record show. Format: docs/internals/store-format/commit-log.md "Record CRC".
enum class RecordIntegrity : uint8_t {
  kIntact,      // Its record CRC matches.
  kBodyIntact,  // It has no record CRC.
  // Its body is intact, but its record CRC is wrong or overwritten. That is corruption only if its neighbours
  // are kIntact, because Apache's broker copies stale record CRCs into new records.
  kSuspect,
  kCorrupt,  // Its body CRC does not match.
};

// `view` is the decoded `record`. Threads: any.
RecordIntegrity IntegrityOf(std::string_view record, const MessageView& view);

// Like CheckRecordCrc, but kAbsent for a producer's properties that only resemble a record CRC. With record
// CRCs off, the broker removes only a well-formed one.
RecordCrcCheck CheckWellFormedCrc(std::string_view record, const MessageView& view);

}  // namespace orbitmq::store
