// SPDX-License-Identifier: Apache-2.0
// Reads a queue's messages as they are stored, without copying or decompressing their bodies.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/message/message_codec.h"
#include "orbitmq/message_queue.h"
#include "remoting/stubs/broker_stub.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

// Consecutive messages of one queue, except for those that the broker no longer has.
struct QueuePage {
  int64_t next = 0;  // The offset that follows the page.
  std::vector<MessageView> messages{};
  std::vector<Bytes> storage{};  // Owns what `messages` point to.
  size_t bytes = 0;
};

// A pull that commits nothing, and accepts as many messages as the broker will return.
proto::PullMessageRequestHeader PagePullHeader(const MessageQueue& queue, int64_t offset, int64_t count);

// Adds the messages from `page.next` on, splitting batches. The pull must not have begun after that offset.
// On kCorrupt, the page ends before the corrupt message.
Status ExtendPage(QueuePage& page, const net::PullReply& reply);

// The store time of the message at `offset`, from a pull that began there. Together they identify a message
// even if its queue is recreated.
inline constexpr int64_t kNoStoreTime = -1;  // No message can be read there.
int64_t StoreTimeAt(int64_t offset, const net::PullReply& reply);

// Finds only an offset that the group has committed, not the default of a new group.
proto::QueryConsumerOffsetRequestHeader CommittedOffsetQuery(std::string group, const MessageQueue& queue);

// A queue at the broker that serves it.
struct ServedQueue {
  MessageQueue queue;
  Endpoint broker;
};

// Returns some messages from `offset` on; none if the offset is outside the queue. If the queue begins later,
// `next` is its first offset. Blocks.
Result<QueuePage> ReadQueuePage(Cluster& cluster, const ServedQueue& from, int64_t offset, int64_t count);

// Visits the stored messages from `begin` up to `end`. Blocks. kUnavailable if the broker stops short of
// `end`.
struct OffsetSpan {
  int64_t begin = 0;
  int64_t end = 0;
};
Status ForEachStoredMessage(Cluster& cluster, const ServedQueue& from, OffsetSpan span,
                            const std::function<void(const MessageView&)>& visit);

}  // namespace orbitmq::tools
