// SPDX-License-Identifier: Apache-2.0
#include "broker/message/message_groups.h"

#include <algorithm>
#include <functional>

#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"

namespace orbitmq::broker {

MessageGroup MessageGroupOf(std::string_view record) {
  const Result<MessageView> message = DecodeMessage(record, BodyCheck::kTrust);
  if (!message.ok()) return MessageGroup::kNone;
  const std::string_view name = FindProperty(message->properties, property::kShardingKey).value_or("");
  if (name.empty()) return MessageGroup::kNone;
  const uint64_t hash = std::hash<std::string_view>()(name);
  return static_cast<MessageGroup>(std::max(hash, std::to_underlying(MessageGroup::kUnknown) + 1));
}

bool OrdersMessageGroups(std::string_view topic) { return !IsRetryTopic(topic) && !IsLightQueue(topic); }

std::optional<int64_t> MessageGroupIndex::First(MessageGroup group) const {
  const auto first = waits_.lower_bound({group, 0});
  if (first == waits_.end() || first->first.first != group) return std::nullopt;
  return first->first.second;
}

void MessageGroupIndex::Add(MessageGroup group, int64_t offset, bool waits) {
  if (const auto first = First(group)) ready_.erase(*first);
  waits_.emplace(std::pair(group, offset), waits);
  waiting_count_ += waits ? 1 : 0;
  MarkFirstIfWaiting(group);
}

void MessageGroupIndex::Remove(MessageGroup group, int64_t offset) {
  waiting_count_ -= waits_.extract({group, offset}).mapped() ? 1 : 0;
  ready_.erase(offset);
  MarkFirstIfWaiting(group);
}

void MessageGroupIndex::MarkFirstIfWaiting(MessageGroup group) {
  if (const auto first = First(group); first && waits_.at({group, *first})) ready_.insert(*first);
}

}  // namespace orbitmq::broker
