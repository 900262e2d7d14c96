// SPDX-License-Identifier: Apache-2.0
#include "client/message/sharding_key.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/utf8.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"

namespace orbitmq::client {
namespace {

size_t ShardingKeyEntryBytes(std::string_view key) { return property::kShardingKey.size() + key.size() + 2; }

// Besides the separators, brokers may refuse a NUL byte, and Apache's replace invalid UTF-8 before they check
// a signature.
bool IsSafePropertyValue(std::string_view value) {
  const auto is_unsafe = [](char c) { return c == '\0' || c == kPropertyNameEnd || c == kPropertyEnd; };
  return !value.empty() && std::ranges::none_of(value, is_unsafe) && IsUtf8(value);
}

// Brokers add the message's offset in each of its light message queues.
size_t LightQueueOffsetsBytes(const Message& message) {
  constexpr size_t kOffsetBytes = 14;
  const auto queues = message.properties.find(property::kInnerMultiDispatch);
  if (queues == message.properties.end()) return 0;
  return static_cast<size_t>(std::ranges::count(queues->second, ',') + 1) * kOffsetBytes;
}

}  // namespace

std::string_view ShardingKeyPropertyOf(const Message& message) {
  const auto found = message.properties.find(property::kShardingKey);
  return found == message.properties.end() ? std::string_view() : found->second;
}

void AdoptShardingKey(std::span<const Message> messages, SendOptions& options) {
  if (messages.empty() || !options.sharding_key.empty() || options.queue || options.selector) return;
  const std::string_view key = ShardingKeyPropertyOf(messages.front());
  const auto agrees = [key](const Message& message) {
    return !message.priority && message.lite_topic.empty() && ShardingKeyPropertyOf(message) == key;
  };
  if (!key.empty() && std::ranges::all_of(messages, agrees)) options.sharding_key = key;
}

bool StoresShardingKey(std::string_view key, const Message& message) {
  return IsSafePropertyValue(key) && !message.properties.contains(property::kShardingKey) &&
         !HasLargeProperties(message, ShardingKeyEntryBytes(key) + LightQueueOffsetsBytes(message));
}

void StoreShardingKey(std::string_view key, std::span<const Message> messages, const EncodingRules& rules,
                      OutgoingMessage& batch) {
  if (key.empty()) return;
  // Apache's brokers apply the limit to the stored records, which repeat the topic and the batch's
  // properties.
  constexpr size_t kRecordBytes = 200;
  const size_t growth = messages.size() * (ShardingKeyEntryBytes(key) + batch.topic.size() + kRecordBytes);
  if (batch.body.size() + growth > rules.message_bytes_max) return;
  const auto entries = DecodeBatch(batch.body.view(), messages.size());
  if (!entries.ok()) return;
  std::string body;
  body.reserve(batch.body.size() + messages.size() * ShardingKeyEntryBytes(key));
  std::string properties;
  for (size_t i = 0; i < entries->size(); ++i) {
    const BatchEntry& entry = (*entries)[i];
    properties = entry.properties;
    if (StoresShardingKey(key, messages[i])) AppendProperty(properties, property::kShardingKey, key);
    AppendBatchEntry({entry.flag, entry.body, properties}, body);
  }
  batch.body = Bytes(std::move(body));
}

}  // namespace orbitmq::client
