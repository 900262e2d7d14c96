// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/producer/async_sends.h"

namespace orbitmq::client {

// An admitted send of a new message, on its way from SendAsync into a batch. Refers to the caller's
// objects. The batch moves from `callback` and `permit`.
struct CompactSend {
  const Message& message;
  const SendOptions& options;
  Duration timeout{0};
  SendCallback& callback;
  AsyncBudget::Permit& permit;
  std::string_view message_id{};  // BatchCollector sets these two.
  std::string_view properties{};

  BatchEntry entry() const { return {message.flag, message.body, properties}; }
};

// Consecutive sends of a batch that have no AsyncSend of their own (decision 0169). Their messages exist only
// as entries of the batch, and they share one permit and one task on the callback thread.
//
// Threads: one at a time.
class CompactSends final {
 public:
  // `first` must also be passed to Add.
  CompactSends(const CompactSend& first, std::shared_ptr<CallbackThread> callbacks, const Clock& clock);

  bool Accepts(const CompactSend& send) const {
    return send.permit.paced() == permit_->paced() && send.message.topic == topic_;
  }
  void Add(const CompactSend& send);
  void Reserve(size_t count) { sends_.reserve(count); }
  size_t size() const { return sends_.size(); }

  // Dispatches the callbacks. `result` has the queue offset of the first send, and either an offset message
  // id for each send or one for all.
  static void Succeed(std::unique_ptr<CompactSends> sends, SendResult result);

  struct Expanded {
    Completion<SendResult> done;
    std::string sharding_key;
    std::string message_id;
    std::shared_ptr<const FailedSend>* failure = nullptr;  // See OutgoingMessage::failure.
  };
  // Turns the next send into an ordinary one. Call it for all sends, instead of Succeed.
  Expanded ExpandNext(const BatchEntry& entry);

 private:
  struct Send {
    SendCallback callback;
    size_t permit_bytes = 0;
    size_t id_bytes = 0;
    size_t key_bytes = 0;
  };

  std::string_view TakeText(size_t bytes);
  void DeliverNext();

  std::shared_ptr<CallbackThread> callbacks_;  // Null once that thread owns this object.
  const Clock& clock_;
  const std::string topic_;  // As the application gave it.
  const MonoTime began_;
  const Duration timeout_;
  std::optional<AsyncBudget::Permit> permit_;
  std::vector<Send> sends_;
  std::string text_;  // The message id and the sharding key of each send.

  size_t next_send_ = 0;
  size_t next_text_ = 0;
  SendResult shared_result_;  // Without ids.
  std::string offset_ids_;
  size_t next_offset_id_ = 0;
  SendOutcome outcome_{SendResult()};
};

}  // namespace orbitmq::client
