// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/group/consumer_queue.h"
#include "common/base/mutex.h"

namespace orbitmq::client {

class GroupConsumer;
class GroupMember;

// The queues that one group member pulls from. Adds and removes queues as the assignment changes, determines
// where new messages start in each queue, and commits offsets.
//
// Threads: owned by the loop, except Assignment.
// Invariant: each queue has at most one ConsumerQueue that is not dropped, and that one is in all().
class AssignedQueues final : public ConsumerQueueOwner {
 public:
  AssignedQueues(GroupMember& member, GroupConsumer& consumer, size_t memory_bytes_max);

  // Includes the queues that the consumer has been asked to release.
  const std::map<MessageQueue, QueuePtr>& all() const { return queues_; }
  // Returns null if the queue is not assigned to this member.
  QueuePtr Find(const MessageQueue& queue) const;
  // Returns the keys of all(), excluding the retry topic. Thread-safe.
  std::vector<MessageQueue> Assignment() const;
  // Completes a GroupConsumer::Release: drops and erases the queue, commits its finished messages, and then
  // releases its claim. `committed` (optional) is called when the broker responds, or immediately if the
  // queue has already been removed.
  void Remove(const QueuePtr& queue, Completion<Done> committed = {});

  // Drops an assigned queue without committing, and returns a new one that the consumer must start.
  QueuePtr Replace(const QueuePtr& queue);

  // The remaining methods are called by GroupMember.

  // Sets the assigned queues of `topic`. `no_previous_owner` means that no other member can have owned them
  // recently.
  void ApplyAssignment(const std::string& topic, const std::vector<MessageQueue>& assigned,
                       bool no_previous_owner);
  void DropUnsubscribed();
  void OnUnsubscribed(const std::string& topic);
  void OnConnectionClosed(const Endpoint& broker);
  // Commits every queue. Calls `done` when all brokers have accepted or rejected the commits.
  void CommitAll(Completion<Done> done);
  // Drops every queue. Calls `done` when all brokers have accepted or rejected the final commits.
  void Close(Completion<Done> done);

  // A member that consumes only new messages (kLastOffset) records which queues a topic had at subscription
  // time. Queues created after this snapshot contain only new messages.
  void RequestSnapshot(const std::string& topic);
  // `route` is null if the topic does not exist.
  void RecordSnapshot(const std::string& topic, const TopicRoute* route);
  // The initial resolution of start offsets lasts from startup until every initial queue has one.
  void BeginResolvingStartOffsets();
  void CheckStartOffsetsResolved();
  void EndResolvingStartOffsets();
  void WhenStartOffsetsResolved(Completion<Done> done);

  // ConsumerQueueOwner.
  ClientInstance& instance() override;
  ClientLog& log() override;
  const ConsumerSettings& options() const override;
  const TopicSubscription* SubscriptionOf(const std::string& topic) const override;
  bool in_group() const override;
  bool suspended() const override;
  FetchBudget& budget() override { return budget_; }
  size_t queue_count() const override { return queues_.size(); }
  WallTime start_time() const override;
  StartPosition StartPositionOf(const MessageQueue& queue) const override;
  void OnStartOffsetResolved() override { CheckStartOffsetsResolved(); }
  void OnRequestFailed(const Status& error) override;
  void OnPulled(ConsumerQueue& queue, std::vector<ReceivedMessage> messages) override;
  void OnGap(const MessageQueue& queue, int64_t offset, int64_t count) override;
  void CommitLocally(const MessageQueue& queue, StoredOffset offset, Completion<Done> done) override;
  void OnOffsetMoved(ConsumerQueue& queue) override;

 private:
  struct TopicSnapshot {
    WallTime since{};      // Time of the subscription.
    bool resumed = false;  // A previous consumer with the same offset file ran until at least `since`.
    bool done = false;
    bool no_topic = false;                          // The topic did not exist at that time.
    std::map<std::string, int32_t> queue_counts{};  // Keyed by broker name.
  };

  std::weak_ptr<AssignedQueues> Weak();
  void Add(ConsumerQueueOptions added);
  // Asks the consumer to release `queues`, skipping those already being released. Returns the number revoked.
  size_t Revoke(const std::vector<QueuePtr>& queues);
  void PublishAssignment();
  void ScheduleResetCheck();
  std::vector<QueuePtr> Snapshot() const;
  void PersistTwice(const std::vector<QueuePtr>& queues, Completion<Done> done);
  static void PersistAll(const std::vector<QueuePtr>& queues, Completion<Done> done);

  GroupMember& member_;
  GroupConsumer& consumer_;
  FetchBudget budget_;

  mutable Mutex assignment_mutex_;
  std::set<MessageQueue> assignment_ ORBITMQ_GUARDED_BY(assignment_mutex_);
  std::set<MessageQueue> unpublished_;  // Added to or erased from queues_ since PublishAssignment.
  std::map<std::string, TopicSnapshot> snapshots_;  // Only populated for kLastOffset.
  bool resolving_start_offsets_ = false;
  // What CheckStartOffsetsResolved last found missing.
  std::string awaited_topic_;
  MessageQueue awaited_queue_;
  std::vector<Completion<Done>> start_offset_waiters_;
  Timer start_offset_timer_;
  std::map<MessageQueue, QueuePtr> queues_;
  std::vector<QueuePtr> closed_queues_;  // Kept for their last commits.
  // Broadcasting only: this member's offsets for queues that have left the route, for example because their
  // broker is down. Initialized from the offset file.
  std::map<MessageQueue, int64_t> saved_offsets_;
  // The last CommitPoint::generation() of each queue that has moved. It outlives the assignment, as the
  // application's messages do.
  std::map<MessageQueue, uint64_t> generations_;
  Timer reset_check_timer_;  // Runs while there are queues.
  uint64_t next_serial_ = 1;
  std::set<MessageQueue> releasing_queues_;  // Queues whose Release has not completed yet.
  bool revoking_ = false;                    // True while Revoke is running.
};

}  // namespace orbitmq::client
