// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "orbitmq/status.h"

// A lite topic is a small ordered stream below a parent topic. It is stored as its lite queue: the light
// queue "%LMQ%$parent$name" (source: Apache's LiteUtil). Threads: any.
namespace orbitmq {

// The message property that names the lite topic.
inline constexpr std::string_view kLiteTopicProperty = "__LITE_TOPIC";
inline constexpr std::string_view kLiteQueuePrefix = "%LMQ%$";
inline constexpr size_t kLiteTopicBytesMax = 64;

// kInvalidArgument unless the name has 1 to kLiteTopicBytesMax characters of [A-Za-z0-9_-].
Status CheckLiteTopicName(std::string_view name);

// With an empty `name`, the result is the prefix of all of the parent's lite queues.
std::string LiteQueueName(std::string_view parent, std::string_view name);

struct LiteQueueParts {
  std::string_view parent;
  std::string_view name;
};
// The inverse of LiteQueueName; the parts point into `queue`. Accepts any non-empty parts without '$',
// because Apache's broker does not validate the names that it stores.
std::optional<LiteQueueParts> ParseLiteQueue(std::string_view queue);
inline bool IsLiteQueue(std::string_view topic) { return ParseLiteQueue(topic).has_value(); }
// The topic whose rights, quotas and statistics apply: the parent of a lite queue, otherwise `topic`.
std::string_view ParentOrSelf(std::string_view topic);

}  // namespace orbitmq
