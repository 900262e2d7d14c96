// SPDX-License-Identifier: Apache-2.0
// The part of SendHandler that stores each message of a batch as if it had been sent alone
// (docs/internals/wire-format/messages.md "Batch").
#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "broker/requests/send_handler.h"
#include "broker/requests/send_positions.h"
#include "common/base/strings.h"
#include "common/message/recall_handle.h"
#include "common/message/sys_flag.h"

namespace orbitmq::broker {

using proto::ResponseCode;

// The response's header must hold a recall handle for each message.
constexpr size_t kMixedEntriesMax = 8192;

// Threads: each part is written by its append's completion, and the last of those reads all.
struct SendHandler::MixedBatch {
  // The messages for one queue of the store.
  struct Part {
    store::AppendRequest append;
    LightQueueAdmission::Names new_queues;
    PendingResponse pending;
    Result<store::AppendReceipt> receipt = store::AppendReceipt{};
    size_t reported = 0;
    size_t reported_as_new = 0;
  };
  struct Entry {
    size_t part = 0;
    QueueId queue_id = 0;
    int64_t due_ms = 0;
    std::string timer_id;  // For the recall handle.
  };

  // Where the next message of `entry`'s part has been stored, now or earlier.
  Deduplicator::Original NextPosition(const Entry& entry, const HostAddress& store_host) {
    Part& part = parts[entry.part];
    const Deduplicator::Originals& originals = part.pending.originals;
    if (const size_t index = part.reported++; !originals.empty() && originals[index])
      return *originals[index];
    const size_t index = part.reported_as_new++;
    return {store_host, part.receipt->log_offsets[index], entry.queue_id,
            part.receipt->queue_offset + static_cast<int64_t>(index), entry.due_ms};
  }

  net::ServerRequest request;
  PendingResponse pending;
  std::vector<Part> parts{};
  std::vector<Entry> entries{};
  std::atomic<size_t> parts_left{0};
};

std::optional<PutRejection> SendHandler::AddEntry(MixedBatch& mixed, const PutMessage& batch,
                                                  const BatchEntry& entry) const {
  constexpr int32_t kCompression = sys_flag::kCompressed | sys_flag::kCompressionMask;
  const PendingResponse& pending = mixed.pending;
  PutMessage message = batch;
  message.flag = entry.flag;
  message.sys_flag = (batch.sys_flag & ~kCompression) | (entry.sys_flag & kCompression);
  message.body = entry.body;
  message.system = ReadSystemProperties(entry.properties);
  const std::string_view id = message.system.unique_key;
  if (id.empty() || message.system.prepared) {
    return PutRejection{ResponseCode::kMessageIllegal,
                        "a message of a mixed batch needs an id (UNIQ_KEY), and cannot be transactional"};
  }
  message.properties = StoredProperties(entry.properties, message.system, id, *pending.options);
  ApplyPriority(message, pending.topic->config);
  const QueueId queue_id = message.queue_id;
  if (auto rejection = RouteLiteTopic(message, pending.topic->config, deps_.put)) return rejection;
  if (auto rejection = Admit(message, kSendHooks, pending, batch.topic, mixed.request.holder()))
    return rejection;

  auto part = std::ranges::find_if(mixed.parts, [&message](const MixedBatch::Part& other) {
    return other.append.queue.queue_id == message.queue_id && other.append.queue.topic == message.topic;
  });
  if (part == mixed.parts.end()) {
    part = mixed.parts.insert(part, {{}, {}, pending});
    part->append.queue = {message.topic, message.queue_id};
    part->append.draft.crc = RecordCrcOf(*pending.options);
    part->pending.stored.type = message.system.type;
  }
  if (const Status encoded = EncodeMessage(message, part->append.draft); !encoded.ok())
    return RejectionOf(encoded, pending.options->max_message_size);
  if (pending.options->HasLightQueues()) light_queues_.FindNew(message, part->new_queues);
  mixed.entries.push_back({static_cast<size_t>(part - mixed.parts.begin()), queue_id, message.due_ms,
                           std::string(message.system.timer ? id : "")});
  return std::nullopt;
}

void SendHandler::AppendMixed(net::ServerRequest request, const PutMessage& batch,
                              const store::AppendRequest& settings, PendingResponse pending) {
  const auto entries = DecodeBatch(batch.body, kMixedEntriesMax);
  if (!entries.ok())
    return Reject(request, {ResponseCode::kMessageIllegal, std::string(entries.status().text())});
  const auto mixed = std::make_shared<MixedBatch>(std::move(request), std::move(pending));
  mixed->entries.reserve(entries->size());
  for (const BatchEntry& entry : *entries) {
    if (auto rejection = AddEntry(*mixed, batch, entry)) return Reject(mixed->request, *std::move(rejection));
  }
  for (MixedBatch::Part& part : mixed->parts) {
    if (auto rejection = light_queues_.Admit(part.new_queues, mixed->request.holder(), part.append))
      return Reject(mixed->request, *std::move(rejection));
  }
  const uint64_t client = mixed->request.peer()->id();
  mixed->parts_left = mixed->parts.size();
  for (MixedBatch::Part& part : mixed->parts) {
    part.append.durability = settings.durability;
    part.append.ignore_in_sync_min = settings.ignore_in_sync_min;
    part.append.reject_without_replicas = settings.reject_without_replicas;
    part.pending.stored.bytes = std::ssize(part.append.draft.bytes);
    Store(client, DeduplicatedTopicOf(part.pending), std::move(part.append),
          [this, mixed, &part](store::AppendResult result, Deduplicator::Originals originals) {
            part.pending.originals = std::move(originals);
            if (result.ok()) CountStored(*result, part.pending);
            part.receipt = std::move(result);
            if (--mixed->parts_left == 0) ReplyMixed(*mixed);
          });
  }
}

void SendHandler::ReplyMixed(MixedBatch& mixed) {
  const auto has_failed = [](const MixedBatch::Part& part) { return !part.receipt.ok(); };
  if (const auto failed = std::ranges::find_if(mixed.parts, has_failed); failed != mixed.parts.end()) {
    const Status& error = failed->receipt.status();
    const bool others_rejected = std::ranges::all_of(mixed.parts, [&](const MixedBatch::Part& part) {
      const Status& other = part.receipt.status();
      return !other.ok() && other.code() == error.code() && other.persisted() == error.persisted();
    });
    if (others_rejected) return RejectAppend(mixed.request, error);
    return RejectAppend(mixed.request, {StatusCode::kUnknown,
                                        StrCat("only a part of the batch may be stored: ", error.text())});
  }
  proto::SendMessageResponseHeader header;
  Deduplicator::Originals positions;
  positions.reserve(mixed.entries.size());
  for (const MixedBatch::Entry& entry : mixed.entries) {
    if (!positions.empty()) header.recall_handle += ',';
    const int64_t due_ms =
        positions.emplace_back(mixed.NextPosition(entry, deps_.identity.store_host))->due_ms;
    if (due_ms == 0) continue;
    header.recall_handle += EncodeRecallHandle(
        {mixed.pending.topic->config.topic_name, deps_.identity.name, due_ms, entry.timer_id});
  }
  if (header.recall_handle.size() < positions.size()) header.recall_handle.clear();  // Only commas.
  header.msg_id = OffsetIdsOf(deps_.identity.store_host, {}, positions);
  header.queue_id = positions.front()->queue_id;
  header.queue_offset = positions.front()->queue_offset.value;
  header.orbitmq_positions = QueuePositionsOf(0, {}, positions);
  Reply(mixed.request, std::move(header), mixed.pending);
}

}  // namespace orbitmq::broker
