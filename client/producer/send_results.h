// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/producer/send_context.h"
#include "client/producer/send_record.h"

namespace orbitmq::client {

// How the sends of a request ended.
struct RequestResult {
  Result<SendResult> result;
  std::string positions{};               // See proto::SendMessageResponseHeader::orbitmq_positions.
  std::optional<MessageQueue> pinned{};  // See FailedSend::queue.
};

// Passes each send's own result to the observer and the callback, and releases the sends' budget. The sends
// must not be `solo`, and `topic` is as the application named it. Threads: call on the loop.
void DeliverResults(const SendContext& context, const std::string& topic, std::shared_ptr<RecordList> sends,
                    RequestResult ended);

}  // namespace orbitmq::client
