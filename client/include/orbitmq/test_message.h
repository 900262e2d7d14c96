// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "orbitmq/export.h"
#include "orbitmq/message.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/time.h"

namespace orbitmq {

// The content of a message for MakeTestMessage(). Each field is what the ReceivedMessage accessor of the same
// name returns. All fields are optional.
struct TestMessageOptions {
  std::string topic{};              // Any name.
  std::string body{};               // Any bytes.
  std::string tag{};                // Empty for no tag.
  std::vector<std::string> keys{};  // A key must not be empty or contain spaces.
  std::string sharding_key{};       // Empty for no sharding key.

  // User properties, and system properties such as `CORRELATION_ID`. The tag, keys, sharding key, priority,
  // lite topic and message id are properties too; a field that is set replaces its property.
  Properties properties{};

  int32_t flag = 0;                   // Any value.
  std::optional<int32_t> priority{};  // At least 0.
  std::string lite_topic{};           // Empty for no lite topic.
  std::string message_id{};           // If empty, the message gets an id that is unique within the process.
  MessageQueue queue{};               // If its topic is empty, it gets `topic`. Its id must be at least 0.

  // At least 0. Give each message of a batch its own, because ConsumeContext::SendBack() records the offset.
  int64_t queue_offset = 0;

  int64_t log_offset = 0;          // At least 0. With `store_host`, it determines offset_message_id().
  int32_t reconsume_times = 0;     // At least 0.
  std::string failure_reason{};    // Any text.
  std::string failure_consumer{};  // Any text.
  Timestamp born_time{};           // The default is the Unix epoch.
  Timestamp store_time{};          // The default is the Unix epoch.
  std::string born_host{};         // An IP address and a port. The default is "0.0.0.0:0".
  std::string store_host{};        // An IP address and a port. The default is "0.0.0.0:0".
  int32_t sys_flag = 0;            // Any value. It does not affect the body.
};

// Builds a message as a consumer would receive it, so that a test can call a listener without a broker:
//
//     const ReceivedMessage message = MakeTestMessage({.topic = "Orders", .body = "7"}).value();
//     ConsumeContext context{.queue = message.queue()};
//     EXPECT_EQ(listener({&message, 1}, context), ConsumeResult::kSuccess);
//
// The rules of Producer::Send() do not apply, so the message can have an empty body or a reserved property.
// No broker knows the message, so do not pass it to a consumer's methods.
//
// Fails with kInvalidArgument, naming the field, if no message can hold a value: for example a negative
// offset, an empty property, or the byte 0x01 or 0x02 in a property.
//
// Threads: thread-safe.
ORBITMQ_EXPORT Result<ReceivedMessage> MakeTestMessage(TestMessageOptions options);

}  // namespace orbitmq
