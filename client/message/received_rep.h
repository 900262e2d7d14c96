// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "common/message/consume_failure.h"
#include "common/message/message_codec.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "remoting/protocol/command.h"
#include "remoting/protocol/headers/message.h"

namespace orbitmq::client {

struct PopReceipt;

// The original of a message whose topic names have been stripped of their namespace.
struct QualifiedMessage {
  ReceivedMessage message;
  std::string stripped_topic;
  MessageQueue stripped_queue;
};

// The representation of a ReceivedMessage: a decoded record. Immutable. Consecutive messages of a response
// share one allocation, which also owns their buffer and their queue.
struct ReceivedRep {
  explicit ReceivedRep(const MessageView& record)
      : view(record), reconsume_times(record.reconsume_times), body(record.body) {}

  MessageView view;
  const MessageQueue* queue = nullptr;  // Null for an empty message.
  int64_t queue_offset = 0;
  int32_t reconsume_times = 0;
  uint64_t generation = 0;  // For manual commits; see CommitPoint::generation.
  std::string_view topic;   // The topic that the message was sent to.
  std::string_view message_id;
  std::string_view body;
  std::string_view shared_properties;                    // Of a packed batch. They follow view.properties.
  std::shared_ptr<const std::string> decompressed_body;  // Owns `body`, if set.
  std::shared_ptr<const PopReceipt> receipt;             // Null unless the message was popped.
  std::shared_ptr<const QualifiedMessage> qualified;     // Set by StripNamespace.
  std::shared_ptr<const ReceivedRep> decoded;            // Set by Derive. Keeps the response alive.
  std::shared_ptr<const ConsumeFailure> failure;         // Set by WithFailure.

  // Returns the representation of `message`, or that of an empty message if it was moved from.
  static const ReceivedRep& Of(const ReceivedMessage& message);
  static ReceivedMessage Wrap(std::shared_ptr<const ReceivedRep> rep) {
    return ReceivedMessage(std::move(rep));
  }
  // Returns a message for `changed`, a modified copy of Of(original).
  static ReceivedMessage Derive(const ReceivedMessage& original, ReceivedRep changed);
};

struct PulledRecords {
  std::vector<ReceivedMessage> messages;
  // The error that stopped decoding, or OK. `messages` holds the records before the error.
  Status status;
  // Byte position of the undecodable record in the body.
  size_t error_position = 0;
};

// Decodes the records of a pull response from `queue` and adds `offset_delta` to every queue offset. Batch
// records are expanded. Bodies stay compressed; see DecompressMessage. `amend` may modify each record before
// it becomes immutable.
PulledRecords DecodePulled(const Bytes& body, const MessageQueue& queue, int64_t offset_delta,
                           const std::function<void(ReceivedRep&)>& amend = {});

// Decodes a reply forwarded by a broker (request code 326). The body stays compressed; see DecompressReply.
Result<ReceivedMessage> DecodeReply(const proto::CommandView& command);
// Like DecompressMessage, but propagates an error in `reply`.
Result<ReceivedMessage> DecompressReply(const Result<ReceivedMessage>& reply);

// Whether the body is still compressed.
bool IsCompressed(const ReceivedMessage& message);
// Returns the message with its body decompressed. Returns kCorrupt if decompression fails or the result would
// exceed the maximum message size.
Result<ReceivedMessage> DecompressMessage(const ReceivedMessage& message);

// An estimate of what the SDK allocates for each message in addition to its body and properties.
inline constexpr size_t kMessageOverheadBytes = 768;

// The memory that a message counts for in the client's budget.
size_t MemoryOf(const ReceivedMessage& message);

// Returns a copy of the message with a different retry count.
ReceivedMessage WithReconsumeTimes(const ReceivedMessage& message, int32_t reconsume_times);

// Returns a copy of a message that this consumer has failed to process. Every request that returns the copy
// to a broker reports the failure, and a listener that receives it again can read it.
ReceivedMessage WithFailure(const ReceivedMessage& message, ConsumeFailure failure);
// Returns what WithFailure has set, or else an empty failure.
ConsumeFailure FailureToReport(const ReceivedMessage& message);

// Builds the send-back request for a message, except for the delay level and the retry limit.
proto::ConsumerSendMsgBackRequestHeader SendBackHeader(const std::string& group,
                                                       const ReceivedMessage& message);

// Returns "topic/broker/queue_id", for logging.
std::string QueueToString(const MessageQueue& queue);

}  // namespace orbitmq::client
