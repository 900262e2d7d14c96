// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "orbitmq/requirements.h"
#include "orbitmq/time.h"

namespace orbitmq {

// User-defined name-value pairs attached to a message.
//
// Names and values must be non-empty and must not contain the bytes 0x01 or 0x02. The producer rejects names
// that the protocol reserves, such as `KEYS`, `TAGS` and `DELAY`. The properties of one message may total at
// most 31,000 bytes, or 32,767 with Apache's brokers.
using Properties = std::map<std::string, std::string, std::less<>>;

namespace client {
struct EarlierSend;
}  // namespace client

// Links a message to its failed send; see Message::resend_token. Copies share immutable state.
struct ResendToken {
  // Opaque. Null unless the SDK has set it.
  std::shared_ptr<const client::EarlierSend> rep{};

  // Always true, so that a message that was handed back equals the original.
  friend bool operator==(const ResendToken&, const ResendToken&) { return true; }
};

// A message to send. If a field is invalid, the send fails with kInvalidArgument, and the error text names
// the field and its allowed range.
struct Message {
  // Topic name: 1 to 127 characters from `[A-Za-z0-9_%|-]`. Broker-internal topics such as
  // `SCHEDULE_TOPIC_XXXX` are rejected.
  std::string topic{};

  // Binary payload, from 1 byte to ProducerOptions::message_bytes_max (4 MiB by default).
  std::string body{};

  // Optional label on which consumers can filter. A tag that contains `||` or has leading or trailing
  // whitespace is rejected, because no subscription could match it.
  std::string tag{};

  // Keys by which the message can be looked up with `mqadmin queryMsgByKey`. A key must not contain spaces.
  std::vector<std::string> keys{};

  // User-defined properties, which SQL92 filters can match.
  Properties properties{};

  // An application-defined value that is passed to the consumer unchanged.
  int32_t flag = 0;

  // Delay level from 1 to 18, which selects an entry of the broker's delay table (`1s 5s 10s 30s 1m 2m ...
  // 2h`). 0 delivers immediately.
  //
  // At most one of `delay_level`, `deliver_at` and `deliver_after` may be set, and none of them in a batch or
  // a transaction.
  int32_t delay_level = 0;

  // Earliest delivery time, by the broker's clock. A time in the past, including the default, delivers
  // immediately.
  //
  // Brokers reject times further ahead than `timerMaxDelaySec` (40 days in OrbitMQ, 3 days in Apache
  // RocketMQ). Apache RocketMQ brokers older than version 5 ignore the time and deliver immediately.
  Timestamp deliver_at{};

  // Delivery delay, measured from when the broker receives the message and therefore unaffected by clock
  // skew. Range: 0 (deliver immediately) to 100 years. The broker limits of `deliver_at` apply.
  Millis deliver_after{0};

  // If false, Apache's brokers respond before flushing or replicating. OrbitMQ's need sendWithoutWaitEnable.
  bool wait_store_ok = true;

  // Priority, from 0. The broker stores the message in the queue with this id, or in the topic's last queue
  // if there is no such queue, whichever queue the send selected. On a topic with `message.type=PRIORITY`,
  // pop consumers receive larger numbers first, unless the broker has `priorityOrderAsc=false`.
  //
  // It cannot be combined with a delay or SendOptions::sharding_key, or set in a batch, a transaction or a
  // reply. The behaviour is that of Apache RocketMQ 5.5; brokers without priority support ignore the field.
  std::optional<int32_t> priority{};

  // Optional. Identifies this one message within its topic, such as `order-17-paid`, and becomes its message
  // id. A topic with `dedup.window` stores only the first message with a key, whatever the others contain.
  // At most 128 printable ASCII characters, without spaces and commas. A key that looks like a generated id
  // (32, 34 or 56 hexadecimal digits) gets the prefix `key-`.
  //
  // Each replica group has its own window, so the key selects the replica group, and the send does not fail
  // over. If SendOptions selects the queue, it must select the same one for every send of the message.
  //
  // It cannot be set in a transaction, a request or a reply. A batch must have distinct keys, and SendOptions
  // that select its queue.
  std::string idempotency_key{};

  // Set by the SDK in SendOutcome::messages. If the message is sent again with the same topic, body, tag and
  // keys, it keeps its id, and on a topic with `dedup.window` it goes to the queue that may already have it.
  // Send hooks cannot change it a second time, and Status::persisted() also covers its earlier sends.
  // Assign `{}` to make it a new message. Transactions, requests and replies always get a new id.
  ResendToken resend_token{};

  // Optional. Appends the message to this lite topic of `topic`, which must have `message.type=LITE`. At most
  // 64 characters from `[A-Za-z0-9_-]`.
  //
  // The name acts as the send's sharding key, also for ProducerOptions::ordered, but selects the same queue
  // as in the gRPC clients. It cannot be combined with a delay, a priority, light message queues or
  // SendOptions that select a queue, or set in a transaction, a reply, or a message that is passed to
  // Producer::SendBatch().
  std::string lite_topic{};

  // Compares all fields except `resend_token`.
  friend bool operator==(const Message&, const Message&) = default;
};

}  // namespace orbitmq
