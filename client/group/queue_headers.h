// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

#include "orbitmq/message_queue.h"
#include "remoting/protocol/headers/offset.h"

namespace orbitmq::client {

// The header of a request about a group's position in a queue.
template <class Header>
Header GroupQueueHeader(const std::string& group, const MessageQueue& queue) {
  Header header;
  header.consumer_group = group;
  header.topic = queue.topic;
  header.queue_id = queue.queue_id;
  header.rpc.bname = queue.broker_name;
  return header;
}

// The header of a running consumer's commit.
inline proto::UpdateConsumerOffsetRequestHeader ConsumerCommitHeader(const std::string& group,
                                                                     const MessageQueue& queue,
                                                                     int64_t offset) {
  auto header = GroupQueueHeader<proto::UpdateConsumerOffsetRequestHeader>(group, queue);
  header.commit_offset = offset;
  header.orbitmq_within_queue = true;
  return header;
}

}  // namespace orbitmq::client
