// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/bytes.h"
#include "common/message/message_id.h"
#include "orbitmq/message.h"
#include "orbitmq/producer.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "remoting/stubs/broker_stub.h"

namespace orbitmq::client {

// What a failed send leaves behind, so that sending its messages again stores no duplicate.
struct FailedSend {
  std::string message_id;             // As in OutgoingMessage.
  std::optional<MessageQueue> queue;  // Set if the messages may be stored there, under a dedup.window.
};

// The contents of a ResendToken. They cover all earlier sends of the message.
struct EarlierSend {
  size_t content_hash = 0;
  std::string message_id{};  // Empty if no send got as far as choosing a queue.
  std::shared_ptr<const MessageQueue> queue{};
  bool may_be_stored = false;
  bool hooks_have_run = false;
};
// Returns null if the message has no token, or has changed since it was handed back.
const EarlierSend* EarlierSendOf(const Message& message);
// Whether an earlier send may have stored any of the messages.
bool MayBeStored(std::span<const Message> messages);
enum class SendHooks : uint8_t { kNone, kHaveRun };
// Sets the tokens of `outcome.messages`, and adds what their earlier sends may have stored to the error.
// `failure` is null if the send was rejected before it was routed.
void PrepareResend(const std::shared_ptr<const FailedSend>& failure, SendHooks hooks, SendOutcome& outcome);

// A message or batch ready to be sent: validated, compressed and assigned an id. Every attempt sends the same
// content.
struct OutgoingMessage {
  net::SendKind kind = net::SendKind::kSingle;
  std::string topic;
  Bytes body;
  std::string properties;
  int32_t sys_flag = 0;
  int32_t flag = 0;
  int32_t reconsume_times = 0;
  std::optional<int32_t> max_reconsume_times;  // Set for sends to a retry topic.
  std::string message_id;                      // For EncodeMessages, a comma-separated list of all ids.
  bool awaits_reply = false;
  bool oneway = false;  // The broker sends no response.
  bool has_idempotency_key = false;
  bool waits_for_quota = false;                       // A rejection by a quota restarts the timeout.
  std::shared_ptr<const MessageQueue> earlier_queue;  // FailedSend::queue, if this is a resend.
  // If not null, it is set before the send completes with an error, and must live until the completion.
  std::shared_ptr<const FailedSend>* failure = nullptr;
  std::shared_ptr<std::string> positions;  // May be null. See ClientObserver::SendState::positions.
};

// The producer options that affect encoding. Threads: any.
struct EncodingRules {
  size_t message_bytes_max = size_t{4} << 20;
  size_t compress_bytes_min = 4096;
  BodyCompression compression = BodyCompression::kNone;
  int compression_level = 5;
  // Accepts any tag, reserved property names, and delays that the broker resolves; see ApacheRulesScope.
  bool lenient = false;
};

// Returns kInvalidArgument with the name of the field and its allowed range.
Status CheckMessage(const Message& message, const EncodingRules& rules);
// The two parts of CheckMessage.
Status CheckMessageTopic(const std::string& topic);
Status CheckMessageContents(const Message& message, const EncodingRules& rules);

// Whether the message has a delay level or a delivery time.
bool IsDelayed(const Message& message);
// Whether EncodingRules or ProducerOptions call for compressing a body of this size.
template <class Rules>
bool IsCompressible(size_t body_bytes, const Rules& rules) {
  return rules.compression != BodyCompression::kNone && body_bytes >= rules.compress_bytes_min;
}

// Whether a broker might reject the message for the size of its properties, at least with a trace context.
bool HasLargeProperties(const Message& message, size_t added_bytes = 0);

// The message id that Message::idempotency_key becomes.
std::string IdOfIdempotencyKey(const std::string& key);
// Replaces `id` with that of the message's earlier send, that of its idempotency key, or a new one.
void AssignId(const Message& message, UniqueIdGenerator& ids, std::string& id);

// The value of the property WAIT.
constexpr std::string_view WaitValueOf(bool wait_store_ok) { return wait_store_ok ? "true" : "false"; }
// Replaces `out` with the properties of a valid message, which end with the id and WAIT. They may exceed
// kPropertiesBytesMax. A `sharding_key` must have passed StoresShardingKey.
void BuildProperties(const Message& message, std::string_view unique_id, std::string& out,
                     std::string_view sharding_key = {});
// The inverse, for a message whose own properties have no reserved name. It omits the idempotency key.
// `message` keeps its topic, and the memory of its body.
void RestoreMessage(const BatchEntry& entry, Message& message);

// Leaves the body unchanged if `rules` do not call for compression, or it fails or does not make it smaller.
void CompressBody(const EncodingRules& rules, OutgoingMessage& out);
Result<OutgoingMessage> EncodeMessage(Message message, const EncodingRules& rules, UniqueIdGenerator& ids);
// Like EncodeMessage, but leaves the message intact. The result shares its body unless that is compressed.
Result<OutgoingMessage> EncodeSharedMessage(const std::shared_ptr<const Message>& message,
                                            const EncodingRules& rules, UniqueIdGenerator& ids);
// Encodes a half message for producer group `group`. The message must not be delayed, because Apache's broker
// would lose its topic.
Result<OutgoingMessage> EncodeHalfMessage(Message message, const std::string& group,
                                          const EncodingRules& rules, UniqueIdGenerator& ids);
// The client that waits for the reply to a request, and its timeout.
struct ReplyAddress {
  std::string_view client_id;
  Duration timeout{0};
};
// The correlation id of a request is its message id.
Result<OutgoingMessage> EncodeRequest(Message message, const ReplyAddress& reply_to,
                                      const EncodingRules& rules, UniqueIdGenerator& ids);
// Derives the topic from `request`. Returns kInvalidArgument if `request` was not sent as a request.
Result<OutgoingMessage> EncodeReply(Message reply, const ReceivedMessage& request, const EncodingRules& rules,
                                    UniqueIdGenerator& ids);
// As in the Java client, the messages of a batch must have the same topic and wait_store_ok, must not be
// delayed, and are not compressed.
Result<OutgoingMessage> EncodeMessages(const std::vector<Message>& messages, const EncodingRules& rules,
                                       UniqueIdGenerator& ids);

}  // namespace orbitmq::client
