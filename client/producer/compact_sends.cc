// SPDX-License-Identifier: Apache-2.0
#include "client/producer/compact_sends.h"

#include <utility>

namespace orbitmq::client {

CompactSends::CompactSends(const CompactSend& first, std::shared_ptr<CallbackThread> callbacks,
                           const Clock& clock)
    : callbacks_(std::move(callbacks)),
      clock_(clock),
      topic_(first.message.topic),
      began_(clock.Monotonic()),
      timeout_(first.timeout) {}

void CompactSends::Add(const CompactSend& send) {
  const std::string& key = send.options.sharding_key;
  sends_.push_back({std::move(send.callback), send.permit.bytes(), send.message_id.size(), key.size()});
  text_.append(send.message_id).append(key);
  if (permit_) {
    permit_->Merge(std::move(send.permit));
  } else {
    permit_.emplace(std::move(send.permit));
  }
}

std::string_view CompactSends::TakeText(size_t bytes) {
  return std::string_view(text_).substr(std::exchange(next_text_, next_text_ + bytes), bytes);
}

void CompactSends::Succeed(std::unique_ptr<CompactSends> sends, SendResult result) {
  sends->permit_->RecordResult({true, sends->clock_.Monotonic() - sends->began_, sends->timeout_});
  sends->offset_ids_ = std::exchange(result.offset_message_id, {});
  sends->shared_result_ = std::move(result);
  const std::shared_ptr<CallbackThread> callbacks = std::move(sends->callbacks_);
  const size_t count = sends->size();
  callbacks->Dispatch([completed = std::move(sends)] { completed->DeliverNext(); }, count);
}

void CompactSends::DeliverNext() {
  permit_.reset();  // Released first, so that the callback can send another message.
  const size_t index = next_send_++;
  Send& send = sends_[index];
  const std::string_view message_id = TakeText(send.id_bytes + send.key_bytes).substr(0, send.id_bytes);
  const std::string_view offset_id = TakeId(offset_ids_, next_offset_id_);
  const SendCallback callback = std::move(send.callback);
  if (!callback) return;
  // The previous callback may have changed anything. Assigning keeps the memory of the strings.
  if (!outcome_.ok() || !outcome_.messages.empty()) outcome_ = SendOutcome(SendResult());
  *outcome_ = shared_result_;
  outcome_->message_id = message_id;
  outcome_->offset_message_id = offset_id;
  outcome_->queue_offset += static_cast<int64_t>(index);
  callback(std::move(outcome_));
}

CompactSends::Expanded CompactSends::ExpandNext(const BatchEntry& entry) {
  Send& compact = sends_[next_send_++];
  const auto send = std::make_shared<AsyncSend>(RestoreMessage(topic_, entry), std::move(compact.callback));
  send->permit.emplace(permit_->Split(compact.permit_bytes));
  send->began = began_;
  send->timeout = timeout_;
  std::string message_id(TakeText(compact.id_bytes));
  return {CompletionOf(send, callbacks_, clock_), std::string(TakeText(compact.key_bytes)),
          std::move(message_id), &send->failure};
}

}  // namespace orbitmq::client
