// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/message_conversion.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "broker/config/limits.h"
#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/limits.h"
#include "common/base/md5.h"
#include "common/message/compression.h"
#include "common/message/limits.h"
#include "common/message/lite_topic.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/priority.h"
#include "common/message/recall_handle.h"
#include "common/message/sys_flag.h"
#include "remoting/grpc/protobuf.h"

namespace orbitmq::broker::grpc {
namespace {

using pb::Code;

constexpr int64_t kRecoveryMsMax = 3'600'000;
constexpr size_t kMessageIdBytesMax = 255;
constexpr std::string_view kGzipMagic = "\x1f\x8b";

// This also keeps the property separators out of all values.
bool HasControlCharacter(std::string_view text) {
  return std::ranges::any_of(text, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; });
}
bool IsPlainText(std::string_view text) { return !IsBlank(text) && !HasControlCharacter(text); }

Status AddUserProperties(const pb::Message& message, std::string& properties) {
  const pb::SystemProperties& system = message.system_properties;
  if (message.user_properties.size() > limits::kGrpcUserPropertiesMax) {
    return GrpcError(Code::kMessagePropertiesTooLarge, "a message can have at most ",
                     limits::kGrpcUserPropertiesMax, " user properties");
  }
  size_t bytes = 0;
  for (const auto& [name, value] : message.user_properties) {
    // Light queues need rights of their own, and gRPC clients cannot read them.
    if (IsReservedProperty(name) || name == property::kInnerMultiDispatch || name == kLiteTopicProperty)
      return GrpcError(Code::kIllegalMessagePropertyKey, "the property name ", name, " is reserved");
    if (!IsPlainText(name) || HasControlCharacter(value)) {
      return GrpcError(Code::kIllegalMessagePropertyKey, "property \"", Printable(name),
                       "\" has a blank name or contains a control character");
    }
    bytes += name.size() + value.size();
    if (!value.empty()) AppendProperty(properties, name, value);
  }
  if (const std::string tag = system.tag.value_or(""); !tag.empty()) {
    if (!IsPlainText(tag) || tag.find('|') != std::string::npos)
      return GrpcError(Code::kIllegalMessageTag,
                       "a tag must not be blank or contain '|' or a control character");
    bytes += tag.size();
    AppendProperty(properties, property::kTags, tag);
  }
  if (!std::ranges::all_of(system.keys, IsPlainText))
    return GrpcError(Code::kIllegalMessageKey, "a key must not be blank or contain a control character");
  if (const std::string keys = Join(system.keys, " "); !keys.empty()) {
    bytes += keys.size();
    AppendProperty(properties, property::kKeys, keys);
  }
  if (bytes <= limits::kGrpcUserPropertyBytesMax) return {};
  return GrpcError(Code::kMessagePropertiesTooLarge, "the user properties, tag and keys have ", bytes,
                   " bytes, but the limit is ", limits::kGrpcUserPropertyBytesMax);
}

Status AddLiteTopic(const pb::SystemProperties& system, ProducedMessage& out) {
  if (Status valid = CheckLiteTopic(*system.lite_topic); !valid.ok()) return valid;
  if (system.priority || !system.message_group.value_or("").empty() || system.delivery_timestamp ||
      system.message_type == pb::MessageType::kTransaction) {
    return GrpcError(Code::kMessagePropertyConflictWithType, "a message to a lite topic cannot have a ",
                     "message group, a delivery time or a priority, or be transactional");
  }
  AppendProperty(out.properties, kLiteTopicProperty, *system.lite_topic);
  out.group = system.lite_topic;
  out.type = pb::MessageType::kLite;
  return {};
}

// A message with several of these attributes has the type of the last one, as in Apache's proxy.
Status AddTypeProperties(const pb::SystemProperties& system, const ProducerRules& rules,
                         ProducedMessage& out) {
  if (!system.lite_topic.value_or("").empty()) return AddLiteTopic(system, out);
  if (system.priority) {
    if (*system.priority < 0) return GrpcError(Code::kBadRequest, "the priority must not be negative");
    AppendProperty(out.properties, kPriorityProperty, StrCat(*system.priority));
    out.type = pb::MessageType::kPriority;
  }
  if (const std::string group = system.message_group.value_or(""); !group.empty()) {
    if (!IsPlainText(group) || group.size() > limits::kGrpcMessageGroupBytesMax) {
      return GrpcError(Code::kIllegalMessageGroup, "a message group must not be blank, contain a control ",
                       "character or exceed ", limits::kGrpcMessageGroupBytesMax, " bytes");
    }
    AppendProperty(out.properties, property::kShardingKey, group);
    out.group = group;
    out.type = pb::MessageType::kFifo;
  }
  if (system.delivery_timestamp) {
    const int64_t due_ms = pb::MillisOf(*system.delivery_timestamp);
    if (due_ms - rules.now_ms > rules.delay_ms_max) {
      return GrpcError(Code::kIllegalDeliveryTime, "the delivery time may be at most ",
                       rules.delay_ms_max / 1000, " s ahead (timerMaxDelaySec)");
    }
    AppendProperty(out.properties, property::kTimerDeliverMs, StrCat(due_ms));
    out.type = pb::MessageType::kDelay;
  }
  if (system.message_type != pb::MessageType::kTransaction) return {};
  if (system.orphaned_transaction_recovery_duration) {
    const int64_t recovery_ms = pb::MillisOf(*system.orphaned_transaction_recovery_duration);
    if (recovery_ms < 0 || recovery_ms > kRecoveryMsMax)
      return GrpcError(Code::kBadRequest, "the transaction recovery duration must be from 0 to 1 hour");
    AppendProperty(out.properties, property::kCheckImmunityTime, StrCat(recovery_ms / 1000));
  }
  AppendProperty(out.properties, property::kTransactionPrepared, "true");
  out.sys_flag = WithTransactionType(out.sys_flag, TransactionType::kPrepared);
  out.type = pb::MessageType::kTransaction;
  return {};
}

Status ConvertGzipToZlib(const ProducerRules& rules, ProducedMessage& message) {
  Result<std::string> body = Decompress(message.body.view(), Compression::kZlib, rules.body_bytes_max);
  if (!body.ok()) {
    const bool too_large = body.status().code() == StatusCode::kResourceExhausted;
    return GrpcError(too_large ? Code::kMessageBodyTooLarge : Code::kMessageCorrupted, body.status().text());
  }
  message.plain_bytes = body->size();
  body = Compress(*body, Compression::kZlib, 1);
  if (body.ok()) message.body = Bytes::Copy(*body);  // The copy drops the spare capacity.
  return body.status();
}

Status SetBody(pb::Message& message, const ProducerRules& rules, ProducedMessage& out) {
  out.body = std::move(message.body);
  if (out.body.size() > rules.body_bytes_max) {
    return GrpcError(Code::kMessageBodyTooLarge, "the body has ", out.body.size(),
                     " bytes, but the limit is ", rules.body_bytes_max, " (maxMessageSize)");
  }
  out.plain_bytes = out.body.size();
  if (message.system_properties.body_encoding == pb::Encoding::kGzip) {
    out.sys_flag |= sys_flag::kCompressed;
    // Apache's C++ client sends zlib under this label. Remoting consumers can read that, but not gzip.
    if (out.body.view().starts_with(kGzipMagic)) {
      if (Status converted = ConvertGzipToZlib(rules, out); !converted.ok()) return converted;
    }
  }
  return out.plain_bytes == 0 ? GrpcError(Code::kMessageBodyEmpty, "the message has no body") : Status();
}

void ReadProperty(const PropertyEntry& entry, pb::Message& message) {
  pb::SystemProperties& system = message.system_properties;
  const auto& [name, value] = entry;
  if (name == property::kUniqueKey) {
    system.message_id = value;
  } else if (name == property::kTags) {
    system.tag = value;
  } else if (name == property::kKeys) {
    system.keys.clear();
    for (const std::string_view key : Split(value, property::kKeySeparator)) {
      if (!key.empty()) system.keys.emplace_back(key);
    }
  } else if (name == property::kBornHost) {
    system.born_host = value;
  } else if (name == kLiteTopicProperty) {
    system.lite_topic = value;
  } else if (name == kPriorityProperty) {
    system.priority = ParsePriority(value);
  } else if (name == property::kTimerDeliverMs || name == kTimerDueProperty) {
    if (const auto due_ms = ParseInt<int64_t>(value)) system.delivery_timestamp = pb::TimestampOf(*due_ms);
  } else if (!IsReservedProperty(name) && !name.starts_with("ORBITMQ_")) {
    // Apache's proxy also reports these two as user properties.
    if (name == property::kShardingKey) system.message_group = value;
    if (name == property::kTraceContext) system.trace_context = value;
    message.user_properties.emplace_back(name, value);
  }
}

pb::MessageType TypeOfRecord(const MessageView& record, const pb::SystemProperties& system) {
  if (FindProperty(record.properties, property::kTransactionPrepared) == "true")
    return pb::MessageType::kTransaction;
  if (system.delivery_timestamp || FindProperty(record.properties, property::kDelayTimeLevel))
    return pb::MessageType::kDelay;
  if (system.lite_topic) return pb::MessageType::kLite;
  if (system.message_group) return pb::MessageType::kFifo;
  return system.priority ? pb::MessageType::kPriority : pb::MessageType::kNormal;
}

Result<Bytes> PlainBodyOf(const MessageView& record) {
  if (HoldsBatch(record)) return Status(StatusCode::kNotSupported, "the record holds a batch of messages");
  if ((record.sys_flag & sys_flag::kCompressed) == 0) return Bytes(nullptr, record.body);
  const Result<Compression> compression = CompressionOf(record.sys_flag);
  if (!compression.ok()) return compression.status();
  Result<std::string> plain = Decompress(record.body, *compression, limits::kMessageBodyBytesMax);
  if (!plain.ok()) return plain.status();
  return Bytes(*std::move(plain));
}

}  // namespace

std::string ProducerGroupOf(const std::string& topic) { return topic.substr(0, limits::kGroupBytesMax); }

Result<ProducedMessage> FromClientMessage(pb::Message message, const ProducerRules& rules) {
  pb::SystemProperties& system = message.system_properties;
  if (!IsPlainText(system.message_id) || system.message_id.size() > kMessageIdBytesMax) {
    return GrpcError(Code::kIllegalMessageId,
                     "a message id must not be blank, contain a control character or ", "exceed ",
                     kMessageIdBytesMax, " bytes");
  }
  const std::string trace_context = system.trace_context.value_or("");
  if (HasControlCharacter(system.born_host) || HasControlCharacter(trace_context))
    return GrpcError(Code::kBadRequest, "the born host or the trace context contains a control character");
  ProducedMessage out{.id = std::move(system.message_id),
                      .born_ms = system.born_timestamp ? pb::MillisOf(*system.born_timestamp) : rules.now_ms};
  out.properties.reserve(256);
  Status status = SetBody(message, rules, out);
  if (status.ok()) status = AddUserProperties(message, out.properties);
  if (status.ok()) status = AddTypeProperties(system, rules, out);
  if (!status.ok()) return status;
  AppendProperty(out.properties, property::kUniqueKey, out.id);
  AppendProperty(out.properties, property::kProducerGroup, ProducerGroupOf(message.topic.name));
  AppendProperty(out.properties, property::kBornTimestamp, StrCat(out.born_ms));
  if (!system.born_host.empty()) AppendProperty(out.properties, property::kBornHost, system.born_host);
  if (!trace_context.empty()) AppendProperty(out.properties, property::kTraceContext, trace_context);
  if (out.properties.size() <= limits::kProducerPropertiesBytesMax) return out;
  return GrpcError(Code::kMessagePropertiesTooLarge, "the properties exceed ",
                   limits::kProducerPropertiesBytesMax, " bytes");
}

Result<pb::Message> ToClientMessage(const MessageView& record) {
  Result<Bytes> body = PlainBodyOf(record);
  if (!body.ok()) return body.status();
  pb::Message message{.topic = {.name = std::string(record.topic)}, .body = *std::move(body)};
  PropertyCursor properties(record.properties);
  while (const auto entry = properties.Next()) ReadProperty(*entry, message);
  pb::SystemProperties& system = message.system_properties;
  // An application that passes the message on with its properties could not send these.
  if (system.lite_topic) {
    std::erase_if(message.user_properties, [](const auto& entry) {
      return entry.first == property::kInnerMultiDispatch || entry.first == property::kInnerMultiQueueOffset;
    });
  }
  if (system.message_id.empty())
    system.message_id = EncodeOffsetMessageId({record.store_host, record.log_offset});
  if (system.born_host.empty()) system.born_host = record.born_host.IpText();
  // Clients disagree on how to write a CRC32, and log an error for a message without a digest.
  const auto md5 = Md5(message.body.view());
  system.body_digest = {pb::DigestType::kMd5, ToHex({reinterpret_cast<const char*>(md5.data()), md5.size()})};
  system.body_encoding = pb::Encoding::kIdentity;
  system.message_type = TypeOfRecord(record, system);
  system.born_timestamp = pb::TimestampOf(ToEpochMillis(record.born_time));
  system.store_timestamp = pb::TimestampOf(ToEpochMillis(record.store_time));
  system.store_host = record.store_host.ToString();
  system.queue_id = record.queue_id;
  system.queue_offset = record.queue_offset.value;
  system.delivery_attempt = std::clamp(record.reconsume_times, 0, INT32_MAX - 1) + 1;
  if (IsDlqTopic(record.topic)) {
    const std::string_view origin = FindProperty(record.properties, property::kRetryTopic).value_or("");
    system.dead_letter_queue = {
        std::string(FindProperty(record.properties, property::kDlqOriginTopic).value_or(origin)),
        std::string(
            FindProperty(record.properties, property::kDlqOriginMessageId).value_or(system.message_id))};
  }
  return message;
}

}  // namespace orbitmq::broker::grpc
