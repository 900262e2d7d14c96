// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>

#include "client/producer/send_context.h"
#include "client/producer/send_record.h"

namespace orbitmq::client {

// Passes each send's own result to its completion, or to the observer and its callback, and releases the
// sends' budget. Either all sends have callbacks or none. `topic` is as the application named it. For
// `positions`, see proto::SendMessageResponseHeader::orbitmq_positions. Threads: call on the loop.
void DeliverResults(const SendContext& context, const std::string& topic, std::shared_ptr<RecordList> sends,
                    Result<SendResult> result, std::string positions);

// Sets SendDetails::stored of each send instead.
void KeepResults(RecordList& sends, SendResult result, std::string positions);

}  // namespace orbitmq::client
