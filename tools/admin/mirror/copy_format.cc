// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/copy_format.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/delivery_properties.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/headers/mirror_send.h"

namespace orbitmq::tools {
namespace {

// The hops as text, each after a semicolon. An application that sends a copy again gives it a new birth time.
std::string_view HopText(const MessageView& message) {
  const std::string_view value = FindProperty(message.properties, kMirroredFromProperty).value_or("");
  const size_t end = value.find(';');
  if (end == std::string_view::npos ||
      ParseInt<int64_t>(value.substr(0, end)) != ToEpochMillis(message.born_time))
    return {};
  return value.substr(end);
}

std::optional<MirrorHop> ParseHop(std::string_view text) {
  const auto next_word = [&text] {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(text.size(), word.size() + 1));
    return word;
  };
  const std::string_view mirror = next_word();
  const auto queue_id = ParseInt<int32_t>(next_word());
  const auto offset = ParseInt<int64_t>(next_word());
  const auto stored_ms = ParseInt<int64_t>(next_word());
  if (!queue_id || !offset || !stored_ms || *queue_id < 0 || *offset < 0 || *offset == INT64_MAX)
    return std::nullopt;
  return MirrorHop{mirror, text, *queue_id, *offset, *stored_ms};
}

}  // namespace

std::string MirrorObjectName(std::string_view mirror) {
  return StrCat(proto::mirror_send::kNamePrefix, mirror);
}

bool IsMirrorObject(std::string_view topic_or_group) {
  return topic_or_group.starts_with(proto::mirror_send::kNamePrefix);
}

std::string MirrorQueueText(const MessageQueue& queue) {
  return StrCat(queue.topic, "/", queue.broker_name, "/", queue.queue_id);
}

std::vector<MirrorHop> HopsOf(const MessageView& message) {
  std::vector<MirrorHop> hops;
  const std::string_view text = HopText(message);
  if (text.empty()) return hops;
  for (const std::string_view part : Split(text.substr(1), ';')) {
    const auto hop = ParseHop(part);
    if (!hop) return {};
    hops.push_back(*hop);
  }
  return hops;
}

std::optional<MirrorHop> LastHopBy(std::string_view mirror, const MessageView& message) {
  const std::vector<MirrorHop> hops = HopsOf(message);
  if (hops.empty() || hops.back().mirror != mirror) return std::nullopt;
  return hops.back();
}

std::string PropertiesOfCopy(std::string_view mirror, const MessageView& original,
                             std::string_view broker_name) {
  constexpr size_t kHopBytes = 128;
  std::string properties;
  properties.reserve(original.properties.size() + kHopBytes);
  bool has_id = false;
  bool is_copy = false;
  PropertyCursor cursor(original.properties);
  while (const auto entry = cursor.Next()) {
    has_id |= entry->name == property::kUniqueKey;
    is_copy |= entry->name == kMirroredFromProperty;
    if (!IsDeliveryProperty(entry->name)) AppendProperty(properties, entry->name, entry->value);
  }
  // Consumers show the offset id of a message that has no id of its own.
  if (!has_id) {
    AppendProperty(properties, property::kUniqueKey,
                   EncodeOffsetMessageId({original.store_host, original.log_offset}));
  }
  StrAppend(properties, kMirroredFromProperty, kPropertyNameEnd, ToEpochMillis(original.born_time),
            is_copy && !HopsOf(original).empty() ? HopText(original) : "", ';', mirror, ' ',
            original.queue_id, ' ', original.queue_offset.value, ' ', ToEpochMillis(original.store_time), ' ',
            broker_name, kPropertyEnd);
  return properties;
}

}  // namespace orbitmq::tools
