// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/group/group_member.h"
#include "client/push/handovers.h"
#include "client/push/lingering_batches.h"
#include "client/push/ordered_delivery.h"
#include "client/push/pop_mode.h"
#include "client/push/send_backs.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/client_instance.h"
#include "client/runtime/client_runtime.h"
#include "client/runtime/consume_pool.h"
#include "orbitmq/push_consumer.h"

namespace orbitmq::client {

// The implementation of PushConsumer: delivers the messages of a GroupMember to the listener and handles the
// results. The asynchronous methods never block, so the simulator can use them.
//
// Threads: public methods are thread-safe unless stated otherwise; everything else is owned by the loop.
// Invariants:
//   1. An offset is committed only when every message below it is finished: processed by the listener, sent
//      back to the broker, or filtered out.
//   2. Listener results for a queue that has been released are ignored.
class PushConsumerCore final : public GroupConsumer, public std::enable_shared_from_this<PushConsumerCore> {
 public:
  static Result<std::shared_ptr<PushConsumerCore>> Start(const std::shared_ptr<ClientRuntime>& runtime,
                                                         PushConsumerOptions options,
                                                         MessageListener listener);

  Status Subscribe(const Subscription& subscription) { return member_.Subscribe(subscription); }
  Status Unsubscribe(const std::string& topic);
  void Pause();
  void Resume();
  std::vector<MessageQueue> Assignment() const;
  void Statistics(Completion<ConsumerStatistics> done) { member_.Statistics(std::move(done)); }
  // Calls `done` on the loop, when the member has left the group. A repeated call completes together with the
  // first. Listener calls that outlast `drain` are still committed afterwards.
  void Shutdown(Duration drain, Completion<Done> done);
  void WhenStartOffsetsResolved(Completion<Done> done) { member_.WhenStartOffsetsResolved(std::move(done)); }
  // Waits for all listener calls to return, logging a warning every `log_interval`, then for their commits,
  // and stops the threads. Call after Shutdown, and not on one of this consumer's threads.
  void JoinThreads(Duration log_interval = kShutdownLogInterval);
  // Whether the caller is one of this consumer's threads, which cannot wait for it to shut down.
  bool OnOwnThread() const;

  // The application has stopped waiting for its listener, so DestroyHandle finishes in the background.
  void MarkDetached() { detached_.store(true, std::memory_order_relaxed); }
  bool detached() const { return detached_.load(std::memory_order_relaxed); }

  const std::string& client_id() const { return instance_->client_id(); }
  ClientRuntime& runtime() const { return *runtime_; }
  ClientLog& log() { return member_.log(); }
  const PushConsumerOptions& options() const { return options_; }

  // GroupConsumer, on the loop.
  void ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done) override;
  void Acquire(const QueuePtr& queue) override;
  void OnConnectionClosed(const Endpoint& broker) override;
  void OnMasterChanged() override;
  void Release(const QueuePtr& queue) override;
  void OnPulled(const QueuePtr& queue, std::vector<ReceivedMessage> messages) override;
  void Describe(proto::ConsumerRunningInfo& info) override;
  void AddStatistics(ConsumerStatistics& statistics) override;
  void ConsumeDirectly(BrokerRequest request) override;

 private:
  PushConsumerCore(std::shared_ptr<ClientRuntime> runtime, std::shared_ptr<ClientInstance> instance,
                   PushConsumerOptions options, std::shared_ptr<OffsetFile> offset_file);
  void SetUpDelivery(MessageListener listener);
  void FinishDirectCall(const ConsumeTask& task);
  void BeginDrain(Duration drain);
  void OnDrainTimeout();
  void CheckDrained();
  void Close(Status outcome);

  // Handles the result of a listener call.
  void OnTasksDone(std::span<const ConsumeTask> tasks);
  void FinishOrSendBack(std::span<const ConsumeTask> tasks);
  void Submit(const QueuePtr& queue, std::vector<ReceivedMessage> messages);
  // Ends the wait of a batch that has to be processed before its queue can pull again.
  void FlushIfAtFetchLimit(const ConsumerQueue& queue);
  void ArmTimeoutScan();
  void ScanTimeouts();
  void WarnIfBlocked();
  int32_t ReconsumeTimesMax() const;

  const std::shared_ptr<ClientRuntime> runtime_;
  const std::shared_ptr<ClientInstance> instance_;
  const PushConsumerOptions options_;
  GroupMember member_;
  std::unique_ptr<ConsumePool> pool_;  // Set in Start.
  std::unique_ptr<PopMode> pop_;       // Set in Start if allow_pop is true.
  std::atomic<bool> detached_{false};

  // Owned by the loop.
  std::unique_ptr<OrderedDelivery> ordered_;  // Null unless the consumer is ordered.
  SendBacks send_backs_;
  LingeringBatches lingering_;  // Only pulled messages; PopMode has its own.
  Handovers handovers_{member_};
  size_t tasks_in_flight_ = 0;  // Tasks submitted to the pool and not yet completed.
  std::map<ConsumeTask*, UniqueFunction<void(proto::Command)>> direct_calls_;

  Timer timeout_timer_;
  MonoTime next_blocked_warning_{};
  Timer drain_timer_;
  // Whether the member leaves the group ahead of its listener calls; see OnDrainTimeout.
  enum class Withdrawal : uint8_t { kNone, kInProgress, kDone };
  Withdrawal withdrawal_ = Withdrawal::kNone;
};

}  // namespace orbitmq::client
