// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/message/put_hooks.h"
#include "broker/service/master_services.h"
#include "broker/transaction/open_transactions.h"
#include "broker/transaction/transaction_metrics.h"
#include "broker/transaction/transactions_ended_on_slave.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker {

// Tracks the open transactions of one master term and writes the records that end them: the copy of a
// committed message, and the op message. TransactionRequests and TransactionChecker decide the outcome; this
// class makes it durable.
//
// Threads: the service's executor, except where noted.
// Invariants:
//   1. A transaction's op message follows its copy in the log, so a crash cannot lose a committed message.
//   2. Before copying a message, the key index is checked for an existing copy, unless this process knows
//      that there is none.
class TransactionTracker final {
 public:
  // `wake` must schedule calls to ProcessArrivals and Write. It may be called on any thread.
  TransactionTracker(const MasterService::Dependencies& deps, TransactionsEndedOnSlave& ended_on_slave,
                     Task wake);
  void Attach(store::MessageStore& store, store::LogAppender& copies);

  // Recovers the open transactions from the log. After an error, call it again.
  Status Begin(const MasterTerm& term);
  void End();
  // See MasterService::PrepareSegmentDeletion.
  SegmentUse PrepareSegmentDeletion(const SegmentRange& file, const MasterTerm& term);
  // Copies old transactions forward if they make recovery read too much. Call it after ProcessArrivals.
  void ShortenRecovery();
  // Commits the offsets from which an Apache broker would continue with this store.
  void PublishScanStart();

  bool recovered() const { return recovered_; }
  bool acting_master() const { return acting_master_; }  // An acting master cannot write its own log.
  OpenTransactions& open() { return open_; }
  store::MessageStore& store() const { return *store_; }
  store::LogAppender& copies() const { return *copies_; }
  const TransactionMetrics& metrics() const { return metrics_; }  // Threads: any.
  TransactionMetrics& metrics() { return metrics_; }
  // Whether an acting master ended the transaction, in which case this log does not record the outcome.
  bool EndedElsewhere(LogOffset half) const { return ended_elsewhere_.contains(half.value); }
  // Whether the half message is being copied forward.
  bool IsMoving(const OpenTransaction& half) const { return moving_.contains(half.offset); }
  // The checks that slow down further ones and count toward transactionCheckMax. Probes count only after
  // hours, because their silence may just mean that the producer with the checker is down.
  int32_t CountedChecks(const OpenTransaction& half) const;
  bool ShouldDiscard(const OpenTransaction& half) const;
  // Builds the message that committing `half` would store.
  Result<PutMessage> BuildCommittedCopy(const MessageView& half) const;

  // Queues a new half message for ProcessArrivals. Threads: the store's dispatch executor.
  void Arrived(const store::Arrival& arrival);
  // Opens the transactions that Arrived has queued.
  void ProcessArrivals();
  // Opens the transaction of `half` if the dispatcher has not reported it yet.
  void OpenBeforeDispatch(const MessageView& half);
  // Whether the last end of the transaction was the rollback of a check. The key index must cover the op
  // messages of earlier terms. Blocks.
  Result<bool> IsRevocable(const MessageView& half) const;
  // Opens such a transaction again, in memory only. Returns null if a duplicate has just been committed.
  OpenTransaction* Revive(const MessageView& half);

  // Replies to `request`, if given, with the result.
  void Commit(const MessageView& message, OpenTransaction& half, std::optional<net::ServerRequest> request);
  // Ends the transaction once the message is in the log, or its half message is set aside.
  void Append(PutMessage message, OpenTransaction& half, std::optional<net::ServerRequest> request);
  // A commit also ends the duplicates of `half`, so that a message stored twice is delivered once. A rollback
  // does not, because a duplicate may be the application's next attempt (decision 0118).
  void EndTransaction(OpenTransaction& half, TransactionMetrics::End how);
  // Has the open transactions of `user` moved to TRANS_CHECK_MAX_TIME_TOPIC, except those already committed.
  void DiscardAllOf(const std::string& user);
  void SetCheckOutcome(OpenTransaction& half, CheckOutcome outcome);
  // Replies with success. Under a controller, first waits until the half message at `offset` is marked as
  // ended in the log. `remark` must have static storage duration.
  void ReplyAfterOpMessage(int64_t offset, net::ServerRequest request, std::string_view remark);
  // Submits the pending copies and the next op message to the log.
  void Write();

 private:
  // A half message that has just been dispatched.
  struct NewHalf {
    int64_t offset = 0;
    LogOffset log_offset;
    WallTime stored;
    uint32_t body_crc = 0;
    HostAddress producer{};
    size_t properties_bytes = 0;
  };
  struct Arrivals {
    std::vector<NewHalf> halves;
    std::string properties;  // Concatenated for all of `halves`, to avoid an allocation per message.
  };
  struct DeferredReply {
    int64_t offset = 0;
    net::ServerRequest request;
    std::string_view remark;
    bool precedes_op_message = false;  // It arrived before the one in flight, which then waits for replicas.
  };
  struct PendingScanStart {
    TransactionScanStart scan_start;
    LogOffset op_log_end;  // Publish only after the log is flushed up to this offset.
  };
  // One pass of ShortenRecovery over the open transactions.
  struct Sweep {
    int64_t next = 0;  // The half messages from this queue offset up to `end` remain to be visited.
    int64_t end = 0;
    MonoTime repeat_at{};  // The earliest start of the next pass.
  };

  Status Recover(const std::atomic<bool>& keep_running, OpenTransactions& open) const;
  // The time before a transaction's first check, if its producer requested `seconds`.
  Duration ImmunityTime(int32_t seconds) const;
  void AddNew(const NewHalf& half, std::string_view properties, MonoTime now);
  // Lets `copy` take the place of the half message that this term has copied forward.
  void ReplaceMoved(OpenTransaction copy);
  // Starts to copy `half` forward, unless that must wait. Returns false if it is impossible.
  bool Move(OpenTransaction& half);
  void EarnMoveCredit(int64_t credit_bytes_max);
  void CountAsOpen(OpenTransaction& half);
  store::AppendCompletion CopyCompletion(const OpenTransaction& half);
  void OnAppended(int64_t offset, const Status& status);
  void Remove(OpenTransaction& half, TransactionMetrics::End how);
  void WriteOpMessage();
  void OnOpMessageWritten(const store::AppendResult& result);
  void ReleaseReplies(const Status& op_status);
  MonoTime Now() const { return deps_.env.clock().Monotonic(); }

  const MasterService::Dependencies& deps_;
  TransactionsEndedOnSlave& ended_on_slave_;
  Task wake_;
  const PutContext put_;
  const RecordCrc record_crc_;
  const bool controller_mode_ = deps_.options.Get()->enable_controller_mode;
  Duration timeout_{};  // transactionTimeOut, as of the last ProcessArrivals.
  store::MessageStore* store_ = nullptr;
  store::LogAppender* copies_ = nullptr;
  bool recovered_ = false;
  bool acting_master_ = false;
  OpenTransactions open_;
  RecentCommits recent_commits_;
  std::set<int64_t> moving_;  // Their copies have not arrived yet.
  int64_t move_credit_bytes_ = 0;
  LogOffset move_credit_earned_below_{};
  Sweep sweep_;
  std::set<int64_t> ended_elsewhere_;
  std::set<int64_t> ended_before_dispatch_;  // Ended before the dispatcher reported them.
  int64_t dispatched_half_end_ = 0;  // The dispatcher has reported every half message below this offset.
  std::vector<DeferredReply> deferred_replies_;
  std::optional<PendingScanStart> scan_start_to_publish_;
  Timer op_retry_timer_;
  std::vector<store::AppendRequest> pending_copies_;  // Copies for the next Write.
  size_t pending_copy_bytes_ = 0;
  TransactionMetrics metrics_;
  Mutex mutex_;
  Arrivals arrivals_ ORBITMQ_GUARDED_BY(mutex_);
  Lifetime term_lifetime_;  // Renewed by Begin and End.
};

}  // namespace orbitmq::broker
