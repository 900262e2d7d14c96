// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <compare>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/message/outgoing_message.h"
#include "client/producer/compact_sends.h"
#include "client/producer/sender.h"
#include "client/runtime/route_cache.h"

namespace orbitmq::client {

struct BatchSettings {
  Duration linger{0};    // Maximum time that a message waits for its batch to fill.
  size_t bytes_max = 0;  // Size of a full batch, including properties.
};

// Where and how a message is sent. Messages with equal keys can share a batch. Messages with a selector are
// never batched, because the selector runs per message.
struct BatchKey {
  std::string topic;
  std::optional<MessageQueue> queue;
  std::string sharding_key;
  bool wait_store_ok = true;
  Duration timeout{0};
  // `auto` would need <=> for std::optional, which libc++ 16 lacks.
  friend std::strong_ordering operator<=>(const BatchKey&, const BatchKey&) = default;

  // Replaces the sharding key with the queue that it selects. The hash ring must not be empty.
  void SelectQueue(const TopicRoute& route);
};

// A send that joins a batch.
struct BatchedSend {
  Completion<SendResult> done;
  std::string sharding_key;
  // If not null, the string to which the message's body refers, which lives until `done` is called. It is
  // freed once the batch has a copy, and restored before `done` receives an error.
  std::string* original_body = nullptr;
};

// Combines sends into one request, and completes each with the result for its own message. If the route that
// selected the queue proves stale, each sharding key is sent again separately.
//
// Threads: one at a time, and the client's loop from Send onwards.
// Invariant: the sends of one sharding key are stored and completed in the order in which they were added.
class MessageBatch final : public std::enable_shared_from_this<MessageBatch> {
 public:
  MessageBatch(BatchKey key, MonoTime deadline) : key_(std::move(key)), deadline_(deadline) {}
  // Cancels the sends that have not completed.
  ~MessageBatch() { ExpandCompactSends(); }

  static size_t BytesOf(const BatchEntry& entry);
  static size_t BytesOf(const OutgoingMessage& message);
  size_t bytes() const { return bytes_; }
  // A message that is compressed, delayed or itself a batch must remain the only one.
  void Add(OutgoingMessage message, BatchedSend send);
  // The properties of a producer that its compact sends depend on.
  struct CompactContext {
    std::shared_ptr<CallbackThread> callbacks;
    const Clock& clock;
    bool waits_for_quota = false;  // See OutgoingMessage.
  };
  void Add(const CompactSend& send, const CompactContext& context);
  void Reserve(size_t bytes) { entries_.reserve(bytes); }
  // Call one of these, once. A single message is sent as it is.
  void Send(Sender& sender, PendingSends::Token pending = {});
  void Fail(const Status& error);
  // Ends the request that Send has started, unless the batch has been split.
  void Abort(Sender& sender, const Status& error);

 private:
  struct Member {
    BatchedSend send;
    std::string message_id;
    std::shared_ptr<const FailedSend>* failure = nullptr;
  };

  size_t size() const { return members_.size() + (compact_ ? compact_->size() : 0); }
  std::string_view encoded_entries() const { return entries_.empty() ? first_.body.view() : entries_; }
  void AppendEntry(const BatchEntry& entry);
  // Makes members of the compact sends. Only a batch of several messages that succeeds can do without this.
  void ExpandCompactSends();
  void OnResult(Sender& sender, Result<SendResult> result);
  void Succeed(SendResult result);
  // Returns the entries, in the order of members_.
  std::vector<BatchEntry> RestoreBodies();
  void SendEachKey(Sender& sender, const Status& error);

  BatchKey key_;
  const MonoTime deadline_;
  std::vector<Member> members_;
  std::unique_ptr<CompactSends> compact_;  // The sends that follow `members_`, if any.
  size_t compact_begin_ = 0;               // The position of their first entry.
  OutgoingMessage first_;
  std::string entries_;  // Empty while the batch contains only `first_`.
  size_t bytes_ = 0;
  std::shared_ptr<const FailedSend> failure_;
  std::weak_ptr<Sender::Operation> request_;
  PendingSends::Token pending_;
  std::shared_ptr<const MessageBatch> whole_;  // Keeps the batch from which this one was split pending.
};

}  // namespace orbitmq::client
