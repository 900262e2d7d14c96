// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/text/java_text.h"

#include "common/base/strings.h"
#include "tools/admin/text/durations.h"

namespace orbitmq::tools {
namespace {

// Brokers accept only a number for these attributes.
constexpr std::pair<std::string_view, DurationUnit> kDurationAttributes[] = {
    {"reserve.time", kInHours}, {"lite.topic.expiration", kInMinutes}, {"dedup.window", kInSeconds}};

Result<std::string> AttributeValue(std::string_view name, std::string_view text) {
  for (const auto& [attribute, unit] : kDurationAttributes) {
    if (attribute != name) continue;
    const auto count = ParseDurationIn(unit, text);
    if (!count.ok()) return count.status().Annotate(StrCat("attribute ", name));
    return StrCat(*count);
  }
  return std::string(text);
}

}  // namespace

std::string JavaMapText(const std::map<std::string, std::string>& map) {
  std::string out = "{";
  for (const auto& [key, value] : map) StrAppend(out, out.size() == 1 ? "" : ", ", key, "=", value);
  return out + "}";
}

std::string PermText(int32_t perm) {
  std::string text = "---";
  if ((perm & proto::kPermRead) != 0) text[0] = 'R';
  if ((perm & proto::kPermWrite) != 0) text[1] = 'W';
  if ((perm & proto::kPermInherit) != 0) text[2] = 'X';
  return text;
}

std::string QueueText(const MessageQueue& queue) {
  return StrCat("MessageQueue [topic=", queue.topic, ", brokerName=", queue.broker_name,
                ", queueId=", queue.queue_id, "]");
}

std::string TopicConfigText(const proto::TopicConfig& topic) {
  return StrCat("TopicConfig [topicName=", topic.topic_name, ", readQueueNums=", topic.read_queue_nums,
                ", writeQueueNums=", topic.write_queue_nums, ", perm=", PermText(topic.perm),
                ", topicFilterType=", proto::EnumName(topic.topic_filter_type),
                ", topicSysFlag=", topic.topic_sys_flag, ", order=", topic.order,
                ", attributes=", JavaMapText(topic.attributes), "]");
}

std::string AttributeText(std::string_view name, std::string_view value) {
  if (value.empty()) return std::string(name);
  for (const auto& [attribute, unit] : kDurationAttributes) {
    if (name.substr(name.starts_with('+') ? 1 : 0) == attribute && !value.starts_with('-'))
      return StrCat(name, "=", value, " ", unit.plural);
  }
  return StrCat(name, "=", value);
}

Result<std::map<std::string, std::string>> ParseAttributes(std::string_view text) {
  std::map<std::string, std::string> attributes;
  for (const std::string_view piece : Split(text, ',')) {
    const size_t equals = piece.find('=');
    const std::string_view key = piece.substr(0, equals);
    const bool sets = equals != std::string_view::npos;
    if (key.size() < 2 || key[0] != (sets ? '+' : '-')) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("invalid attribute '", Printable(piece),
                           "'; use +key=value to set an attribute or -key to remove it"));
    }
    auto value = sets ? AttributeValue(key.substr(1), piece.substr(equals + 1)) : std::string();
    if (!value.ok()) return value.status();
    if (!attributes.emplace(key, *std::move(value)).second) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("attribute ", Printable(key), " is specified more than once"));
    }
  }
  return attributes;
}

}  // namespace orbitmq::tools
