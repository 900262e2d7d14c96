// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "common/base/bytes.h"
#include "common/message/message_codec.h"
#include "remoting/grpc/schema.h"

// Converts between gRPC messages and the broker's records, with the properties that Apache's proxy uses.
// Format: docs/internals/wire-format/grpc.md "Messages". Threads: any.
namespace orbitmq::broker::grpc {

// A validated message of a gRPC producer.
struct ProducedMessage {
  std::string id{};
  pb::MessageType type = pb::MessageType::kNormal;  // Derived from the content.
  std::optional<std::string> group{};  // The message group or the lite topic, which chooses the queue.
  std::string properties{};
  int32_t sys_flag = 0;
  int64_t born_ms = 0;
  Bytes body{};
  size_t plain_bytes = 0;  // The size of the body, or of its content if it had to be decompressed.
};

struct ProducerRules {
  size_t body_bytes_max = 0;
  int64_t now_ms = 0;
  int64_t delay_ms_max = 0;
};
// Fails with a GrpcError that names the invalid field.
Result<ProducedMessage> FromClientMessage(pb::Message message, const ProducerRules& rules);

// The producer group under which a topic's transactions are checked.
std::string ProducerGroupOf(const std::string& topic);

// The body is decompressed; otherwise it points into `record`, which must then outlive the result. The caller
// adds the receipt handle. Errors: those of Decompress, and kNotSupported for a record that holds a batch.
Result<pb::Message> ToClientMessage(const MessageView& record);

}  // namespace orbitmq::broker::grpc
