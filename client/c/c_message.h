// SPDX-License-Identifier: Apache-2.0
// The message types of the C API.
#pragma once

#include <string>
#include <vector>

#include "orbitmq/message.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "rocketmq/CBatchMessage.h"
#include "rocketmq/CMessage.h"
#include "rocketmq/CMessageExt.h"

// Holds copies, because C callers need strings that end with a NUL.
struct CMessageExt {
  CMessageExt() = default;
  explicit CMessageExt(const orbitmq::ReceivedMessage& message);

  std::string topic;
  std::string body;
  orbitmq::Properties properties;  // Includes the tag, the keys and the delay, as on the wire.
  std::string id;
  std::string born_host;
  std::string store_host;
  orbitmq::ReceivedMessage received;  // Empty for a message to send.
};

// The Python binding calls the getters for received messages on the message of a local transaction.
struct CMessage final : CMessageExt {};

struct CBatchMessage {
  std::vector<CMessage> messages;
};

namespace orbitmq::client::c {

// Adds a property to `out`, or sets the field that stands for it. Omits the record of an earlier delivery.
Status ApplyProperty(const std::string& name, const std::string& value, Message& out);

// Returns the SDK's form of a message, in which some system properties are fields.
Result<Message> ToMessage(const CMessage& message);

}  // namespace orbitmq::client::c
