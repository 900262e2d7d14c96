// SPDX-License-Identifier: Apache-2.0
#include "client/message/outgoing_message.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/filter/subscription.h"
#include "common/message/compression.h"
#include "common/message/limits.h"
#include "common/message/lite_topic.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/priority.h"
#include "common/message/sys_flag.h"

namespace orbitmq::client {
namespace {

constexpr size_t kIdempotencyKeyBytesMax = 128;
constexpr size_t kUsualPropertiesBytes = 100;  // An id, a tag and a key.
// Only for the error text. The SDK enforces the larger limit, because it also sends to Apache's brokers.
constexpr size_t kPropertiesBytesAtOwnBrokers = 31'000;
constexpr int32_t kDelayLevelMax = 18;
// The end of the year 9999. Catches microsecond or nanosecond timestamps passed as milliseconds.
constexpr int64_t kDeliverAtMax = 253'402'300'799'999;
// 100 years. Apache's broker delivers a message immediately if its delivery time overflows 64 bits.
constexpr int64_t kDeliverAfterMax = int64_t{36'525} * 24 * 3600 * 1000;

Status Invalid(std::string_view field, std::string_view problem) {
  return {StatusCode::kInvalidArgument, StrCat("Message::", field, " ", problem)};
}

Status CheckTagAndKeys(const Message& message, const EncodingRules& rules) {
  if (!message.tag.empty()) {
    const Status tag = CheckProperty(property::kTags, message.tag);
    if (!tag.ok()) return tag.Annotate("Message::tag");
    if (!rules.lenient && !CanBeSubscribed(message.tag)) {
      return Invalid("tag", StrCat("'", Printable(message.tag),
                                   "' cannot be subscribed to: a message has a single tag, without \"||\" or "
                                   "surrounding whitespace"));
    }
  }
  for (const std::string& key : message.keys) {
    const Status valid = CheckProperty(property::kKeys, key);
    if (!valid.ok()) return valid.Annotate("Message::keys");
    if (key.find(property::kKeySeparator) != std::string::npos) {
      return Invalid("keys", StrCat("must not contain spaces: '", Printable(key), "'"));
    }
  }
  return {};
}

// Returns the name of the field that delays the message, or an empty string.
std::string_view DelayingField(const Message& message) {
  if (message.delay_level != 0) return "delay_level";
  if (message.deliver_at != WallTime{}) return "deliver_at";
  return message.deliver_after != Millis(0) ? "deliver_after" : "";
}

Status CheckDelay(const Message& message, const EncodingRules& rules) {
  const int64_t at = ToEpochMillis(message.deliver_at);
  const int64_t after = message.deliver_after.count();
  if (message.delay_level < 0 || (message.delay_level > kDelayLevelMax && !rules.lenient)) {
    return Invalid("delay_level", StrCat("is ", message.delay_level, "; it must be 0..", kDelayLevelMax));
  }
  if (at < 0 || at > kDeliverAtMax) {
    return Invalid("deliver_at", StrCat("is ", at, " ms since 1970; it must be 0..", kDeliverAtMax,
                                        " (the end of the year 9999)"));
  }
  if (after < 0 || after > kDeliverAfterMax) {
    return Invalid("deliver_after",
                   StrCat("is ", after, " ms; it must be 0..", kDeliverAfterMax, " (100 years)"));
  }
  if ((message.delay_level > 0) + (at > 0) + (after > 0) > 1 && !rules.lenient) {
    return {StatusCode::kInvalidArgument,
            "at most one of Message::delay_level, deliver_at and deliver_after may be set"};
  }
  return {};
}

// Brokers would silently drop the priority of a delayed message.
Status CheckPriority(const Message& message) {
  if (!message.priority) return {};
  if (*message.priority < 0)
    return Invalid("priority", StrCat("is ", *message.priority, "; it must be 0 or more"));
  if (!IsDelayed(message)) return {};
  return Invalid("priority", StrCat("cannot be combined with Message::", DelayingField(message)));
}

// Apache's broker does not validate the name, and a '$' in it stops the dispatch of all topics.
Status CheckLiteTopic(const Message& message) {
  if (message.lite_topic.empty()) return {};
  if (Status name = CheckLiteTopicName(message.lite_topic); !name.ok())
    return name.Annotate("Message::lite_topic");
  if (message.properties.contains(property::kInnerMultiDispatch))
    return Invalid("lite_topic", "cannot be combined with light message queues");
  const std::string_view other = message.priority ? "priority" : DelayingField(message);
  return other.empty() ? Status() : Invalid("lite_topic", StrCat("cannot be combined with Message::", other));
}

// Spaces separate the keys in the broker's index, and commas the ids in the result of a batch.
Status CheckIdempotencyKey(std::string_view key) {
  const auto allowed = [](char c) { return c > ' ' && c <= '~' && c != ','; };
  if (key.size() <= kIdempotencyKeyBytesMax && std::ranges::all_of(key, allowed)) return {};
  return Invalid("idempotency_key",
                 StrCat("is '", Printable(key), "'; it must have at most ", kIdempotencyKeyBytesMax,
                        " printable ASCII characters, without spaces and commas"));
}

// Omits the properties, because send hooks change them with every send.
size_t ContentHashOf(const Message& message) {
  const std::hash<std::string> hash;
  return hash(message.body) * 31 +
         hash(StrCat(message.topic, "\2", message.tag, "\2", Join(message.keys, " "), "\2",
                     message.idempotency_key, "\2", message.lite_topic));
}

// Returns the id of a message of the send `out`, and records there what the id implies for its queue.
Result<std::string> AssignIdFor(const Message& message, UniqueIdGenerator& ids, OutgoingMessage& out) {
  out.has_idempotency_key |= !message.idempotency_key.empty();
  if (const EarlierSend* earlier = EarlierSendOf(message); earlier != nullptr && earlier->queue) {
    if (out.earlier_queue && *earlier->queue != *out.earlier_queue)
      return Invalid("resend_token",
                     "names different queues within the batch; send these messages separately");
    out.earlier_queue = earlier->queue;
  }
  std::string id;
  AssignId(message, ids, id);
  return id;
}

// For messages whose id also names a transaction or an exchange, and must therefore never repeat.
Result<OutgoingMessage> EncodeWithNewId(Message message, const EncodingRules& rules, UniqueIdGenerator& ids) {
  if (!message.idempotency_key.empty())
    return Invalid("idempotency_key", "is not supported in a transaction, a request or a reply");
  message.resend_token = {};
  return EncodeMessage(std::move(message), rules, ids);
}

Status CheckPropertiesSize(const std::string& properties) {
  if (properties.size() <= kPropertiesBytesMax) return {};
  return Invalid("properties", StrCat("total ", properties.size(),
                                      " bytes including keys and tag; OrbitMQ's brokers accept at most ",
                                      kPropertiesBytesAtOwnBrokers, ", and Apache's ", kPropertiesBytesMax));
}

// DEFLATE is as slow on random bytes as on text. Zstandard recognizes them quickly, so it tries a sample.
bool IsWorthDeflating(std::string_view body) {
  constexpr size_t kSampleBytesMin = 512;
  constexpr size_t kSampleBytesMax = size_t{32} << 10;
  const std::string_view sample = body.substr(body.size() / 2, std::min(body.size() / 8, kSampleBytesMax));
  if (sample.size() < kSampleBytesMin) return true;
  const auto compressed = Compress(sample, Compression::kZstd, 1);
  return !compressed.ok() || compressed->size() < sample.size();
}

Status CheckBatchMember(const Message& first, const Message& message) {
  if (message.topic != first.topic) {
    return Invalid("topic",
                   StrCat("differs within the batch: '", first.topic, "' and '", message.topic, "'"));
  }
  if (message.wait_store_ok != first.wait_store_ok)
    return Invalid("wait_store_ok", "differs within the batch");
  if (IsDelayed(message)) return Invalid(DelayingField(message), "is not supported in a batch");
  if (message.priority) return Invalid("priority", "is not supported in a batch");
  // Apache's broker would acknowledge the batch without adding it to the lite topic.
  if (!message.lite_topic.empty()) return Invalid("lite_topic", "is not supported in a batch");
  if (IsRetryTopic(message.topic)) return Invalid("topic", "must not be a retry topic in a batch");
  return {};
}

}  // namespace

void CompressBody(const EncodingRules& rules, OutgoingMessage& out) {
  const std::string_view body = out.body.view();
  if (!IsCompressible(body.size(), rules)) return;
  const Compression kind = rules.compression == BodyCompression::kLz4    ? Compression::kLz4
                           : rules.compression == BodyCompression::kZstd ? Compression::kZstd
                                                                         : Compression::kZlib;
  if (kind == Compression::kZlib && !IsWorthDeflating(body)) return;
  auto compressed = Compress(body, kind, rules.compression_level);
  if (!compressed.ok() || compressed->size() >= body.size()) return;
  out.body = Bytes(*std::move(compressed));
  out.sys_flag = WithCompression(out.sys_flag, kind);
}

bool HasLargeProperties(const Message& message, size_t added_bytes) {
  // For the trace context, and for the properties that the SDK and the broker add.
  constexpr size_t kLaterPropertiesBytes = 4096;
  size_t bytes = kLaterPropertiesBytes + added_bytes + message.tag.size();
  for (const std::string& key : message.keys) bytes += key.size() + 1;
  for (const auto& [name, value] : message.properties) bytes += name.size() + value.size() + 2;
  return bytes > kPropertiesBytesMax;
}

std::string IdOfIdempotencyKey(const std::string& key) {
  // Brokers would also compare the contents.
  return HasGeneratedFormat(key) ? "key-" + key : key;
}

void AssignId(const Message& message, UniqueIdGenerator& ids, std::string& id) {
  if (const EarlierSend* earlier = EarlierSendOf(message);
      earlier != nullptr && !earlier->message_id.empty()) {
    id = earlier->message_id;
  } else if (!message.idempotency_key.empty()) {
    id = IdOfIdempotencyKey(message.idempotency_key);
  } else {
    ids.Next(id);
  }
}

void BuildProperties(const Message& message, std::string_view unique_id, std::string& out,
                     std::string_view sharding_key) {
  out.clear();
  out.reserve(kUsualPropertiesBytes);
  for (const auto& [name, value] : message.properties) AppendProperty(out, name, value);
  if (!message.keys.empty()) AppendProperty(out, property::kKeys, Join(message.keys, " "));
  if (!message.tag.empty()) AppendProperty(out, property::kTags, message.tag);
  if (message.delay_level > 0) AppendProperty(out, property::kDelayTimeLevel, StrCat(message.delay_level));
  if (message.deliver_at != WallTime{}) {
    AppendProperty(out, property::kTimerDeliverMs, StrCat(ToEpochMillis(message.deliver_at)));
  }
  if (message.deliver_after != Millis(0)) {
    AppendProperty(out, property::kTimerDelayMs, StrCat(message.deliver_after.count()));
  }
  if (message.priority) AppendProperty(out, kPriorityProperty, StrCat(*message.priority));
  if (!message.lite_topic.empty()) AppendProperty(out, kLiteTopicProperty, message.lite_topic);
  if (!sharding_key.empty()) AppendProperty(out, property::kShardingKey, sharding_key);
  AppendProperty(out, property::kUniqueKey, unique_id);
  AppendProperty(out, property::kWaitStoreMsgOk, WaitValueOf(message.wait_store_ok));
}

void RestoreMessage(const BatchEntry& entry, Message& message) {
  message = {.topic = std::move(message.topic), .body = std::move(message.body), .flag = entry.flag};
  message.body = entry.body;
  PropertyCursor cursor(entry.properties);
  while (const auto next = cursor.Next()) {
    if (next->name == property::kTags) {
      message.tag = next->value;
    } else if (next->name == property::kKeys) {
      for (const std::string_view key : Split(next->value, property::kKeySeparator))
        message.keys.emplace_back(key);
    } else if (next->name == property::kWaitStoreMsgOk) {
      message.wait_store_ok = next->value == "true";
    } else if (next->name == property::kDelayTimeLevel) {
      message.delay_level = ParseInt<int32_t>(next->value).value_or(0);
    } else if (next->name == property::kTimerDeliverMs) {
      message.deliver_at = FromEpochMillis(ParseInt<int64_t>(next->value).value_or(0));
    } else if (next->name == property::kTimerDelayMs) {
      message.deliver_after = Millis(ParseInt<int64_t>(next->value).value_or(0));
    } else if (next->name == kPriorityProperty) {
      message.priority = ParseInt<int32_t>(next->value);
    } else if (next->name == kLiteTopicProperty) {
      message.lite_topic = next->value;
    } else if (next->name != property::kUniqueKey) {
      message.properties.emplace(next->name, next->value);
    }
  }
}

Status CheckMessageTopic(const std::string& topic) {
  const Status valid = CheckTopicName(topic);
  if (!valid.ok()) return valid.Annotate("Message::topic");
  if (IsSendForbiddenTopic(topic)) {
    return Invalid("topic", StrCat("'", topic, "' is reserved by the broker; choose another name"));
  }
  return {};
}

Status CheckMessage(const Message& message, const EncodingRules& rules) {
  const Status topic = CheckMessageTopic(message.topic);
  return topic.ok() ? CheckMessageContents(message, rules) : topic;
}

Status CheckMessageContents(const Message& message, const EncodingRules& rules) {
  if (message.body.empty()) return Invalid("body", "is empty; it must have at least one byte");
  if (message.body.size() > rules.message_bytes_max) {
    return Invalid("body", StrCat("has ", message.body.size(), " bytes; at most ", rules.message_bytes_max,
                                  " are allowed (ProducerOptions::message_bytes_max)"));
  }
  const Status tag_and_keys = CheckTagAndKeys(message, rules);
  if (!tag_and_keys.ok()) return tag_and_keys;
  for (const auto& [name, value] : message.properties) {
    if (name == property::kUniqueKey)
      return Invalid("properties", "must not have the reserved name UNIQ_KEY; set Message::idempotency_key");
    if (name == kLiteTopicProperty)
      return Invalid("properties", "must not have the reserved name __LITE_TOPIC; set Message::lite_topic");
    const Status valid = rules.lenient ? CheckProperty(name, value) : CheckUserProperty(name, value);
    if (!valid.ok()) return valid.Annotate("Message::properties");
  }
  if (Status priority = CheckPriority(message); !priority.ok()) return priority;
  if (Status key = CheckIdempotencyKey(message.idempotency_key); !key.ok()) return key;
  if (Status lite = CheckLiteTopic(message); !lite.ok()) return lite;
  return CheckDelay(message, rules);
}

bool IsDelayed(const Message& message) { return !DelayingField(message).empty(); }

Result<OutgoingMessage> EncodeMessage(Message message, const EncodingRules& rules, UniqueIdGenerator& ids) {
  return EncodeSharedMessage(std::make_shared<const Message>(std::move(message)), rules, ids);
}

Result<OutgoingMessage> EncodeSharedMessage(const std::shared_ptr<const Message>& shared,
                                            const EncodingRules& rules, UniqueIdGenerator& ids) {
  const Message& message = *shared;
  const Status valid = CheckMessage(message, rules);
  if (!valid.ok()) return valid;
  OutgoingMessage out;
  out.message_id = *AssignIdFor(message, ids, out);  // Fails only in a batch.
  BuildProperties(message, out.message_id, out.properties);
  const Status size = CheckPropertiesSize(out.properties);
  if (!size.ok()) return size;
  out.topic = message.topic;
  out.flag = message.flag;
  out.body = Bytes(shared, message.body);
  CompressBody(rules, out);
  return out;
}

Result<OutgoingMessage> EncodeHalfMessage(Message message, const std::string& group,
                                          const EncodingRules& rules, UniqueIdGenerator& ids) {
  const std::string_view delayed = DelayingField(message);
  if (!delayed.empty()) return Invalid(delayed, "is not supported in a transaction");
  if (message.priority) return Invalid("priority", "is not supported in a transaction");
  if (!message.lite_topic.empty()) return Invalid("lite_topic", "is not supported in a transaction");
  auto out = EncodeWithNewId(std::move(message), rules, ids);
  if (!out.ok()) return out;
  AppendProperty(out->properties, property::kTransactionPrepared, "true");
  AppendProperty(out->properties, property::kProducerGroup, group);
  const Status size = CheckPropertiesSize(out->properties);
  if (!size.ok()) return size;
  out->sys_flag = WithTransactionType(out->sys_flag, TransactionType::kPrepared);
  return out;
}

const EarlierSend* EarlierSendOf(const Message& message) {
  const EarlierSend* earlier = message.resend_token.rep.get();
  return earlier != nullptr && earlier->content_hash == ContentHashOf(message) ? earlier : nullptr;
}

bool MayBeStored(std::span<const Message> messages) {
  return std::ranges::any_of(messages, [](const Message& message) {
    const EarlierSend* earlier = EarlierSendOf(message);
    return earlier != nullptr && earlier->may_be_stored;
  });
}

void PrepareResend(const std::shared_ptr<const FailedSend>& failure, SendHooks hooks, SendOutcome& outcome) {
  if (MayBeStored(outcome.messages))
    static_cast<Result<SendResult>&>(outcome) = outcome.status().WithPersisted(Persisted::kMaybe);
  if (BugInjected(Bug::kResendWithNewId)) return;
  const auto ids = failure ? Split(failure->message_id, ',') : std::vector<std::string_view>();
  for (size_t i = 0; i < outcome.messages.size(); ++i) {
    Message& message = outcome.messages[i];
    const EarlierSend* earlier = EarlierSendOf(message);
    EarlierSend next = earlier != nullptr ? *earlier : EarlierSend{ContentHashOf(message)};
    if (i < ids.size()) next.message_id = ids[i];
    if (failure && failure->queue) next.queue = {failure, &*failure->queue};
    next.may_be_stored |= outcome.status().persisted() != Persisted::kNo;
    next.hooks_have_run |= hooks == SendHooks::kHaveRun;
    message.resend_token.rep = std::make_shared<const EarlierSend>(std::move(next));
  }
}

Result<OutgoingMessage> EncodeRequest(Message message, const ReplyAddress& reply_to,
                                      const EncodingRules& rules, UniqueIdGenerator& ids) {
  auto out = EncodeWithNewId(std::move(message), rules, ids);
  if (!out.ok()) return out;
  AppendProperty(out->properties, property::kCorrelationId, out->message_id);
  AppendProperty(out->properties, property::kReplyToClient, reply_to.client_id);
  AppendProperty(out->properties, property::kTtl, StrCat(reply_to.timeout / Millis(1)));
  const Status size = CheckPropertiesSize(out->properties);
  if (!size.ok()) return size;
  out->awaits_reply = true;
  return out;
}

Result<OutgoingMessage> EncodeReply(Message reply, const ReceivedMessage& request, const EncodingRules& rules,
                                    UniqueIdGenerator& ids) {
  for (const std::string_view name :
       {property::kReplyToClient, property::kCorrelationId, property::kCluster}) {
    if (request.Property(name)) continue;
    return Status(StatusCode::kInvalidArgument,
                  StrCat("message '", Printable(request.message_id()), "' has no property ", name,
                         "; cannot reply to a message that was not sent as a request"));
  }
  if (!reply.topic.empty())
    return Invalid("topic", "must be empty in a reply, which is routed to the requester");
  if (IsDelayed(reply)) return Invalid(DelayingField(reply), "is not supported in a reply");
  if (reply.priority) return Invalid("priority", "is not supported in a reply");
  if (!reply.lite_topic.empty()) return Invalid("lite_topic", "is not supported in a reply");
  reply.topic = ReplyTopic(request.Property(property::kCluster).value_or(""));
  auto out = EncodeWithNewId(std::move(reply), rules, ids);
  if (!out.ok()) return out;
  AppendProperty(out->properties, property::kMessageType, "reply");
  for (const std::string_view name : {property::kCorrelationId, property::kReplyToClient, property::kTtl}) {
    if (const auto value = request.Property(name)) AppendProperty(out->properties, name, *value);
  }
  const Status size = CheckPropertiesSize(out->properties);
  if (!size.ok()) return size;
  out->kind = net::SendKind::kReply;
  return out;
}

Result<OutgoingMessage> EncodeMessages(const std::vector<Message>& messages, const EncodingRules& rules,
                                       UniqueIdGenerator& ids) {
  if (messages.empty()) return Status(StatusCode::kInvalidArgument, "the batch is empty");
  if (messages.size() > limits::kBatchEntriesMax) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("the batch has ", messages.size(), " messages; at most ", limits::kBatchEntriesMax,
                         " are allowed"));
  }
  OutgoingMessage out;
  out.kind = net::SendKind::kBatch;
  out.topic = messages.front().topic;
  std::string body;
  std::string properties;
  std::set<std::string_view> idempotency_keys;
  for (size_t i = 0; i < messages.size(); ++i) {
    const Message& message = messages[i];
    Status valid = CheckMessage(message, rules);
    if (valid.ok()) valid = CheckBatchMember(messages.front(), message);
    if (valid.ok() && !message.idempotency_key.empty() &&
        !idempotency_keys.insert(message.idempotency_key).second)
      valid = Invalid("idempotency_key", "is repeated within the batch");
    const Result<std::string> id = AssignIdFor(message, ids, out);
    if (!id.ok()) return id.status();
    BuildProperties(message, *id, properties);
    if (valid.ok()) valid = CheckPropertiesSize(properties);
    if (!valid.ok()) return valid.Annotate(StrCat("message ", i, " of the batch"));
    if (i > 0) out.message_id += ',';
    out.message_id += *id;
    AppendBatchEntry({message.flag, message.body, properties}, body);
    if (body.size() > rules.message_bytes_max) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("the batch's first ", i + 1, " messages total ", body.size(), " bytes; at most ",
                           rules.message_bytes_max, " are allowed, so split the batch"));
    }
  }
  AppendProperty(out.properties, property::kUniqueKey, ids.Next());
  AppendProperty(out.properties, property::kWaitStoreMsgOk, WaitValueOf(messages.front().wait_store_ok));
  out.body = Bytes(std::move(body));
  return out;
}

}  // namespace orbitmq::client
