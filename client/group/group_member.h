// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/group/assigned_queues.h"
#include "client/group/consume_stats.h"
#include "client/group/consumer_options.h"
#include "client/group/group_diagnostics.h"
#include "client/runtime/callback_thread.h"
#include "client/runtime/client_instance.h"
#include "client/runtime/client_observer.h"
#include "client/runtime/name_space.h"

namespace orbitmq::client {

// The queues of one topic that a rebalance assigns to a member.
struct QueueAssignment {
  std::vector<MessageQueue> queues{};
  // No other member can still commit to these queues, so their offsets can be read without delay.
  bool no_previous_owner = false;
  bool is_final = true;  // If false, rebalance again in one second.
};

// The behaviour that differs between consumer types. Called on the loop.
class GroupConsumer {
 public:
  virtual ~GroupConsumer() = default;
  // If false, heartbeats omit the group, so its members assign no queues to this consumer.
  virtual bool joins_group() const { return true; }
  // Called during each rebalance for every topic that has queues. GroupMember::AllocateQueues is the usual
  // implementation. On error, the member keeps its queues and retries in one second. No new rebalance starts
  // until `done` is called.
  virtual void ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done) = 0;
  // A queue has been assigned; the consumer must start it, now or later. After a broker moves an offset, the
  // new queue replaces a dropped queue of the same name, for which Release is not called.
  virtual void Acquire(const QueuePtr& queue) { queue->Start(); }
  // The queue has been revoked and has stopped pulling. Call AssignedQueues::Remove, now or later.
  virtual void Release(const QueuePtr& queue) = 0;
  // A broker has moved the queue's offset, which cleared its window. Return true after discarding the queue's
  // messages, or false to have the member re-create the queue.
  virtual bool DiscardMovedMessages(const QueuePtr& /*queue*/) { return false; }
  // New messages have been added to the queue's window.
  virtual void OnPulled(const QueuePtr& queue, std::vector<ReceivedMessage> messages) = 0;
  virtual void OnConnectionClosed(const Endpoint& /*broker*/) {}
  virtual void OnMasterChanged() {}
  virtual void OnLiteTopicRevoked(const std::string& /*lite_topic*/) {}
  // Access control has rejected a request. Called again for each retry that is rejected.
  virtual void OnAccessDenied(const Status& /*error*/) {}
  // Adds the fields specific to this consumer type to the report for admin tools.
  virtual void Describe(proto::ConsumerRunningInfo& info) = 0;
  // Adds the sources that the consumer pops from.
  virtual void AddStatistics(ConsumerStatistics&) {}
  // Calls the listener with one message on behalf of an admin tool. The default rejects the request.
  virtual void ConsumeDirectly(BrokerRequest request);
};

// GroupMember::Stop, Close and Leave each advance to the next phase.
enum class MemberPhase : uint8_t { kRunning, kDraining, kClosing, kClosed };

// A consumer's membership in its group: subscriptions, heartbeats, rebalancing, assigned queues, admin
// requests and leaving the group. Embedded in the consumer as a data member. No method blocks.
//
// Threads: owned by the loop, except where stated.
// Invariants: (1) at most one rebalance runs at a time; (2) after Stop, no rebalance changes the queues.
class GroupMember final : public InstanceMember {
 public:
  // `instance` is the result of ClientRuntime::Join for this group.
  GroupMember(GroupConsumer& consumer, std::shared_ptr<ClientInstance> instance, const ClientOptions& client,
              ConsumerSettings options);
  ~GroupMember() override;

  // The following methods are thread-safe.

  // Joins the group. Must be called exactly once, before any other method. `owner` is the object that
  // contains this one. `prepare` (optional) is the first task to run on the loop.
  void Start(const std::shared_ptr<void>& owner, std::vector<CheckedSubscription> subscriptions,
             Task prepare);
  Status Subscribe(const Subscription& subscription);
  Status Unsubscribe(const std::string& topic);
  // Calls `done` once the start offsets of the initial queues are resolved, so that no message sent
  // afterwards is missed, or after ClientOptions::request_timeout at the latest. Completes immediately unless
  // the member consumes only new messages.
  void WhenStartOffsetsResolved(Completion<Done> done);
  // The first call stops rebalancing and pulling, then runs `drain` on the loop. `drain` must eventually call
  // Close and Leave; the owner is kept alive until then. Every `done` is called on the loop after the member
  // has left the group.
  void Stop(Task drain, Completion<Done> done);
  // Calls `done` on the loop once Leave has completed, which may be later than the `done` of Stop; see
  // Withdraw.
  void WhenClosed(Completion<Done> done);
  void Statistics(Completion<ConsumerStatistics> done);
  // Returns kFailedPrecondition after Stop.
  Status CheckOpen() const;
  // Returns an aliasing pointer to `part` that keeps the owner alive.
  template <class Part>
  std::shared_ptr<Part> SharedPtrTo(Part* part) const {
    return {owner_.lock(), part};
  }
  const ConsumerSettings& options() const { return options_; }
  ClientInstance& instance() const { return *instance_; }
  WallTime start_time() const { return start_time_; }
  const Namespace& name_space() const { return name_space_; }
  CallbackThread& callbacks() const { return *callbacks_; }
  AssignedQueues& queues() { return queues_; }
  const AssignedQueues& queues() const { return queues_; }

  // The remaining methods must be called on the loop.

  // Fetches the group's member list from a broker and divides the topic's queues among the members.
  void AllocateQueues(const std::string& topic, Completion<QueueAssignment> done);
  // Adds a subscription that has already been validated.
  void AddSubscription(SubscriptionData subscription);
  void RebalanceSoon(Duration delay);
  // Notifies the application if access control caused `error`. The caller still retries, so that the consumer
  // resumes when the right is granted.
  void ReportIfDenied(const Status& error);
  // A suspended member neither pulls nor rebalances.
  void Suspend() { suspended_ = true; }
  void Resume();
  // Commits the offsets of the queues. Runs `then` when the brokers have responded, or after 2 s.
  void CommitAll(Task then);
  // Leaves the group while the member is still draining, for a listener call that outlasts the shutdown
  // timeout. The callers of Stop receive `outcome`. Then runs `then`. Close and Leave must still follow.
  void Withdraw(Status outcome, Task then);
  // Drops the queues and commits their offsets. Runs `then` when the brokers have responded, or after 2 s.
  void Close(Task then);
  // Unregisters from the brokers. The callers of Stop receive `outcome`.
  void Leave(Status outcome);

  MemberPhase phase() const { return phase_; }
  bool running() const { return phase_ == MemberPhase::kRunning; }
  bool suspended() const { return suspended_; }
  const std::map<std::string, TopicSubscription>& subscriptions() const { return subscriptions_; }
  // Returns null if the topic is not currently subscribed.
  const TopicSubscription* SubscriptionOf(const std::string& topic) const;
  ConsumeStats& stats() { return stats_; }

  // InstanceMember.
  const MemberKey& key() const override { return key_; }
  ClientLog& log() override { return *log_; }
  ClientObserver* observer() const override { return observer_.get(); }  // Thread-safe.
  void AddTopics(std::set<std::string>& topics) const override;
  void FillHeartbeat(proto::HeartbeatData& heartbeat) const override;
  void OnRouteChanged(const std::string& topic) override;
  void OnTopicMissing(const std::string& topic) override;
  void OnRegisteredWithBroker() override;
  void OnHeartbeatFailed(const Status& error) override;
  void OnConnectionClosed(const Endpoint& broker) override;
  void OnMasterChanged() override { consumer_.OnMasterChanged(); }
  void OnEvent(const ClientEvent& event) override { callbacks_->Emit(event); }
  bool wants_events() const override { return callbacks_->has_event_callback(); }
  void PersistOffsets() override;
  void OnBrokerRequest(BrokerRequest request) override;

 private:
  std::weak_ptr<GroupMember> Weak() { return SharedPtrTo(this); }
  void SetSubscription(SubscriptionData subscription);
  void RunRebalance();
  void RebalanceTopic(const std::string& topic);
  Result<QueueAssignment> AllocateAmong(const std::string& topic, Result<std::vector<std::string>> members);
  void OnTopicRebalanced(bool balanced);
  // After a rebalance, checks for group misconfigurations that a single member cannot detect locally.
  void DiagnoseGroup();
  // Returns a completion that runs `then`. If it is not called within 2 s, a timer runs `then` instead.
  Completion<Done> AfterLastCommits(Task then);
  void ReportShutdown();
  void FinishShutdown();
  Result<Done> ShutdownResult() const;

  GroupConsumer& consumer_;
  const std::shared_ptr<ClientInstance> instance_;
  const ConsumerSettings options_;
  const MemberKey key_;
  const Namespace name_space_;
  const std::shared_ptr<ClientLog> log_;  // Shared with pending callbacks.
  const std::shared_ptr<CallbackThread> callbacks_;
  const std::shared_ptr<ClientObserver> observer_;  // Null without hooks, tracing or metrics.
  const WallTime start_time_;
  std::weak_ptr<void> owner_;  // Set in Start.
  std::atomic<bool> open_{true};

  MemberPhase phase_ = MemberPhase::kRunning;
  bool suspended_ = false;
  std::map<std::string, TopicSubscription> subscriptions_;
  AssignedQueues queues_;
  Random random_;
  GroupDiagnostics diagnostics_;
  ConsumeStats stats_;

  Timer rebalance_timer_;
  MonoTime rebalance_due_ = kNever;
  MonoTime last_rebalance_{};
  size_t topics_left_ = 0;  // Topics still pending in the current rebalance.
  bool all_topics_balanced_ = true;
  bool rebalance_again_ = false;

  Timer close_timer_;
  std::vector<Completion<Done>> shutdown_waiters_;
  std::vector<Completion<Done>> close_waiters_;
  bool shutdown_reported_ = false;  // The member has left the group and the brokers have been notified.
  bool closed_ = false;
  Status shutdown_status_;
};

}  // namespace orbitmq::client
