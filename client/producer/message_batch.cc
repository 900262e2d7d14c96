// SPDX-License-Identifier: Apache-2.0
#include "client/producer/message_batch.h"

#include <map>
#include <string_view>

#include "client/producer/queue_selector.h"
#include "client/producer/send_errors.h"
#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"

namespace orbitmq::client {
namespace {

// An entry's size fields, magic, CRC, flag and properties length.
constexpr size_t kEntryOverhead = 22;

void AppendEntry(const OutgoingMessage& message, std::string& entries) {
  AppendBatchEntry({message.flag, message.body.view(), message.properties}, entries);
}

}  // namespace

void BatchKey::SelectQueue(const TopicRoute& route) {
  queue = route.hash_ring[QueueIndexOfKey(sharding_key, route.hash_ring.size())];
  sharding_key.clear();
}

size_t MessageBatch::BytesOf(const OutgoingMessage& message) {
  return kEntryOverhead + message.body.size() + message.properties.size();
}

void MessageBatch::Add(OutgoingMessage message, BatchedSend send) {
  bytes_ += BytesOf(message);
  std::string* const original_body = send.original_body;
  members_.push_back({std::move(send), std::move(message.message_id), message.failure});
  if (members_.size() == 1) {
    first_ = std::move(message);
    return;
  }
  if (members_.size() == 2) AppendEntry(first_, entries_);
  AppendEntry(message, entries_);
  // Freeing the body on the thread that allocated it lets the next message reuse the memory while it is still
  // cached.
  if (original_body != nullptr) std::string().swap(*original_body);
}

void MessageBatch::Send(Sender& sender, PendingSends::Token pending) {
  pending_ = std::move(pending);
  if (members_.size() == 1) {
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
  if (members_.size() == 1) return members_.front().send.done(std::move(result));
  if (result.ok()) return Succeed(*std::move(result));
  const Status& error = result.status();
  const bool stale_route = IsUnknownQueue(error) || IsUnknownTopic(error);
  if (stale_route && key_.queue && error.persisted() == Persisted::kNo) return SendEachKey(sender, error);
  Fail(error);
}

void MessageBatch::Succeed(SendResult result) {
  // The list has an id per message, so it must not be copied with each result.
  const std::string id_list = std::exchange(result.offset_message_id, {});
  const std::vector<std::string_view> ids = Split(id_list, ',');
  result.message_id.clear();
  for (size_t i = 0; i < members_.size(); ++i) {
    SendResult own = result;
    own.message_id = std::move(members_[i].message_id);
    own.offset_message_id = ids.size() == members_.size() ? ids[i] : id_list;
    own.queue_offset += static_cast<int64_t>(i);
    members_[i].send.done(std::move(own));
  }
}

std::vector<BatchEntry> MessageBatch::RestoreBodies() {
  std::vector<BatchEntry> entries =
      *DecodeBatch(entries_.empty() ? first_.body.view() : entries_, members_.size());
  for (size_t i = 1; i < members_.size(); ++i) {
    if (std::string* body = members_[i].send.original_body) *body = entries[i].body;
  }
  return entries;
}

void MessageBatch::Fail(const Status& error) {
  if (members_.size() > 1) RestoreBodies();
  for (Member& member : members_) {
    if (failure_ && member.failure != nullptr)
      *member.failure = std::make_shared<const FailedSend>(FailedSend{member.message_id, failure_->queue});
    member.send.done(error);
  }
}

void MessageBatch::SendEachKey(Sender& sender, const Status& error) {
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
