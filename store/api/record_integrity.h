// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "common/message/message_codec.h"

namespace orbitmq::store {

// What the checksums of one record show. Format: docs/internals/store-format/commit-log.md "Record CRC".
enum class RecordIntegrity : uint8_t {
  kIntact,      // Its record CRC matches.
  kBodyIntact,  // It has no record CRC, or had no room for one.
  kSuspect,     // Its body is intact, but its record CRC is wrong or overwritten. See IsCorrupt.
  kCorrupt,     // Its body CRC does not match.
};

// `view` is the decoded `record`. Pass kTrust if its body CRC has been verified. Threads: any.
RecordIntegrity IntegrityOf(std::string_view record, const MessageView& view,
                            BodyCheck body = BodyCheck::kVerifyCrc);

// The one rule for rejecting a record. Apache's broker and OrbitMQ 0.1.0 store stale and producer-supplied
// record CRCs when they write none of their own, so a kSuspect record is corrupt only if its neighbours in
// the log show that its broker wrote them: one has a valid record CRC, and neither lacks one. A neighbour is
// nullopt if it is unknown. Threads: any.
bool IsCorrupt(std::optional<RecordIntegrity> previous, RecordIntegrity record,
               std::optional<RecordIntegrity> next);

}  // namespace orbitmq::store
