// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "orbitmq/export.h"
#include "orbitmq/message.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
struct ReceivedRep;
}

// A message delivered by a broker.
//
// Copies are cheap and share the same immutable content. Views returned by the accessors remain valid as long
// as any copy exists. Each copy keeps the entire pull response in memory (up to about 256 KiB in addition to
// the message), so copy data into a std::string if you need it for long.
//
// Threads: thread-safe.
class ORBITMQ_EXPORT ReceivedMessage final {
 public:
  // Constructs an empty message, equivalent to a moved-from one. All accessors return empty or zero values.
  ReceivedMessage();

  // Returns the topic to which the message was originally sent, even for a redelivery from the group's retry
  // topic.
  std::string_view topic() const;

  // Returns the decompressed body.
  std::string_view body() const;

  // Returns the tag, or an empty string if there is none.
  std::string_view tag() const;

  // Returns the keys, separated by spaces.
  std::string_view keys() const;

  // Returns the stored SendOptions::sharding_key or a gRPC producer's message group, or an empty string.
  std::string_view sharding_key() const;

  // Returns the user or system property called `name`, or std::nullopt if it is not set.
  std::optional<std::string_view> Property(std::string_view name) const;

  // Returns all properties. They are parsed on every call.
  Properties properties() const;

  // Returns the Message::flag that the producer set.
  int32_t flag() const;

  // Returns the Message::priority that the producer set, or std::nullopt if the message has none.
  std::optional<int32_t> priority() const;

  // Returns the Message::lite_topic that the producer set, or an empty string.
  std::string_view lite_topic() const;

  // Returns the producer-assigned id (SendResult::message_id), which is the same for every redelivery.
  std::string_view message_id() const;

  // Returns the broker-assigned id of this stored copy: the broker's address and the log offset, in
  // upper-case hex. It is built on every call.
  std::string offset_message_id() const;

  // Returns the queue that stores this copy. For a redelivery, this is a queue of the group's retry topic.
  const MessageQueue& queue() const;

  // Returns the offset of this copy in queue(). With SimpleConsumerOptions::lite, it is the offset in
  // lite_topic(), and the queue id is 0.
  int64_t queue_offset() const;

  // Returns the position of this copy in the broker's commit log. Those of a batch are consecutive.
  int64_t log_offset() const;

  // Returns the number of times that the message has been retried: 0 on the first delivery.
  int32_t reconsume_times() const;

  // For a retry or a dead letter, returns why the last attempt failed: the text of the listener's exception,
  // or ConsumeContext::failure_reason. Returns an empty string if that is unknown.
  std::string_view failure_reason() const;

  // Returns the client id of the consumer whose attempt that was, or an empty string if it is unknown.
  std::string_view failure_consumer() const;

  // Returns the time at which the message was sent, by the producer's clock.
  WallTime born_time() const;

  // Returns the time at which the message was stored, by the broker's clock.
  WallTime store_time() const;

  // Returns the producer's address, such as "10.0.0.1:40312".
  std::string born_host() const;

  // Returns the address of the broker that stored the message, such as "10.0.0.1:10911".
  std::string store_host() const;

  // Returns the protocol's system flags. Bit 0x1 is set if the body was compressed, and bits 0xC hold the
  // transaction state.
  int32_t sys_flag() const;

  // Returns a copy that can be sent again, usually after changing its topic. The copy has the topic, body,
  // tag, keys, sharding key, flag and user properties of this message. It has no delay, priority, lite topic
  // or system properties, so it gets a new message id and starts with no retries.
  Message ToMessage() const;

 private:
  friend struct client::ReceivedRep;
  explicit ReceivedMessage(std::shared_ptr<const client::ReceivedRep> rep);
  std::shared_ptr<const client::ReceivedRep> rep_;  // Null for an empty message.
};

}  // namespace orbitmq
