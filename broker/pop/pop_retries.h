// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "broker/message/copy_properties.h"
#include "broker/pop/group_turns.h"
#include "broker/pop/pop_tracker.h"
#include "common/env/log_throttle.h"
#include "common/metrics/metrics.h"

namespace orbitmq::broker {

// Totals since the broker started. Threads: any.
struct PopCounters {
  Counter acked;
  Counter acked_late;
  Counter expired;
  Counter lost;
  BacklogExpiries expired_in_backlog;
};

// Completes deliveries when they are acknowledged or their invisible time expires. An expired message is
// copied to the group's retry topic or dead-letter queue. In an ordered queue, or if it has a message group,
// it stays in place until its last attempt.
//
// Threads: the pop service's executor.
// Invariants:
//   1. A message stays in flight until its copy is durable, so no message is lost.
//   2. The journal records a copy's destination before the copy is appended, and recovery searches there, so
//      no message is copied twice.
class PopRetries final {
 public:
  struct Dependencies : PopContext {
    PopJournal& journal;
    PopTracker& tracker;
    PopCounters& counters;
    // Called when an ordered queue or a message group may have messages for the next pop.
    UniqueFunction<void(const PopQueue&)> on_ordered_queue_unblocked;
  };
  explicit PopRetries(Dependencies deps) : deps_(std::move(deps)) {}

  // Determines which of the copies that were in progress reached the log. Call it after PopTracker::Recover.
  // Blocks.
  Status Recover();

  // Acknowledges the deliveries that match the handle. For a recently expired delivery, acknowledges or
  // cancels its copy instead. Returns the offsets that are being copied; the caller must retry those later.
  std::vector<int64_t> Ack(PopQueue& queue, std::span<const int64_t> offsets, int64_t handle_ms);

  // Returns the value for InFlightMessage::failure, which is null at limits::kPopFailuresMax.
  std::shared_ptr<const ConsumeFailure> KeepFailure(const ConsumeFailure& failure);

  // Processes a bounded number of expired messages. The read pool reads those that are not in memory.
  void Expire();
  // When Expire next has work. kNever if it has none or is waiting for the log.
  MonoTime next_due() const;

  // Whether in-flight messages need the log below `end`. Returns true until the read pool has found those
  // messages. They then expire immediately, because an early redelivery is better than a lost message.
  bool NeedsLogBelow(LogOffset end);

 private:
  struct Copy {
    PopMessageRef ref;
    store::AppendRequest append;
  };
  // Maps an expired delivery to its copy, for late acks.
  struct LateAckTarget {
    InFlightMessage delivery;
    PopMessageRef copy;
  };
  using Original = std::optional<Result<StoredMessage>>;  // nullopt until it has been read.
  struct DiskRead {
    PopMessageRef ref;
    QueueKey queue;
    Original original{};
  };
  // The expired messages that a group reads in one turn.
  struct DiskTurn {
    std::string group;
    std::vector<DiskRead> reads{};
  };
  bool waits_for_log() const;
  bool AwaitsDisk(const PopMessageRef& ref);
  void BeginDiskTurn();
  void EndDiskTurn(DiskTurn turn, std::vector<Copy>& copies);
  void FindMessagesBelow(LogOffset end);
  std::optional<Copy> ExpireOne(PopQueue& queue, int64_t offset, Original original);
  std::optional<Copy> BeginCopy(const PopMessageRef& ref, InFlightMessage message, Original original);
  void ExemptIfDoubtful(const PopMessageRef& ref, const MessageView& original, InFlightMessage& message);
  bool IsLastAttempt(const PopQueue& queue, const MessageView& original,
                     const InFlightMessage& message) const;
  // Makes a message that has a message group wait for the next pop. Returns false if it must be copied.
  bool RetriesInPlace(const PopMessageRef& ref, const StoredMessage& original, InFlightMessage& message);
  void ExemptLaterMessages(PopQueue& queue);
  Result<store::AppendRequest> BuildCopy(const PopQueue& queue, int64_t offset, const MessageView& original,
                                         InFlightMessage& message);
  Status PrepareTopic(const PopQueue& queue, const InFlightMessage& message);
  void RestoreRetryQueues();
  int32_t RetriesMax(const PopQueue& queue) const;
  // Up to this many retries, even an expiry that may not be the consumer's failure counts.
  int32_t DoubtfulRetriesMax(const PopQueue& queue) const;
  void AppendCopies(std::vector<Copy> copies, const Status& journaled);
  void OnCopyStored(const PopMessageRef& ref, int64_t copy_offset);
  bool WaitsForQuota(const PopMessageRef& ref, const InFlightMessage& message, QuotaLedger::Cost cost);
  void ScheduleRetry(const PopMessageRef& ref, Duration after);
  void OnCopyFailed(const PopMessageRef& ref, const Status& error);
  bool AckLate(PopMessageRef ref, int64_t handle_ms);
  void Remove(PopQueue& queue, OffsetRun offsets);
  void Remove(PopQueue& queue, int64_t offset) { Remove(queue, {offset, offset + 1}); }

  Dependencies deps_;
  size_t copying_bytes_ = 0;
  bool has_unsaved_topics_ = false;  // Some destination topics may not be saved in topics.json yet.
  std::map<PopMessageRef, LateAckTarget> late_ack_targets_;
  std::deque<PopMessageRef> late_ack_order_;
  GroupTurns<PopMessageRef> disk_turns_;
  std::deque<DiskTurn> fetched_turns_;
  LogOffset expiring_end_;
  bool finding_expiring_ = false;                // FindMessagesBelow is in progress.
  std::set<PopMessageRef> in_expiring_segment_;  // Messages whose segment is about to be deleted.
  // Each kept failure shares this object, so its use count tells how many there are.
  std::shared_ptr<const int> failure_token_ = std::make_shared<const int>();
  LogThrottle error_log_throttle_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
