// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/pop/pop_receiver.h"
#include "client/push/lingering_batches.h"
#include "client/runtime/consume_batch.h"
#include "common/base/mutex.h"
#include "orbitmq/push_consumer.h"

namespace orbitmq::client {

// Pop support for a push consumer with `allow_pop`. During each rebalance, asks a broker whether the group
// pops a topic. If so, pops messages for the listener and, depending on the listener's result, acknowledges
// each one or delays it for a retry (a nack).
//
// Threads: owned by the loop, except Assignment.
// Invariants:
//   1. A message is acknowledged only after the listener has processed it or the broker has dead-lettered it.
//   2. Messages already popped are acked or nacked even if the group has switched back to pulling.
//   3. A message is not acked or nacked while its invisible time is being renewed, because renewal replaces
//      its receipt.
class PopMode final {
 public:
  // This object and the referenced objects belong to the member's owner. `submit` passes a batch to the
  // listener threads.
  PopMode(GroupMember& member, const PushConsumerOptions& options,
          std::function<void(ConsumeBatchPtr)> submit);

  // Implements GroupConsumer::ComputeAssignment. The assignment of a popped topic is empty.
  void ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done);
  // Must be called for each task of a submitted batch.
  void OnTasksDone(std::span<const ConsumeTask> tasks);
  // Must be called when the member is suspended, resumed or stopped, or loses a subscription.
  void OnMemberChanged();
  // Runs `then` when the brokers have responded to all acks and nacks, or after 2 s.
  void AwaitRequests(Task then);
  void AddStatistics(ConsumerStatistics& statistics) const { receiver_.AddStatistics(statistics); }
  // Returns the sources that the member pops from, sorted. Thread-safe.
  std::vector<MessageQueue> Assignment() const;
  void Describe(proto::ConsumerRunningInfo& info) const;

 private:
  // The member's lease on one popped message.
  struct Lease {
    const ConsumeTask* task;
    size_t index;  // Index into the task's messages.
    MonoTime expires;
    std::optional<ReceivedMessage> renewed{};  // The message with its newest receipt.
    bool renewing = false;
    bool task_done = false;
    const ReceivedMessage& message() const { return renewed ? *renewed : task->messages[index]; }
  };
  // A batch with messages that are not yet acked or nacked.
  struct InFlightBatch {
    MessageQueue from;  // The topic is the subscribed one, even for retries.
    MonoTime submitted_at;
    size_t message_count;  // Number of messages not yet acked or nacked.
    std::shared_ptr<std::atomic<bool>> dropped;
    ConsumeBatchPtr batch{};
    std::vector<Lease> leases{};  // In batch order.
  };

  std::weak_ptr<PopMode> Weak() { return member_.SharedPtrTo(this); }
  void OnAssignment(const std::string& topic, const Result<proto::QueryAssignmentResponseBody>& reply,
                    Completion<QueueAssignment> done);
  void SubscribeRetryTopics(const std::string& topic);
  void UnsubscribeRetryTopics(const std::string& topic);
  size_t FreeCapacity() const;
  void ScheduleReceive();
  void ReceiveMessages();
  void OnReceived(std::vector<ReceivedMessage>& messages);
  void Submit(const MessageQueue& queue, std::vector<ReceivedMessage> messages, MonoTime popped_at);
  void Nack(const ReceivedMessage& message, int32_t delay_level);
  void AckOrNack(InFlightBatch& in_flight, const Lease& lease, MonoTime now);
  void RenewDueLeases();
  void Renew(uint64_t serial, size_t index);
  void DropStaleBatches();
  void ArmTick();

  GroupMember& member_;
  const PushConsumerOptions& options_;
  const std::function<void(ConsumeBatchPtr)> submit_;
  const std::vector<Millis> delay_levels_;
  // The group's retry settings. Apache's brokers do not report them.
  int32_t group_retry_max_times_ = proto::SubscriptionGroupConfig().retry_max_times;
  proto::GroupRetryPolicy retry_policy_;
  PopClient pop_client_;
  PopReceiver receiver_;
  LingeringBatches lingering_;  // These messages are not in flight yet, and are never renewed.
  // Whether each subscribed topic is popped, once a broker has reported it.
  std::map<std::string, bool> uses_pop_;
  size_t broker_index_ = 0;  // The broker to query. Advances when that broker fails.
  bool receiving_ = false;
  std::map<uint64_t, InFlightBatch> in_flight_batches_;  // Keyed by ConsumeSource::queue_serial.
  uint64_t last_serial_ = 0;
  size_t in_flight_count_ = 0;
  // Messages that the listener finished in the current and the previous tick.
  size_t finished_this_tick_ = 0;
  size_t finished_last_tick_ = 0;
  bool ticking_ = false;
  mutable Mutex assignment_mutex_;
  std::vector<MessageQueue> assignment_ ORBITMQ_GUARDED_BY(assignment_mutex_);
};

}  // namespace orbitmq::client
