// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/group/group_member.h"
#include "client/message/popped_message.h"
#include "client/runtime/master_call.h"

namespace orbitmq::client {

// Sends one group member's pop, ack and related requests. Batches acks and tracks the requests in flight.
// Embedded in the owner of the GroupMember.
//
// Threads: owned by the loop. A completion may be called synchronously.
// Invariant: every failure is logged, and the message is redelivered after its invisible time.
class PopClient final {
 public:
  // How long a background ack is delayed so that it can be batched with others.
  static constexpr Millis kAckLinger{5};

  explicit PopClient(GroupMember& member) : member_(member) {}

  struct PopRequest {
    MessageQueue from{};  // The topic must be subscribed.
    int32_t messages_max = 0;
    Millis invisible_time{0};
    std::string attempt_id{};  // Non-empty for an ordered pop.
    bool lite = false;
    Millis poll_time{0};  // Only a lite pop can wait for messages.
  };
  struct PopResult {
    std::vector<ReceivedMessage> messages{};  // May still be compressed.
    int64_t rest_count = 0;                   // Messages remaining on the broker.
  };
  void Pop(const Endpoint& master, const PopRequest& request, Completion<PopResult> done);

  // `done` receives the first error, if any. Acks issued in the same loop iteration share a request.
  void Ack(std::span<const ReceivedMessage> messages, Completion<Done> done);
  // Acknowledges in the background, after up to kAckLinger.
  void AckSoon(const ReceivedMessage& message);
  // Sends all buffered acks now.
  void Flush();
  // `done` (optional) receives the message with its new receipt.
  void ChangeInvisibleTime(const ReceivedMessage& message, Millis time, Completion<ReceivedMessage> done);
  // Releases a message that the application has not seen. This does not count as a delivery attempt.
  void Release(const ReceivedMessage& message);
  // For a lite topic, the broker releases all in-flight messages, so pass a pop's whole result.
  void ReleaseAll(std::span<const ReceivedMessage> messages);
  // Like Release, but after `time`.
  void Suspend(const ReceivedMessage& message, Millis time, Completion<ReceivedMessage> done);
  // Asks the broker to copy the message to the group's dead-letter queue, then acknowledges it. Repeats
  // the request while the user's quota rejects it.
  void DeadLetter(const ReceivedMessage& message);

  // Sends a request for which Drain waits. The caller reports a failure.
  void Call(MasterCall call, Completion<Done> done) { Send(nullptr, std::move(call), std::move(done)); }
  // Calls `done` when no request is in flight, or with kTimeout after `timeout`. One call at a time.
  void Drain(Duration timeout, Completion<Done> done);

 private:
  // One call of Ack, which may need several requests.
  struct AckWait {
    Completion<Done> done;
    size_t parts_left = 1;
    Status status{};
    void CompletePart(const Status& outcome);
  };
  using AckWaitPtr = std::shared_ptr<AckWait>;
  // Unsent acks for one broker.
  struct Batch {
    std::vector<proto::BatchAck> acks{};
    std::vector<std::shared_ptr<const PopReceipt>> receipts{};  // Parallel to `acks`.
    size_t message_count = 0;
    std::vector<AckWaitPtr> waits{};
  };

  std::weak_ptr<PopClient> Weak() { return member_.SharedPtrTo(this); }
  PopResult OnPopped(const net::PopReply& reply, const PopRequest& request, const MessageFilter* filter);
  void AddToBatch(const ReceivedMessage& message, const AckWaitPtr& wait);
  void AckSingle(const ReceivedMessage& message, const AckWaitPtr& wait);
  void DeadLetterLater(const ReceivedMessage& message);
  void ScheduleFlush(Duration delay);
  void SendChangeInvisibleTime(const ReceivedMessage& message, proto::ChangeInvisibleTimeRequestHeader header,
                               Completion<ReceivedMessage> done);
  // `operation` names the request in the log if it fails. `done` gets kCancelled if this object is destroyed.
  void Send(const char* operation, MasterCall call, Completion<Done> done);
  void FinishRequest();
  void FinishDrain(Result<Done> outcome);

  GroupMember& member_;
  std::map<std::string, Batch> batches_;  // Keyed by broker name.
  Timer flush_timer_;
  Duration flush_delay_ = Duration::max();  // Delay of flush_timer_, if it is armed.
  size_t in_flight_ = 0;
  Completion<Done> on_drained_;
  Timer drain_timer_;
};

}  // namespace orbitmq::client
