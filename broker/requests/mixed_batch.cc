// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/mixed_batch.h"

#include <algorithm>

#include "broker/requests/send_positions.h"
#include "common/base/strings.h"
#include "common/message/recall_handle.h"

namespace orbitmq::broker {

Result<MixedBatch::Part*> MixedBatch::Add(const PutMessage& message, QueueId queue_id, RecordCrc crc) {
  auto part = std::ranges::find_if(parts_, [&message](const Part& other) {
    return other.append.queue.queue_id == message.queue_id && other.append.queue.topic == message.topic;
  });
  if (part == parts_.end()) {
    part = parts_.insert(part, Part{.stored = {.type = message.system.type}});
    part->append.queue = {message.topic, message.queue_id};
    part->append.draft.crc = crc;
  }
  if (Status encoded = EncodeMessage(message, part->append.draft); !encoded.ok()) return encoded;
  part->stored.bytes = std::ssize(part->append.draft.bytes);
  entries_.push_back({static_cast<size_t>(part - parts_.begin()), queue_id, message.due_ms,
                      std::string(message.system.timer ? message.system.unique_key : "")});
  return &*part;
}

Status MixedBatch::Outcome() const {
  const auto failed = std::ranges::find_if(parts_, [](const Part& part) { return !part.receipt.ok(); });
  if (failed == parts_.end()) return {};
  const Status& error = failed->receipt.status();
  const bool all_alike = std::ranges::all_of(parts_, [&error](const Part& part) {
    return part.receipt.status().code() == error.code() &&
           part.receipt.status().persisted() == error.persisted();
  });
  if (all_alike) return error;
  return {StatusCode::kUnknown, StrCat("only a part of the batch may be stored: ", error.text())};
}

Result<proto::SendMessageResponseHeader> MixedBatch::Response(const std::string& topic,
                                                              const BrokerIdentity& broker) const {
  if (Status outcome = Outcome(); !outcome.ok()) return outcome;
  struct Cursor {
    size_t entry = 0;
    size_t record = 0;  // Duplicates have none.
  };
  std::vector<Cursor> cursors(parts_.size());
  proto::SendMessageResponseHeader header;
  Deduplicator::Originals positions;
  positions.reserve(entries_.size());
  for (const Entry& entry : entries_) {
    const Part& part = parts_[entry.part];
    Cursor& next = cursors[entry.part];
    if (!positions.empty()) header.recall_handle += ',';
    auto& position =
        positions.emplace_back(part.originals.empty() ? std::nullopt : part.originals[next.entry++]);
    if (!position) {
      const size_t record = next.record++;
      position = {broker.store_host, part.receipt->log_offsets[record], entry.queue_id,
                  part.receipt->queue_offset + static_cast<int64_t>(record), entry.due_ms};
    }
    if (position->due_ms > 0)
      header.recall_handle += EncodeRecallHandle({topic, broker.name, position->due_ms, entry.timer_id});
  }
  if (header.recall_handle.size() < positions.size()) header.recall_handle.clear();  // It has only commas.
  header.msg_id = OffsetIdsOf(broker.store_host, {}, positions);
  header.queue_id = positions.front()->queue_id;
  header.queue_offset = positions.front()->queue_offset.value;
  header.orbitmq_positions = QueuePositionsOf(0, {}, positions);
  return header;
}

}  // namespace orbitmq::broker
