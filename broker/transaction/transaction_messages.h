// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/message/put_hooks.h"
#include "broker/message/put_message.h"
#include "broker/metadata/topic_table.h"
#include "broker/transaction/open_transactions.h"
#include "common/base/bytes.h"
#include "common/message/message_codec.h"
#include "remoting/protocol/command.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Builders for the messages derived from a half message. Formats:
// docs/internals/store-format/transactions.md.

// The half message that replaces `message`, the record of `half`, at the end of the log.
PutMessage MovedCopy(const MessageView& message, const OpenTransaction& half);

// The op message property that holds the encoded TransactionScanStart.
inline constexpr std::string_view kScanStartProperty = "ORBITMQ_REACH";

// Builds the message that consumers receive. It points into `half`. Errors: see CurrentDestination.
Result<PutMessage> CommittedCopy(const MessageView& half, const store::MessageStore& store,
                                 const TopicTable& topics, const PutContext& put);

// Searches the log for a committed message of the transaction of `copy`. There is one if an earlier process
// stored it, or if the producer sent the half message twice and committed the other one. Blocks.
Result<KeySearch> SearchCommit(const PutMessage& copy, store::MessageStore& store);
// Like SearchCommit, but searches TRANS_CHECK_MAX_TIME_TOPIC.
Result<KeySearch> SearchDiscard(const PutMessage& copy, store::MessageStore& store);
// Searches the op messages for this mark of the half message. Blocks.
Result<KeySearch> SearchEndMark(EndMark mark, const MessageView& half, store::MessageStore& store);

struct HalfPosition {
  int64_t offset = 0;  // The queue offset in the half topic.
  LogOffset log_offset;
};
// The newest half message that a broker has appended in place of `half`, if the key index has one. Blocks.
Result<std::optional<HalfPosition>> FindLastCopy(const MessageView& half, store::MessageStore& store);

// Builds the CHECK_TRANSACTION_STATE request that queries a producer for the transaction's outcome.
Result<proto::Command> BuildCheckRequest(const MessageView& half, std::string_view broker_name);

// Builds an op message from its encoded body. The result points into `op_body`.
PutMessage OpMessage(std::string_view op_body, const TransactionScanStart& scan_start,
                     const HostAddress& store_host, WallTime now);

}  // namespace orbitmq::broker
