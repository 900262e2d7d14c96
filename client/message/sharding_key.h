// SPDX-License-Identifier: Apache-2.0
// How a sharding key travels with its message, in the property that Apache's clients use.
#pragma once

#include <span>
#include <string_view>

#include "client/message/outgoing_message.h"
#include "orbitmq/message.h"
#include "orbitmq/producer.h"

namespace orbitmq::client {

// Returns the value that the application has put in Message::properties, or an empty string.
std::string_view ShardingKeyPropertyOf(const Message& message);

// Makes that property the key of the send, so that the copies of received messages keep their order. Does
// nothing if something else selects the queue, or if the messages differ in their keys.
void AdoptShardingKey(std::span<const Message> messages, SendOptions& options);

// Whether the producer adds `key` to the message. It does not if the message has the property already, or if
// any broker might reject the result: such a key only selects the queue.
bool StoresShardingKey(std::string_view key, const Message& message);

// Adds `key` to the entries of `batch`, which EncodeMessages has made of `messages`, unless the batch might
// become too large.
void StoreShardingKey(std::string_view key, std::span<const Message> messages, const EncodingRules& rules,
                      OutgoingMessage& batch);

}  // namespace orbitmq::client
