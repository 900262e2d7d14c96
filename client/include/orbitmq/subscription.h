// SPDX-License-Identifier: Apache-2.0
// Subscription settings that are common to all consumer types.
#pragma once

#include <cstdint>
#include <string>

namespace orbitmq {

// How messages are distributed among the members of a consumer group.
enum class MessageModel : uint8_t {
  // Members share the queues, so each message goes to one member. The broker stores the offsets.
  kClustering,

  // Every member receives every message, stores its own offsets (see PushConsumerOptions::offset_file), and
  // retries a failed message itself.
  kBroadcasting,
};

// The `offset_file` of a broadcasting consumer that stores no offsets, and so starts from `consume_from`
// every time.
inline constexpr const char* kOffsetsInMemory = ":memory:";

// Where a group starts in a queue for which it has no committed offset.
// PushConsumerOptions::untrimmed_queues_from_first can override kLastOffset.
enum class ConsumeFrom : uint8_t {
  // At the end of the queue. The group receives every message sent after Start() returns.
  kLastOffset,

  // At the oldest stored message.
  kFirstOffset,

  // At the time given by the consumer's `consume_timestamp` option.
  kTimestamp,
};

// Syntax of Subscription::expression.
enum class ExpressionType : uint8_t {
  kTags,   // A list of tags.
  kSql92,  // An SQL92 condition on message properties.
};

// A topic to consume and the filter to apply to it.
struct Subscription {
  // Name of the topic or light message queue.
  std::string topic{};

  // Filter expression, at most 64 KiB. Messages that do not match are skipped and count as consumed.
  //
  // With ExpressionType::kTags, the expression is `*` for all messages or a list of tags separated by `||`,
  // such as `paid || shipped`. Combining `*` with other tags is an error. Any other text, such as `paid |
  // shipped` or `price > 5`, is a legal tag and is matched literally; because this is usually a mistake, the
  // client logs a warning to ClientOptions::log.
  //
  // With ExpressionType::kSql92, the expression is a condition on the message properties, in which `TAGS`
  // stands for the tag:
  //
  //     TAGS = 'paid' AND price > 5.0
  //
  // The operators are `=`, `<>`, `<`, `<=`, `>`, `>=`, `BETWEEN`, `IN`, `IS NULL`, `CONTAINS`, `STARTSWITH`,
  // `ENDSWITH`, `AND`, `OR` and `NOT (...)`. Note that `price > 5` matches only integer values, and that
  // `price <> 5` does not match a message without a price. An invalid condition is rejected with
  // kInvalidArgument and the position of the error. Apache RocketMQ brokers require
  // `enablePropertyFilter=true`; without it, the client logs errors and receives nothing from them.
  std::string expression = "*";

  // Syntax of `expression`.
  ExpressionType type = ExpressionType::kTags;

  // The topic to which the messages of a light message queue are sent. Required if `topic` is a light message
  // queue (`%LMQ%...`), and not allowed otherwise.
  //
  // NameServers have no routes for light message queues, so the consumer reads queue 0 of `topic` on each
  // broker of the parent topic. All consumers in a process that read the same light message queue must name
  // the same parent.
  std::string parent_topic{};
};

}  // namespace orbitmq
