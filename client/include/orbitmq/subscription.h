// SPDX-License-Identifier: Apache-2.0
// What every kind of consumer is told: which messages it wants, where it begins, and whether it shares them.
#pragma once

#include <cstdint>
#include <string>

namespace orbitmq {

enum class MessageModel : uint8_t {
  kClustering,  // The members of the group share the queues; the broker keeps the offsets.
  // Every member gets every message. A message that fails is not delivered again. The member keeps its
  // offsets itself: without the option `offset_file` it begins at `consume_from` again after a restart.
  kBroadcasting,
};

// Where a group begins in a queue in which it has no offset yet. Young queues are an exception: see
// PushConsumerOptions::young_queues_from_first.
enum class ConsumeFrom : uint8_t {
  // At the end of the queue: the group gets every message that is sent after Start() has returned.
  kLastOffset,
  kFirstOffset,  // At the oldest message.
  kTimestamp,    // At the option `consume_timestamp`.
};

enum class ExpressionType : uint8_t { kTags, kSql92 };

struct Subscription {
  std::string topic;
  // Which messages of the topic, in at most 64 KiB. The others count as consumed.
  //
  // kTags: "*" = every message; or tags, separated by two bars: "paid || shipped". "*" among other tags is
  // refused. Anything else is one tag, because producers may send it: "paid | shipped", "price > 5". For
  // these the client logs a warning (ClientOptions::log), and delivers only messages with exactly that tag.
  //
  // kSql92: a condition on the properties, with TAGS for the tag: "TAGS = 'paid' AND price > 5.0". It may use
  // =, <>, <, <=, >, >=, BETWEEN, IN, IS NULL, CONTAINS, STARTSWITH, ENDSWITH, AND, OR and NOT (...).
  // "price > 5" matches only integers, and "price <> 5" no message without a price. A wrong condition is
  // refused with kInvalidArgument and the position of the fault. Apache's brokers need
  // enablePropertyFilter=true; until then the client logs errors and gets nothing from them.
  std::string expression = "*";
  ExpressionType type = ExpressionType::kTags;
  // Required if `topic` is a light message queue ("%LMQ%..."), and refused otherwise: the topic to which its
  // messages are sent. NameServers do not know light queues, so the consumer reads queue 0 of `topic` at each
  // broker of this topic. Consumers of one process that read the same light queue must name the same parent.
  std::string parent_topic{};
};

}  // namespace orbitmq
