// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/text/java_text.h"

#include "common/base/strings.h"

namespace orbitmq::tools {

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
    if (!attributes.emplace(key, sets ? piece.substr(equals + 1) : "").second) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("attribute ", Printable(key), " is specified more than once"));
    }
  }
  return attributes;
}

}  // namespace orbitmq::tools
