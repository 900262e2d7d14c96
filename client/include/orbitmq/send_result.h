// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

#include "orbitmq/message_queue.h"

namespace orbitmq {

// Durability of a successful send. The master has stored the message in every case. Only Apache's brokers
// return a value other than kOk. OrbitMQ's fail the send if the flush or replication does not complete.
enum class SendStatus : uint8_t {
  kOk,                 // The message is stored with the configured durability.
  kFlushDiskTimeout,   // The synchronous flush timed out.
  kFlushSlaveTimeout,  // The slave did not acknowledge the message in time.
  kSlaveNotAvailable,  // Synchronous replication is configured, but no slave is connected and in sync.
};

// The result of a successful send. "Batch" means one from Producer::SendBatch(). The messages of an automatic
// batch have their own results, but in a topic of type `BatchCQ` they share `offset_message_id`.
struct SendResult {
  // Whether the message was stored with the configured durability.
  SendStatus status = SendStatus::kOk;

  // The producer-assigned id. It is stable across retries, which makes it the id to log and search for. For a
  // batch, the comma-separated ids of its messages; in a topic of type `BatchCQ`, which stores a batch as one
  // record, the id of the whole batch.
  std::string message_id{};

  // The broker-assigned id, which encodes the broker's address and the log offset. For a batch, the
  // comma-separated ids of its messages; in a topic of type `BatchCQ`, the id of the whole batch.
  std::string offset_message_id{};

  // The queue in which the message is stored.
  MessageQueue queue{};

  // The offset of the message in `queue`. For a batch, the offset of its first message.
  int64_t queue_offset = 0;

  // The region that the broker reported, or "DefaultRegion" if it reported none.
  std::string region_id{};

  // The transaction id that the broker reported. May be empty.
  std::string transaction_id{};

  // For a timer message, the handle to pass to Producer::Recall(). Empty if the broker returned none.
  std::string recall_handle{};

  // Whether the broker allows this message to be traced (broker option `traceOn`).
  bool trace_on = false;
};

}  // namespace orbitmq
