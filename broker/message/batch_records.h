// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string_view>

#include "broker/message/put_message.h"
#include "common/message/message_codec.h"

namespace orbitmq::broker {

// Appends one record for each message of a batch request, with `suffix` after its properties. All of those
// are kept, as by Apache's broker, except for a record CRC if `may_have_crc`. Errors: those of AppendRecord.
// Threads: any.
Status AppendEach(const PutMessage& batch, std::span<const BatchEntry> entries, std::string_view suffix,
                  bool may_have_crc, RecordDraft& draft);

}  // namespace orbitmq::broker
