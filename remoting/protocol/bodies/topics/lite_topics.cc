// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/topics/lite_topics.h"

#include <map>

#include "common/base/java_int.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {
namespace {

std::string_view AttributeOrEmpty(const std::map<std::string, std::string>& attributes, const char* name) {
  const auto found = attributes.find(name);
  return found == attributes.end() ? std::string_view() : found->second;
}

}  // namespace

ORBITMQ_BODY_CODEC(LiteSubscriptionChanges)

bool IsLiteParent(const TopicConfig& topic) {
  return AttributeOrEmpty(topic.attributes, "message.type") == "LITE";
}

std::optional<std::chrono::minutes> LiteExpirationOf(const TopicConfig& parent) {
  const auto minutes =
      ParseJavaInt<int32_t>(AttributeOrEmpty(parent.attributes, lite_attribute::kExpiration));
  if (!IsLiteParent(parent) || minutes.value_or(0) <= 0) return std::nullopt;
  return std::chrono::minutes(*minutes);
}

std::optional<LiteGroupSettings> LiteSettingsOf(const SubscriptionGroupConfig& group) {
  const auto value = [&group](const char* name) { return AttributeOrEmpty(group.attributes, name); };
  LiteGroupSettings settings{.parent = std::string(value(lite_attribute::kBindTopic))};
  if (settings.parent.empty()) return std::nullopt;
  settings.wildcard = group.attributes.contains(lite_attribute::kWildcard);  // Apache ignores the value.
  settings.exclusive = !settings.wildcard && value(lite_attribute::kModel) == "Exclusive";
  settings.client_quota =
      ParseJavaInt<int32_t>(value(lite_attribute::kClientQuota)).value_or(settings.client_quota);
  settings.reset_on_eviction = EqualsIgnoreCase(value(lite_attribute::kResetOnEviction), "true");
  settings.reset_on_unsubscribe = EqualsIgnoreCase(value(lite_attribute::kResetOnUnsubscribe), "true");
  return settings;
}

void AddLiteOrderCount(PopMessageResponseHeader& reply, int64_t offset, int32_t earlier_deliveries) {
  std::string& list = reply.order_count_info;
  list += list.empty() ? "0" : ";0";
  if (earlier_deliveries > 0) StrAppend(list, " qo0%", offset, ' ', earlier_deliveries);
}

std::vector<int32_t> ParseLiteOrderCounts(const PopMessageResponseHeader& reply, size_t message_count) {
  std::vector<int32_t> counts;
  for (const std::string_view item : Split(reply.order_count_info, ';'))
    counts.push_back(ParseInt<int32_t>(item.substr(item.rfind(' ') + 1)).value_or(0));
  if (counts.size() != message_count) counts.assign(message_count, 0);
  return counts;
}

std::optional<LitePosition> LitePositionOf(const MessageView& record) {
  const auto value = [&record](std::string_view name) {
    return FindProperty(record.properties, name).value_or("");
  };
  const auto queue = ParseLiteQueue(value(property::kInnerMultiDispatch));
  const auto offset = ParseInt<int64_t>(value(property::kInnerMultiQueueOffset));
  if (!queue || !offset) return std::nullopt;
  return LitePosition{queue->name, *offset};
}

}  // namespace orbitmq::proto
