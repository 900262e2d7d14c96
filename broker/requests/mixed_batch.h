// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/message/deduplicator.h"
#include "broker/message/put_message.h"
#include "broker/requests/light_queue_admission.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq::broker {

// Divides the messages of a mixed batch among the queues of the store, and joins the results
// (docs/internals/wire-format/messages.md "Batch").
//
// Threads: one adds the messages. Each part is then written by its append's completion, and the last reads
// all.
class MixedBatch final {
 public:
  // The response's header must hold a recall handle for each message.
  static constexpr size_t kEntriesMax = 8192;

  // The messages for one queue.
  struct Part {
    store::AppendRequest append{};
    LightQueueAdmission::Names new_queues{};
    BrokerStats::Stored stored{};
    Result<store::AppendReceipt> receipt = store::AppendReceipt{};
    Deduplicator::Originals originals{};
  };

  // Encodes a message that has passed the hooks. The producer is told `queue_id`. Errors: those of
  // EncodeMessage.
  Result<Part*> Add(const PutMessage& message, QueueId queue_id, RecordCrc crc);
  std::vector<Part>& parts() { return parts_; }
  // Returns true for the last part.
  bool CompletePart() { return ++completed_ == parts_.size(); }
  Result<proto::SendMessageResponseHeader> Response(const std::string& topic,
                                                    const BrokerIdentity& broker) const;

 private:
  struct Entry {
    size_t part = 0;
    QueueId queue_id = 0;
    int64_t due_ms = 0;
    std::string timer_id;  // For the recall handle.
  };
  Status Outcome() const;

  std::vector<Part> parts_;
  std::vector<Entry> entries_;
  std::atomic<size_t> completed_{0};
};

}  // namespace orbitmq::broker
