// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "client/group/group_member.h"
#include "client/push/queue_leases.h"
#include "client/runtime/consume_pool.h"
#include "orbitmq/push_consumer.h"

namespace orbitmq::client {

// Ordered delivery for a push consumer (decision 0129). Submits the oldest messages of a queue to the pool as
// one "run": a sequence of listener calls that a single thread makes until one fails.
//
// Threads: owned by the loop. Must have the same owner as the GroupMember.
// Invariants:
//   1. A queue has at most one run, which starts at its oldest unfinished message.
//   2. A listener call starts only while the member holds the queue's lock.
//   3. The lock is released only after the last call has returned and the offset has been sent.
//   4. If the lock lapses, the queue restarts at the group's committed offset, or after the last finished
//      message if the broker confirms that no other member has held the lock and that it still has that
//      message (decision 0129).
class OrderedDelivery final {
 public:
  // `on_progress` is called when busy() may have become false.
  OrderedDelivery(GroupMember& member, ConsumePool& pool, const PushConsumerOptions& options,
                  std::function<void()> on_progress);

  // See GroupConsumer.
  void Acquire(const QueuePtr& queue);
  void Release(const QueuePtr& queue);
  void OnPulled(const QueuePtr& queue);
  void OnConnectionClosed(const Endpoint& broker) { leases_.OnConnectionClosed(broker); }
  void OnMasterChanged() { leases_.OnMasterChanged(); }
  void Describe(proto::ConsumerRunningInfo& info) const;

  // Called when the pool ends a run. `last` is the run's final call.
  void OnRunEnded(const ConsumeTask& last);
  // Accounts for the completed calls of active runs, and reacts to changes in the member and its locks. Call
  // periodically, after GroupMember::Stop, and before GroupMember::Close.
  void Reconcile();
  // Whether a run or a dead-letter request is in progress.
  bool busy() const;
  bool HasRun() const;
  // The next two methods are for a shutdown that has timed out.
  // Commits and unlocks each busy queue as soon as its run ends.
  void ReleaseBusyQueues();
  // Unlocks the other queues, whose offsets must have been committed, and then runs `then`.
  void ReleaseIdleQueues(Task then);
  // Releases the locks, except for queues with a running call. Call after GroupMember::Close.
  void Close(Task then);

 private:
  // Identifies a stored message. After a power loss, another message may be stored at the same offsets.
  struct FinishedMessage {
    int64_t queue_offset = 0;
    int64_t log_offset = 0;
    WallTime store_time{};
  };
  // The delivery state of one queue. Lives until its last call returns, so it may outlive a ConsumerQueue.
  struct QueueState {
    QueuePtr queue{};
    uint64_t term = 0;    // The lease term under which `queue` was started; 0 if not started.
    uint64_t tenure = 0;  // The lease tenure at that time.
    std::optional<FinishedMessage> last_finished{};  // The last message that was finished during that tenure.
    uint64_t lapsed_serial = 0;  // The ConsumerQueue that was replaced because its lease lapsed.
    bool revoked = false;
    bool request_in_flight = false;  // A dead-letter request or the final commit is in flight.
    bool paused = false;
    Timer pause_timer{};
    Timer linger_timer{};
    ConsumeBatchPtr run{};
    size_t recorded_calls = 0;    // Number of calls in `run` that have been accounted for.
    int64_t unbatched_below = 0;  // Messages below this offset are delivered one per call.
    // How many of the oldest messages still have to be dead-lettered after a quota rejection.
    size_t throttled_dead_letters = 0;
    bool slow_logged = false;
    std::shared_ptr<std::atomic<MonoTime>> deadline = std::make_shared<std::atomic<MonoTime>>();
  };

  // Advances the queue's state machine. May destroy `state`.
  void Advance(QueueState& state);
  void OnLeaseLapsed(QueueState& state);
  void StartQueue(QueueState& state, const QueueLeases::Lease& lease);
  static void RecordFinished(QueueState& state, const ReceivedMessage& message);
  // How many of the oldest messages the next run gets. 0 while they wait for their batch to fill.
  size_t RunSize(const QueueState& state) const;
  void BeginRun(QueueState& state);
  void CheckRun(QueueState& state);
  // Finishes the call's messages up to the first failure, and returns how many were finished.
  size_t FinishCall(QueueState& state, const ConsumeTask& call);
  void OnFailed(QueueState& state, const ConsumeTask& call, size_t first);
  // Moves the `count` oldest messages to the dead-letter queue.
  void DeadLetter(QueueState& state, size_t count);
  void Pause(QueueState& state, Duration time);
  void CommitAndRelease(QueueState& state);
  // Marks a request as in flight and returns its completion. `then` is skipped after shutdown.
  Completion<Done> BeginRequest(QueueState& state, std::function<void(const Status&)> then);
  static bool HasCurrentRun(const QueueState& state);
  bool uses_locks() const { return options_.model == MessageModel::kClustering; }
  bool closed() const { return member_.phase() >= MemberPhase::kClosing; }

  GroupMember& member_;
  ClientInstance& instance_;
  ConsumePool& pool_;
  const PushConsumerOptions& options_;
  const std::function<void()> on_progress_;
  QueueLeases leases_;
  bool releasing_all_ = false;
  std::map<MessageQueue, QueueState> queues_;  // An entry is kept while it has a run or a request in flight.
};

}  // namespace orbitmq::client
