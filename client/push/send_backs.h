// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "client/group/group_member.h"
#include "client/producer/accumulator.h"

namespace orbitmq::client {

// Gives up on a message that a broadcasting consumer has failed to process, and tells the application.
// `message` is a copy, because the window releases its own.
void DropBroadcastMessage(GroupMember& member, ConsumerQueue& queue, ReceivedMessage message);

// Sends back messages that the listener did not consume, for later redelivery. Tries the message's broker
// first, then the group's retry topic on any broker, and finally retries locally. A send-back that exceeds
// the user's quota is repeated instead, which costs no delivery attempt.
//
// Threads: the loop.
class SendBacks final {
 public:
  struct Dependencies {
    GroupMember& member;  // Has the same owner as this object.
    int32_t reconsume_times_max = 0;
    // Redelivers to the listener a message that no broker accepted.
    std::function<void(const QueuePtr&, const ReceivedMessage&)> redeliver;
    std::function<void()> on_complete;  // Called when a send-back completes.
  };
  explicit SendBacks(Dependencies deps) : deps_(std::move(deps)) {}

  void Open(std::shared_ptr<ClientRuntime> runtime);
  // Cancels the in-flight sends to the retry topic.
  void CancelAll();
  bool open() const { return retry_sender_ != nullptr; }
  void Close() {
    if (retry_sender_) std::exchange(retry_sender_, nullptr)->Close();
  }

  // `message` comes from WithFailure. Does nothing if it is already being sent back. A broadcasting consumer
  // retries locally.
  void SendBack(const QueuePtr& queue, const ReceivedMessage& message, int32_t delay_level);
  bool idle() const { return in_flight_ == 0; }

 private:
  void PublishToRetryTopic(const QueuePtr& queue, const ReceivedMessage& message, int32_t delay_level);
  void RepeatLater(const QueuePtr& queue, int64_t offset, int32_t delay_level);
  void RetryLocally(const QueuePtr& queue, int64_t offset, Duration delay);
  // After `delay`, ends the send-back and calls `then`, unless the consumer no longer has the message.
  void ResumeAfter(Duration delay, const QueuePtr& queue, int64_t offset,
                   std::function<void(ProcessQueue::Entry&)> then);
  void FinishSendBack();
  std::weak_ptr<SendBacks> Weak() { return deps_.member.SharedPtrTo(this); }
  ClientLog& log() { return deps_.member.log(); }

  Dependencies deps_;
  std::shared_ptr<Accumulator> retry_sender_;
  size_t in_flight_ = 0;
};

}  // namespace orbitmq::client
