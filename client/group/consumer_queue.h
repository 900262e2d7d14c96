// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/group/commit_point.h"
#include "client/group/consumer_options.h"
#include "client/group/fetch_budget.h"
#include "client/group/offset_file.h"
#include "client/group/process_queue.h"
#include "client/group/pull_size.h"
#include "client/group/queue_claim.h"
#include "client/group/undecodable_record.h"
#include "client/runtime/client_instance.h"
#include "common/filter/message_filter.h"
#include "common/filter/subscription.h"

namespace orbitmq::client {

class ConsumerQueue;
using QueuePtr = std::shared_ptr<ConsumerQueue>;

// Where a member with ConsumeFrom::kLastOffset starts in a queue for which its group has no committed offset.
struct StartPosition {
  enum class At : uint8_t {
    kEnd,    // The current end of the queue: the member is starting up.
    kFirst,  // The first message: the queue was created after the member subscribed.
    // The first message stored after `since`: the member could not fetch the end offset in time.
    kSince,
  };
  At at = At::kEnd;
  WallTime since{};
};

// A member's subscription to one topic. Brokers compare only tag hashes, so the client filters again.
struct TopicSubscription {
  SubscriptionData data;
  FilterRef filter;  // Null matches every message.
};

// The interface through which a ConsumerQueue reaches its consumer. Called on the loop.
class ConsumerQueueOwner {
 public:
  virtual ~ConsumerQueueOwner() = default;
  virtual ClientInstance& instance() = 0;
  virtual ClientLog& log() = 0;
  virtual const ConsumerSettings& options() const = 0;
  // Returns null if the topic is not currently subscribed.
  virtual const TopicSubscription* SubscriptionOf(const std::string& topic) const = 0;
  // Whether heartbeats register the subscriptions with brokers. If not, each pull carries its subscription.
  virtual bool in_group() const = 0;
  virtual bool suspended() const = 0;
  virtual FetchBudget& budget() = 0;
  virtual size_t queue_count() const = 0;
  virtual WallTime start_time() const = 0;
  virtual StartPosition StartPositionOf(const MessageQueue& queue) const = 0;
  // Called when a queue has resolved its start offset.
  virtual void OnStartOffsetResolved() = 0;
  // Called when a pull or the query for the start offset has failed. The queue retries it.
  virtual void OnRequestFailed(const Status& error) = 0;
  // Called after new messages have been added to the queue's window.
  virtual void OnPulled(ConsumerQueue& queue, std::vector<ReceivedMessage> messages) = 0;
  // Called when the queue skips `count` messages from `offset` on, because they cannot be delivered.
  virtual void OnGap(const MessageQueue& queue, int64_t offset, int64_t count) = 0;
  // Commits the offset of a broadcasting member, which does not use the broker. `done` is optional.
  virtual void CommitLocally(const MessageQueue& queue, StoredOffset offset, Completion<Done> done) = 0;
  // Called when the queue has followed an OffsetMove and cleared its window. Must call Persist, and may drop
  // the queue.
  virtual void OnOffsetMoved(ConsumerQueue& queue) = 0;
};

struct ConsumerQueueOptions {
  MessageQueue queue;
  uint64_t serial = 0;                    // Unique within the consumer; starts at 1.
  std::optional<int64_t> begin_offset{};  // If set, the broker is not queried for the start offset.
  std::optional<WallTime> begin_time{};   // Except to verify it. See StoredOffset::read_at.
  bool taken_over = false;                // Another member owned the queue recently and may still commit.
  bool offset_moved = false;              // Replaces a queue whose offset the broker has moved.
  uint64_t generation = 0;  // The CommitPoint::generation() that the consumer had reached in this queue.
};

// One queue currently assigned to this group member. Resolves the start offset, pulls messages, tracks the
// window of unfinished messages and commits offsets.
//
// Threads: owned by the client's loop.
// Invariants:
//   1. Messages are accepted from only one pull at a time.
//   2. After Drop, nothing is pulled or delivered, and only a reset moves the commit point.
//   3. A failed query for the group's offset is retried; it is never treated as "no offset".
//   4. Only CommitPoint::ToCommit() is ever committed.
//   5. A corrupt record is never skipped. The owner learns of every message that is, unless it was filtered.
class ConsumerQueue final : public FetchBudget::Waiter, public std::enable_shared_from_this<ConsumerQueue> {
 public:
  ConsumerQueue(ConsumerQueueOwner& owner, ConsumerQueueOptions options);

  // Starts consuming. If another member owned the queue, first waits for that member to commit.
  void Start();
  // Like Start, for a member that is known to have finished everything below `offset`.
  void StartNotBefore(int64_t offset);
  // Issues a pull if possible. Call this whenever a condition that blocks pulling may have cleared.
  void MaybePull();
  // Stops pulling. Messages already pulled are still processed.
  void StopPulling();
  // A paused queue does not pull, and keeps the response to an earlier pull only if memory is plentiful.
  void SetPaused(bool paused);
  // Frees the unfinished messages at `offset` and above. They are pulled again later.
  void DiscardFrom(int64_t offset);
  // Another member may own the queue by now. From now on, Persist commits only if the broker still has this
  // member's last commit.
  void Disown() { disowned_ = true; }
  // Abandons the queue permanently. Later responses and listener results are ignored.
  void Drop();
  // Marks the message at `offset` as finished.
  void Finish(int64_t offset);
  // Clears the window and resumes at `offset`.
  void Seek(int64_t offset);
  // Clears the window and resumes where CommitPoint::OnMove decides. The caller must hold a reference to this
  // queue. REQUIRES: start_offset_resolved() && !dropped().
  void Follow(OffsetMove move);
  // Brokers report a reset only to a pull. Call this periodically, so that a queue that is paused, full or
  // reading from a slave follows resets too.
  void CheckForReset();
  // See CommitPoint::Set.
  Status SetCommitPoint(const ManualCommit& commit, int64_t position) {
    return commit_.Set(commit, position);
  }
  // Sends the commit point to the broker, unless the broker is known to have it. `done` (optional) is called
  // when the broker confirms the commit or the request fails. It gets kFailedPrecondition if a reset or
  // another move has superseded the commit.
  void Persist(Completion<Done> done);
  // Forces the next Persist to resend the commit point, which the broker may have lost.
  void InvalidateCommit() { confirmed_commit_ = {}; }

  void OnMemoryAvailable() override { MaybePull(); }

  const MessageQueue& queue() const { return options_.queue; }
  uint64_t serial() const { return options_.serial; }
  const std::shared_ptr<std::atomic<bool>>& dropped_flag() const { return dropped_; }
  const std::shared_ptr<QueueClaim>& claim() const { return claim_; }
  bool dropped() const { return dropped_->load(std::memory_order_relaxed); }
  bool start_offset_resolved() const { return window_.has_value(); }
  bool taken_over() const { return options_.taken_over; }
  // REQUIRES: start_offset_resolved().
  int64_t commit_point() const { return commit_.offset().value_or(window_->commit_point()); }
  uint64_t generation() const { return commit_.generation(); }
  ProcessQueue& window() { return *window_; }
  const ProcessQueue& window() const { return *window_; }
  // Whether the queue cannot pull until messages are finished. REQUIRES: start_offset_resolved().
  bool AtFetchLimit() const {
    return !awaited_pull_ &&
           (WindowFull() || !owner_.budget().HasRoom(window_->bytes(), owner_.queue_count()));
  }
  // Admin tools use the time of the last pull as a liveness signal. The Java client keeps attempting pulls
  // while its window is full. This client waits for capacity instead, so it reports the current time.
  int64_t last_pull_ms() const {
    return window_full_ || paused_ ? owner_.instance().env().clock().WallMillis() : last_pull_ms_;
  }
  int64_t last_consume_ms() const { return last_consume_ms_; }
  void RecordConsumeTime() { last_consume_ms_ = owner_.instance().env().clock().WallMillis(); }

 private:
  // The last commit that a broker confirmed. One confirmation is not enough: Apache's broker loses one of a
  // group's first two commits if they arrive concurrently (ConsumerOffsetManager.commitOffset), and a slave
  // overwrites its offset table with the master's. Persist therefore sends each commit twice, and then
  // repeats it periodically while it is unchanged.
  struct ConfirmedCommit {
    int64_t commit = -1;
    Endpoint broker;  // A slave while the master is down; the commit is resent to the master when it returns.
    int times = 0;
    MonoTime last{};
  };
  bool BrokerHasCommit(const Endpoint& broker, int64_t commit) const;
  void RecordConfirmation(const Endpoint& broker, int64_t commit);
  void ResolveStartOffset();
  void ResolveDefaultStartOffset();
  void SearchOffset(const Endpoint& broker, WallTime since, Completion<int64_t> done);
  void OnStartOffsetResolved(const Result<int64_t>& offset, CommitPoint::Start start);
  // Replaces the window with an empty one that begins at `offset`. Does not pull.
  void RestartWindow(int64_t offset);
  void BeginReading(int64_t offset);
  void ScheduleRetry(Duration delay);
  bool WindowFull() const;
  // Reports the window's size and the expected response to the budget.
  void UpdateUsage(size_t expected_bytes);
  proto::QueryConsumerOffsetRequestHeader OffsetQueryHeader() const;
  // A request for one message that neither waits nor commits.
  proto::PullMessageRequestHeader PullHeader(const TopicSubscription& subscription) const;
  // Compares the master's offset with this member's, and calls PullPendingReset if they differ.
  void CompareStoredOffset();
  void PullPendingReset(const Endpoint& master);
  void ConfirmReset();
  void SendCommit(const Endpoint& broker, Completion<Done> done);
  void CommitUnlessTakenOver(const Endpoint& broker, Completion<Done> done);
  void OnPullReply(const Result<net::PullReply>& reply);
  void OnUnawaitedReply(int64_t requested_offset, const Result<net::PullReply>& reply);
  void OnOffsetRejected(const net::PullReply& reply);
  // Moves the read offset to `offset`, and reports the gaps below it that the response has.
  void AdvancePastGaps(const net::PullReply& reply, int64_t requested, int64_t offset);
  void OnEmptyPull(const net::PullReply& reply);
  void OnMessagesFound(const net::PullReply& reply);
  void OnPullFailed(const Status& error);
  void OnUndecodable(std::string_view record, const Status& error);
  // False for an offset that the application has chosen ahead of the messages.
  bool HasPulled(int64_t offset) const { return window_ && offset <= window_->next_read_offset(); }
  bool clustering() const { return owner_.options().model == MessageModel::kClustering; }

  ConsumerQueueOwner& owner_;
  const ConsumerQueueOptions options_;
  const std::shared_ptr<std::atomic<bool>> dropped_ = std::make_shared<std::atomic<bool>>(false);
  std::optional<ProcessQueue> window_;
  CommitPoint commit_;
  const std::shared_ptr<QueueClaim> claim_;
  std::optional<int64_t> start_not_before_;
  std::optional<WallTime> read_at_;  // Of the read offset. See StoredOffset.
  FetchBudget::Usage usage_;
  PullSize pull_size_{owner_.options()};
  int32_t requested_count_ = 0;  // The maxMsgNums of the last pull.
  bool paused_ = false;
  bool disowned_ = false;
  bool comparing_offset_ = false;  // The query of CompareStoredOffset is in flight.
  MonoTime next_confirmation_{};   // The earliest time at which ConfirmReset pulls again.
  // A pull is identified by its offset and its subscription version.
  std::set<std::pair<int64_t, int64_t>> pulls_in_flight_;  // Includes pulls issued before a Seek.
  std::optional<std::pair<int64_t, int64_t>> awaited_pull_;
  bool offset_rejected_ = false;  // The last response rejected the offset.
  MonoTime backoff_until_{};      // No pull starts before this time.
  bool pulling_stopped_ = false;
  bool window_full_ = false;  // Waiting for capacity in the window or the budget.
  BrokerId next_pull_broker_id_ = kMasterId;
  ConfirmedCommit confirmed_commit_;
  MonoTime pull_started_{};
  Endpoint last_pull_address_;  // Destination of the last pull.
  int64_t last_pull_ms_ = 0;
  int64_t last_consume_ms_ = 0;
  UndecodableRecord undecodable_;
  Timer timer_;
};

}  // namespace orbitmq::client
