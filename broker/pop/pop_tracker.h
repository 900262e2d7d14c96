// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/message/message_groups.h"
#include "broker/pop/lite_subscriptions.h"
#include "broker/pop/pop_consumers.h"
#include "broker/pop/pop_journal.h"
#include "broker/pop/pop_leases.h"
#include "common/message/consume_failure.h"

namespace orbitmq::broker {

// The queue that an expired message is being copied to. The values are persisted in the journal.
enum class PopCopyTarget : uint8_t {
  kNone = 0,
  // Queue 0 of a topic.
  kRetryV1 = 1,
  kRetryV2 = 2,
  kSameTopic = 3,
  kDeadLetters = 4,
  // The queue with the same id as the message's own (useSeparateRetryQueue).
  kRetryV1SameQueue = 5,
  kRetryV2SameQueue = 6,
  kSameQueue = 7,
  kLast = kSameQueue
};

// The half-open offset range [begin, end).
struct OffsetRun {
  int64_t begin = 0;
  int64_t end = 0;
};

// A message that has been delivered to a consumer but not acknowledged, or that a pop has passed because an
// earlier message of its message group is in flight.
struct InFlightMessage {
  // The popTime of the first and the latest receipt handle of this delivery.
  int64_t pop_ms = 0;
  int64_t renewed_ms = 0;
  // When the invisible time expires. kNever: it has expired, and the message is being copied or, in an
  // ordered queue or a message group, is waiting for the next pop.
  MonoTime due{};
  int32_t redeliveries = 0;       // The number of earlier deliveries from this queue.
  bool skip_retry_count = false;  // The next delivery does not count as a retry.
  bool inherited = false;         // It was in flight when its master stopped, so its ack may have been lost.
  // It has expired, but is not due again until its record has been read from the disk. Not journaled.
  bool awaits_disk = false;
  PopCopyTarget copy_target = PopCopyTarget::kNone;
  int64_t copy_offset_min = 0;  // A lower bound for the queue offset of the copy, if one has been appended.
  // For a delivery by an earlier master or process it has only the user, and is null if there is none.
  std::shared_ptr<PopConsumer> consumer{};
  uint64_t batch = 0;  // See PopConsumer::NextBatch.
  // For an unordered delivery by this master: `due` and PopWindow::completed() at the time of the pop.
  MonoTime first_due = kNever;
  uint64_t completed_before = 0;
  PopLease lease{};
  MessageGroup message_group = MessageGroup::kNone;  // Set by unordered pops. Not journaled.
  // Why the consumer has postponed this delivery; null if it has not said. Not journaled.
  std::shared_ptr<const ConsumeFailure> failure{};

  // `due`, or later if a lease extends it. A heartbeat does not touch the messages; `due` catches up on
  // expiry.
  MonoTime invisible_until() const;
  // Replaces the invisible time, which also ends a lease or its offer.
  void ExpireAt(MonoTime time) {
    due = time;
    lease = {};
    awaits_disk = false;
  }
  // Who holds this delivery, and the retry topics and offsets that it causes.
  Holder holder() const { return consumer == nullptr ? kPrivileged : Holder{.user = consumer->user()}; }
  // Whether it occupies its consumer's PopWindow: it has not been renewed or released, and has not expired.
  bool in_window() const { return due != kNever && due == first_due; }
  // Records that the consumer has acknowledged or renewed this delivery of `offsets`.
  void RecordConsumerProgress(OffsetRun offsets, MonoTime now) const;
  // Whether the handle belongs to this delivery. After an offset reset, the same offset gets new handles.
  bool HasHandle(int64_t handle_ms) const { return pop_ms <= handle_ms && handle_ms <= renewed_ms; }
  friend bool operator==(const InFlightMessage&, const InFlightMessage&) = default;
};

// Consecutive offsets with identical in-flight state. These are usually the messages of one pop, which then
// cost no more time or memory than a single message.
struct InFlightRun {
  OffsetRun offsets{};
  InFlightMessage message{};
};

// Returns the length of the longest prefix of `offsets` that is consecutive.
size_t RunLength(std::span<const int64_t> offsets);

// Whether the queue has a message at or after `offset`. Threads: any.
bool HasMessagesFrom(store::QueueReader& reader, const QueueKey& queue, int64_t offset);

// One group's pop state for one queue. Only PopTracker modifies it.
struct PopQueue {
  uint64_t id = 0;  // Never reused, so it is safe to hold after pointers are invalidated.
  std::string group{};
  QueueKey queue{};
  int64_t next = 0;  // The first offset that no pop has scanned.
  // All below `next`. Keyed by end offset, which does not change while acks arrive in order.
  std::map<int64_t, InFlightRun> in_flight{};
  int32_t in_flight_count = 0;         // The number of messages in `in_flight`.
  MessageGroupIndex message_groups{};  // Of the messages in `in_flight`.
  std::set<int64_t>
      cancelled_copies{};    // Retry copies at or above `next` whose originals were acknowledged late.
  bool ordered = false;      // Whether the last pop was ordered.
  std::string attempt_id{};  // The attempt id of the last ordered pop.
  int64_t committed = 0;     // The value in ConsumerOffsets, unless it was changed externally.
  MonoTime last_used_at{};
  bool needs_commit = false;
  bool lite = false;  // Whether `queue` is a lite queue.

  OffsetKey key() const { return {group, queue.topic, queue.queue_id}; }
  int64_t oldest() const { return in_flight.empty() ? next : in_flight.begin()->second.offsets.begin; }
  // Whether an ordered pop must wait, because a consumer holds a message or one is being copied.
  bool blocked() const;
  // Returns null if this offset is not in flight.
  const InFlightRun* FindRun(int64_t offset) const;
  struct Message {
    int64_t offset = 0;
    InFlightMessage state{};
  };
  // Returns the first in-flight message at or after `offset`. Callers may modify the tracker between calls.
  std::optional<Message> FirstAtOrAfter(int64_t offset) const;
};

// Identifies a message by PopQueue id and offset.
struct PopMessageRef {
  uint64_t queue = 0;
  int64_t offset = 0;
  friend auto operator<=>(const PopMessageRef&, const PopMessageRef&) = default;
};

// Where a group starts in a queue for which it has no committed offset.
enum class PopStart : uint8_t { kFirst, kLast };

// The pop state of all groups. Every change is recorded as a journal entry.
//
// Threads: the pop service's executor. A PopQueue pointer is invalidated by CommitOffsets, ReconcileAll and
// ReconcileSome, and by FindReconciled, FindOrCreate or Seek for the same queue. Invariants:
//   1. The committed offset never passes a message that is neither acknowledged nor durably copied.
//   2. An external change or removal of the committed offset overrides the tracker.
//   3. Entries hold absolute values, not deltas, so a snapshot can be interleaved with other entries.
// Format: docs/internals/store-format/pop.md "Journal".
class PopTracker final {
 public:
  PopTracker(const PopContext& context, PopJournal& journal)
      : context_(context),
        journal_(journal),
        consumers_(context.service.clients),
        lite_subscriptions_(context, journal) {}

  // Replays the journal. After an error, retry with a new object. Blocks.
  Status Recover();

  // These return null if not found.
  PopQueue* Find(const OffsetKey& key);
  PopQueue* Find(uint64_t id);
  const InFlightMessage* Find(const PopMessageRef& ref);
  // Like Find, but first applies any external change to the committed offset.
  PopQueue* FindReconciled(const OffsetKey& key);
  // Like FindReconciled, but creates a missing queue at the committed offset. `creator` and the errors are
  // those of ConsumerOffsets::Commit.
  Result<PopQueue*> FindOrCreate(const OffsetKey& key, PopStart start, Holder creator);
  const std::map<uint64_t, PopQueue>& queues() const { return queues_; }
  PopConsumers& consumers() { return consumers_; }
  LeaseHolders& lease_holders() { return lease_holders_; }
  LiteSubscriptions& lite_subscriptions() { return lite_subscriptions_; }

  // Whether a new ordered pop would find a message, if the group starts at the first one. Creates no state.
  bool IsDeliverable(const OffsetKey& key);
  // The lite queues that have messages in flight from the group's pop with this attempt id.
  std::vector<std::string> LiteQueuesOfAttempt(std::string_view group, std::string_view attempt_id) const;
  // The groups and lite queues that CommitOffsets has found changed but not blocked, or that were dropped.
  // The caller clears the list.
  std::vector<std::pair<std::string, std::string>>& unblocked_lite_queues() { return unblocked_lite_queues_; }
  // Moves the group to the nearest valid offset of a lite queue, and forgets what is in flight. Does nothing
  // if the queue is empty. Errors: those of FindOrCreate.
  Status Seek(const OffsetKey& key, int64_t offset, Holder creator);

  // Adds or replaces an in-flight message.
  void Put(PopQueue& queue, int64_t offset, const InFlightMessage& message);
  // Adds the messages of one pop. `offsets` must be ascending.
  void Put(PopQueue& queue, std::span<const int64_t> offsets, const InFlightMessage& message);
  // Like Put, but not journaled, so a restart may lose the change.
  void PutUnlogged(PopQueue& queue, int64_t offset, const InFlightMessage& message);
  // Makes all messages without a lease due `span` earlier. It is not journaled, because a replay measures
  // the age of an entry by the wall clock, which has advanced by as much.
  void ShortenInvisibleTimes(Duration span);
  void Remove(PopQueue& queue, OffsetRun offsets);
  void Remove(PopQueue& queue, int64_t offset) { Remove(queue, {offset, offset + 1}); }
  // Forgets the queue, so that pops start again at its committed offset.
  void Drop(PopQueue& queue);
  // Makes future pops skip this offset. No pop may have reached it yet.
  void CancelCopy(PopQueue& queue, int64_t offset);
  void Advance(PopQueue& queue, int64_t next);
  // Pass nullopt to mark the queue as unordered.
  void SetOrder(PopQueue& queue, std::optional<std::string_view> attempt_id);

  // How many more messages this queue's group and `user` may have in flight. kResourceExhausted if none.
  Result<size_t> RemainingCapacity(const PopQueue& queue, std::string_view user) const;
  const NameMap<size_t>& size_by_group() const { return size_by_group_; }
  const LimitUsage& size_by_user() const { return size_by_user_; }
  size_t size() const { return size_; }
  MonoTime next_due() const { return due_.empty() ? kNever : due_.begin()->first; }
  PopMessageRef first_due() const;

  // Commits the offsets of the queues that have changed.
  void CommitOffsets();
  // Applies external changes to committed offsets, and drops idle queues.
  void ReconcileAll();
  // Does the same for the next few queues. Returns true if that completes a pass.
  bool ReconcileSome();
  // Starts a snapshot if one is due, or writes the next part of the current one.
  void AdvanceSnapshot();
  // Whether a restart would need the log below `end`. If so, ensures that a new snapshot is written.
  bool NeedsLogBelow(LogOffset end);
  // Replays the journal into this new tracker without side effects, and returns whether a broker that takes
  // over would need the log below `end`. Returns true on a disk error. Blocks.
  bool ReplayNeedsLogBelow(LogOffset end);

 private:
  friend class PopReplay;
  // LiteSubscriptions uses 'S' and 'T'.
  enum class Entry : uint8_t {
    kQueue = 'Q',
    kPosition = 'P',
    kUser = 'U',
    kLeaseHolder = 'H',
    kInFlight = 'F',
    kSameAsPrevious = 'L',
    kDone = 'D',
    kCancelled = 'C',
    kDropped = 'X',
  };
  using QueueName = std::tuple<QueueId, std::string_view, std::string_view>;  // Points into the PopQueue.

  static void AdvanceNextOffset(PopQueue& queue, int64_t next);
  PopQueue& Add(const OffsetKey& key);
  void DropUnlogged(PopQueue& queue);
  void Insert(PopQueue& queue, const InFlightRun& run);
  void Erase(PopQueue& queue, OffsetRun offsets);
  void IndexRun(PopQueue& queue, const InFlightRun& run);
  void CountForConsumer(const InFlightMessage& message, int64_t change);
  void SetAttemptId(PopQueue& queue, std::string_view attempt_id);
  void MarkForCommit(PopQueue& queue);
  // These two return false if they dropped the queue.
  bool Reconcile(PopQueue& queue);
  bool AdvanceToCommitted(PopQueue& queue, int64_t committed);
  bool IsAbandoned(const PopQueue& queue) const;
  void ReconcileAfterReplay(PopQueue& queue);

  PopJournal::PendingRecord& PendingRecordFor(const PopQueue& queue);
  void LogOffsetEntry(const PopQueue& queue, Entry entry, int64_t offset);
  void LogPosition(const PopQueue& queue);
  void LogMessage(const PopQueue& queue, int64_t offset, const InFlightMessage& message);
  void BeginSnapshot();

  const PopContext context_;
  PopJournal& journal_;
  std::map<uint64_t, PopQueue> queues_;
  std::map<QueueName, PopQueue*> by_name_;
  PopConsumers consumers_;
  LeaseHolders lease_holders_;
  LiteSubscriptions lite_subscriptions_;
  std::set<std::pair<std::string_view, uint64_t>> lite_attempts_;  // PopQueue::attempt_id and id.
  std::vector<std::pair<std::string, std::string>> unblocked_lite_queues_;
  uint64_t reconcile_cursor_ = 0;
  uint64_t last_id_ = 0;
  std::set<std::pair<MonoTime, PopMessageRef>> due_;  // Identifies each run by its end offset.
  size_t size_ = 0;
  NameMap<size_t> size_by_group_;
  LimitUsage size_by_user_;
  std::vector<uint64_t> queues_to_commit_;
  // The state most recently written to the pending record, so that entries need not repeat it.
  std::optional<InFlightMessage> logged_message_;
  std::optional<PopMessageRef> snapshot_cursor_;  // Where the snapshot in progress resumes.
  // The offset at which the snapshot of that queue stops. Later messages were journaled after the snapshot
  // began.
  int64_t snapshot_end_ = 0;
  MonoTime snapshot_time_{};
};

}  // namespace orbitmq::broker
