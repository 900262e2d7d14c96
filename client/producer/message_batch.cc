// SPDX-License-Identifier: Apache-2.0
#include "client/producer/message_batch.h"

#include <map>
#include <string_view>

#include "client/producer/queue_selector.h"
#include "client/producer/send_errors.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"

namespace orbitmq::client {
namespace {

// An entry's size fields, magic, CRC, flag and properties length.
constexpr size_t kEntryOverhead = 22;

BatchEntry EntryOf(const OutgoingMessage& message) {
  return {message.flag, message.body.view(), message.properties};
}

}  // namespace

void BatchKey::SelectQueue(const TopicRoute& route) {
  queue = route.hash_ring[QueueIndexOfKey(sharding_key, route.hash_ring.size())];
  sharding_key.clear();
}

size_t MessageBatch::BytesOf(const BatchEntry& entry) {
  return kEntryOverhead + entry.body.size() + entry.properties.size();
}

size_t MessageBatch::BytesOf(const OutgoingMessage& message) { return BytesOf(EntryOf(message)); }

void MessageBatch::AppendEntry(const BatchEntry& entry) {
  if (entries_.empty() && !members_.empty()) AppendBatchEntry(EntryOf(first_), entries_);
  AppendBatchEntry(entry, entries_);
}

void MessageBatch::Add(const CompactSend& send, const CompactContext& context) {
  if (bytes_ == 0) {
    first_.topic = key_.topic;
    first_.waits_for_quota = context.waits_for_quota;
  }
  if (!compact_ || !compact_->Accepts(send)) {
    ExpandCompactSends();
    compact_ = std::make_unique<CompactSends>(send, context.callbacks, context.clock);
    compact_begin_ = bytes_;
    if (bytes_ == 0) compact_->Reserve(entries_.capacity() / BytesOf(send.entry()));
  }
  AppendEntry(send.entry());
  bytes_ = entries_.size();
  compact_->Add(send);
}

void MessageBatch::ExpandCompactSends() {
  const std::unique_ptr<CompactSends> sends = std::move(compact_);
  if (!sends) return;
  const std::vector<BatchEntry> entries =
      *DecodeBatch(encoded_entries().substr(compact_begin_), sends->size());
  for (const BatchEntry& entry : entries) {
    CompactSends::Expanded send = sends->ExpandNext(entry);
    members_.push_back(
        {{std::move(send.done), std::move(send.sharding_key)}, std::move(send.message_id), send.failure});
  }
  if (members_.size() > 1) return;
  first_.flag = entries.front().flag;
  first_.body = Bytes::Copy(entries.front().body);
  first_.properties = entries.front().properties;
  first_.failure = members_.front().failure;
  std::string().swap(entries_);
}

void MessageBatch::Add(OutgoingMessage message, BatchedSend send) {
  ExpandCompactSends();
  bytes_ += BytesOf(message);
  std::string* const original_body = send.original_body;
  members_.push_back({std::move(send), std::move(message.message_id), message.failure});
  if (members_.size() == 1) {
    first_ = std::move(message);
    return;
  }
  AppendEntry(EntryOf(message));
  // Freeing the body on the thread that allocated it lets the next message reuse the memory while it is still
  // cached.
  if (original_body != nullptr) std::string().swap(*original_body);
}

void MessageBatch::Send(Sender& sender, PendingSends::Token pending) {
  pending_ = std::move(pending);
  if (size() == 1) {
    ExpandCompactSends();
    first_.message_id = members_.front().message_id;
    key_.sharding_key = members_.front().send.sharding_key;
    if (!key_.sharding_key.empty()) key_.queue.reset();
  } else {
    first_.kind = net::SendKind::kBatch;
    first_.flag = 0;
    first_.message_id = sender.instance().runtime().ids().Next();
    first_.properties.clear();
    AppendProperty(first_.properties, property::kUniqueKey, first_.message_id);
    AppendProperty(first_.properties, property::kWaitStoreMsgOk, key_.wait_store_ok ? "true" : "false");
    first_.body = Bytes(std::exchange(entries_, {}));
    first_.failure = &failure_;
  }
  SendTarget target;
  target.queue = key_.queue;
  target.sharding_key = key_.sharding_key;
  auto request = Sender::NewSend(first_, std::move(target), deadline_ - sender.instance().Now(),
                                 [self = shared_from_this(), &sender](Result<SendResult> result) {
                                   self->OnResult(sender, std::move(result));
                                 });
  request_ = request;
  sender.Begin(std::move(request));
}

void MessageBatch::Abort(Sender& sender, const Status& error) {
  if (const auto request = request_.lock()) sender.Abort(request, error);
}

void MessageBatch::OnResult(Sender& sender, Result<SendResult> result) {
  if (size() == 1) return members_.front().send.done(std::move(result));
  if (result.ok()) return Succeed(*std::move(result));
  const Status& error = result.status();
  const bool stale_route = IsUnknownQueue(error) || IsUnknownTopic(error);
  if (stale_route && key_.queue && error.persisted() == Persisted::kNo) return SendEachKey(sender, error);
  Fail(error);
}

void MessageBatch::Succeed(SendResult result) {
  // The list has an id per message, so it must not be copied with each result.
  std::string id_list = std::exchange(result.offset_message_id, {});
  size_t next_id = 0;
  result.message_id.clear();
  for (Member& member : members_) {
    SendResult own = result;
    own.message_id = std::move(member.message_id);
    own.offset_message_id = TakeId(id_list, next_id);
    member.send.done(std::move(own));
    ++result.queue_offset;
  }
  if (!compact_) return;
  result.offset_message_id = std::move(id_list.erase(0, next_id));
  CompactSends::Succeed(std::move(compact_), std::move(result));
}

std::vector<BatchEntry> MessageBatch::RestoreBodies() {
  std::vector<BatchEntry> entries = *DecodeBatch(encoded_entries(), members_.size());
  for (size_t i = 1; i < members_.size(); ++i) {
    if (std::string* body = members_[i].send.original_body) *body = entries[i].body;
  }
  return entries;
}

void MessageBatch::Fail(const Status& error) {
  ExpandCompactSends();
  if (members_.size() > 1) RestoreBodies();
  for (Member& member : members_) {
    if (failure_ && member.failure != nullptr)
      *member.failure = std::make_shared<const FailedSend>(FailedSend{member.message_id, failure_->queue});
    member.send.done(error);
  }
}

void MessageBatch::SendEachKey(Sender& sender, const Status& error) {
  ExpandCompactSends();
  const std::vector<BatchEntry> entries = RestoreBodies();
  std::map<std::string, std::shared_ptr<MessageBatch>> parts;
  for (size_t i = 0; i < members_.size(); ++i) {
    Member& member = members_[i];
    std::shared_ptr<MessageBatch>& part = parts[member.send.sharding_key];
    if (!part) {
      BatchKey key{key_.topic, std::nullopt, member.send.sharding_key, key_.wait_store_ok, key_.timeout};
      part = std::make_shared<MessageBatch>(std::move(key), deadline_);
      part->whole_ = shared_from_this();
    }
    OutgoingMessage message = first_;
    message.kind = net::SendKind::kSingle;
    message.flag = entries[i].flag;
    message.body = Bytes::Copy(entries[i].body);
    message.properties = entries[i].properties;
    message.message_id = std::move(member.message_id);
    message.failure = member.failure;
    part->Add(std::move(message), std::move(member.send));
  }
  for (const auto& [sharding_key, part] : parts) {
    if (sharding_key.empty()) {
      part->Fail(error);  // The application has named the queue.
    } else {
      part->Send(sender);
    }
  }
}

}  // namespace orbitmq::client
