// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

#include "orbitmq/message_queue.h"

namespace orbitmq {

// In all four cases the master has stored the message. The last three mean that the broker should also have
// waited for a flush or a replica, and that this did not happen in time.
enum class SendStatus : uint8_t {
  kOk,
  kFlushDiskTimeout,   // Synchronous flush did not finish in time.
  kFlushSlaveTimeout,  // The replica did not confirm in time.
  kSlaveNotAvailable,  // Synchronous replication is configured, but no replica is connected and up to date.
};

struct SendResult {
  SendStatus status = SendStatus::kOk;
  // The id that this producer assigned. It stays the same over retries, so log it and search for it. For a
  // batch: the ids of its messages, joined by commas.
  std::string message_id;
  // The id that the broker assigned: its address and the log offset. For a batch: one per message, joined by
  // commas. In a topic of type BatchCQ a batch is one record: then both ids are those of the whole batch.
  std::string offset_message_id;
  MessageQueue queue;
  // The position in the queue; for a batch, the position of its first message.
  int64_t queue_offset = 0;
  std::string region_id;
  std::string transaction_id;
  // For Producer::Recall, if the message has a delivery time; empty if the broker gave none.
  std::string recall_handle;
  bool trace_on = false;  // Whether the broker allows trace records of this message (its option traceOn).
};

}  // namespace orbitmq
