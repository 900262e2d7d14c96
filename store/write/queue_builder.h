// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "common/message/message_codec.h"
#include "store/index/key_index.h"
#include "store/queue/deleted_topics.h"
#include "store/queue/light_queues.h"
#include "store/queue/queue_table.h"

namespace orbitmq::store {

// The tags code in the ConsumeQueue unit of a record: the Java hash of its tag, or in the schedule topic the
// time (epoch ms) at which it is due.
int64_t TagsCodeOf(const MessageView& record, const std::vector<Duration>& delay_levels);

// The tags codes of the messages in a packed batch. Empty for other records.
std::vector<int64_t> PackedTagsCodesOf(const MessageView& record, const PackedProperties& packed);

// Adds a log record to its ConsumeQueue and the index. Dispatch and recovery share this code, so that a
// rebuilt queue is identical to the original. Threads: the dispatch executor (recovery before that).
class QueueBuilder final {
 public:
  // Records covered by `deleted` are not added to any queue.
  QueueBuilder(QueueTable& queues, KeyIndex& index, const DeletedTopics& deleted, const StoreOptions& options)
      : queues_(queues), index_(index), deleted_(deleted), options_(options) {}

  struct AddResult {
    bool entered_queue = false;
    int64_t tags_code = 0;
    int32_t message_count = 1;
    std::vector<int64_t> packed_tags_codes{};
    std::vector<LightQueuePosition> lmq_positions{};  // The light queues that the record was added to.
  };
  // Idempotent. After an error the record is in no queue yet, so retry later with the same record: the call
  // that succeeds is the one that reports `entered_queue`.
  Result<AddResult> AddToQueueAndIndex(const MessageView& record);
  // The second half of AddToQueueAndIndex, which needs no disk space. Idempotent.
  AddResult PutIntoQueue(const MessageView& record, const PackedProperties& packed);

 private:
  void ReserveLightQueues(const MessageView& record);

  QueueTable& queues_;
  KeyIndex& index_;
  const DeletedTopics& deleted_;
  const StoreOptions& options_;
};

}  // namespace orbitmq::store
