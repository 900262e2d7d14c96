// SPDX-License-Identifier: Apache-2.0
#include "common/message/lite_topic.h"

#include <algorithm>

#include "common/base/strings.h"

namespace orbitmq {

Status CheckLiteTopicName(std::string_view name) {
  const auto legal = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
  };
  if (!name.empty() && name.size() <= kLiteTopicBytesMax && std::ranges::all_of(name, legal)) return {};
  return {StatusCode::kInvalidArgument, StrCat("invalid lite topic name '", Printable(name), "'; use 1 to ",
                                               kLiteTopicBytesMax, " letters, digits, '_' and '-'")};
}

std::string LiteQueueName(std::string_view parent, std::string_view name) {
  return StrCat(kLiteQueuePrefix, parent, '$', name);
}

std::optional<LiteQueueParts> ParseLiteQueue(std::string_view queue) {
  if (!queue.starts_with(kLiteQueuePrefix)) return std::nullopt;
  queue.remove_prefix(kLiteQueuePrefix.size());
  const size_t at = queue.find('$');
  if (at == 0 || at == queue.npos || at + 1 == queue.size() || at != queue.rfind('$')) return std::nullopt;
  return LiteQueueParts{queue.substr(0, at), queue.substr(at + 1)};
}

std::string_view ParentOrSelf(std::string_view topic) {
  const auto parts = ParseLiteQueue(topic);
  return parts ? parts->parent : topic;
}

}  // namespace orbitmq
