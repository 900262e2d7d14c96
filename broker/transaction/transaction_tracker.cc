// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/transaction_tracker.h"

#include <algorithm>
#include <utility>

#include "broker/elected_durability/ack_gate.h"
#include "broker/service/set_aside.h"
#include "broker/transaction/transaction_messages.h"
#include "broker/transaction/transaction_recovery.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/env/wake_batch.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;

constexpr Duration kTrackerRetryDelay = std::chrono::seconds(1);
constexpr size_t kConcurrentMovesMax = 256;
// A transaction is copied to shorten recovery at most once in this time, and not before it is this old.
constexpr Duration kSweepInterval = std::chrono::minutes(5);
// The records that recovery may read before a sweep starts. The second term keeps the copies a small share of
// the records, however many transactions are open.
constexpr int64_t kScanLengthMin = 1000;
constexpr int64_t kScanLengthPerOpen = 16;
constexpr size_t kCopyBatchBytes = size_t{128} << 10;

void MaybeReply(std::optional<net::ServerRequest>& request, int32_t code, std::string remark) {
  if (request) net::ReplyError(*request, code, std::move(remark));
}

}  // namespace

TransactionTracker::TransactionTracker(const MasterService::Dependencies& deps,
                                       TransactionsEndedOnSlave& ended_on_slave, Task wake)
    : deps_(deps),
      ended_on_slave_(ended_on_slave),
      wake_(std::move(wake)),
      put_(PutContextOf(deps_.options, deps_.env.clock())),
      record_crc_(RecordCrcOf(*deps_.options.Get())) {}

void TransactionTracker::Attach(store::MessageStore& store, store::LogAppender& copies) {
  store_ = &store;
  copies_ = &copies;
}

Result<PutMessage> TransactionTracker::BuildCommittedCopy(const MessageView& half) const {
  return CommittedCopy(half, *store_, deps_.topics, put_);
}

Status TransactionTracker::Recover(const std::atomic<bool>& keep_running, OpenTransactions& open) const {
  const auto options = deps_.options.Get();
  const auto known = [this](std::string_view topic) {
    return deps_.offsets.Query({names::kTransConsumerGroup, topic, 0});
  };
  const ApacheTransactionProgress apache{
      .half = known(names::kTransHalfTopic),
      .op = known(names::kTransOpHalfTopic),
      .check_max = options->transaction_check_max > 0 ? options->transaction_check_max : kUsualCheckCount,
      .oldest = deps_.env.clock().Wall() - std::chrono::hours(options->file_reserved_time)};
  return RecoverTransactions(*store_, apache, keep_running, open);
}

Status TransactionTracker::Begin(const MasterTerm& term) {
  CHECK_ON(deps_.executor);
  term_lifetime_.Renew();
  timeout_ = deps_.options.Get()->transaction_timeout;
  acting_master_ = term.acting();
  if (Status read = Recover(term.active_flag(), open_); !read.ok()) return read;
  if (BugInjected(Bug::kForgetTransactions)) open_.Reset({open_.next(), open_.scan_start().op});
  recovered_ = true;
  dispatched_half_end_ = open_.next();
  ended_before_dispatch_.clear();
  moving_.clear();
  sweep_ = {};
  move_credit_bytes_ = deps_.options.Get()->mapped_file_size_commit_log;
  recent_commits_ = {};
  metrics_.ResetOpenCounts();
  ended_elsewhere_ = ended_on_slave_.TakeAllOnPromotion();
  std::vector<int64_t> open;
  for (const auto& [offset, half] : open_.all()) open.push_back(offset);
  for (const int64_t offset : open) {
    OpenTransaction& half = *open_.Find(offset);
    if (EndedElsewhere(half.log_offset)) {
      if (acting_master_) {
        open_.RemoveWithoutOp(offset);
      } else {
        open_.End(offset);
      }
      continue;
    }
    CountAsOpen(half);
    const Duration immunity = ImmunityTime(half.immunity_seconds);
    const Duration age = deps_.env.clock().Wall() - half.stored;
    open_.Schedule(half, Now() + std::clamp(immunity - age, Duration{}, immunity));
  }
  if (!open_.all().empty()) {
    deps_.env.log().Info("recovered open transactions",
                         {{"count", static_cast<uint64_t>(open_.all().size())}});
  }
  wake_();
  return {};
}

void TransactionTracker::End() {
  CHECK_ON(deps_.executor);
  if (recovered_) Write();
  recovered_ = false;
  ReleaseReplies({StatusCode::kUnavailable, "this broker is no longer the master"});
  scan_start_to_publish_.reset();
  term_lifetime_.Renew();
  open_.Reset({});
  metrics_.ResetOpenCounts();
  MutexLock lock(mutex_);
  arrivals_ = {};
}

void TransactionTracker::Arrived(const store::Arrival& arrival) {
  if (arrival.queue.topic != names::kTransHalfTopic || !deps_.terms.active()) return;
  bool first = false;
  {
    MutexLock lock(mutex_);
    first = arrivals_.halves.empty();
    arrivals_.halves.push_back({arrival.queue_offset.value, arrival.log_offset, arrival.store_time,
                                arrival.body_crc, arrival.born_host, arrival.properties.size()});
    arrivals_.properties += arrival.properties;
  }
  if (first) wake_();
}

Duration TransactionTracker::ImmunityTime(int32_t seconds) const {
  return std::max<Duration>(timeout_, std::chrono::seconds(seconds));
}

void TransactionTracker::CountAsOpen(OpenTransaction& half) {
  half.reservation =
      deps_.limits[Limit::kOpenTransactions].ForceReserve({half.producer.ToString(), half.context->user});
  metrics_.RecordOpened(half.context->topic);
}

void TransactionTracker::AddNew(const NewHalf& half, std::string_view properties, MonoTime now) {
  OpenTransaction read =
      open_.FromRecord(half.offset, half.log_offset, half.stored, properties, half.body_crc);
  read.producer = half.producer;
  read.due = now + ImmunityTime(read.immunity_seconds);
  if (moving_.erase(read.moved_from) > 0) return ReplaceMoved(std::move(read));
  OpenTransaction& added = open_.AddOutOfOrder(std::move(read));
  CountAsOpen(added);
  if (recent_commits_.Covers(added)) {
    Remove(added, TransactionMetrics::End::kCommitted);
    wake_();
  }
}

void TransactionTracker::ReplaceMoved(OpenTransaction copy) {
  wake_();
  OpenTransaction* const old = open_.Find(copy.moved_from);
  // The transaction has been decided meanwhile. The old half message holds its segment until that is durable.
  if (old == nullptr || old->committed || old->due == kNever)
    return open_.End(open_.AddOutOfOrder(std::move(copy)).offset);
  copy.reservation = std::move(old->reservation);
  copy.check_count = old->check_count;
  copy.probe_count = old->probe_count;
  copy.check_counts_from = old->check_counts_from;
  copy.last_check = old->last_check;
  copy.maybe_committed = old->maybe_committed;
  copy.released = old->released;
  copy.check_pending = old->check_pending;
  copy.check_scheduled = old->check_scheduled;
  copy.due = old->due;
  open_.End(open_.AddOutOfOrder(std::move(copy)).moved_from);
}

void TransactionTracker::OpenBeforeDispatch(const MessageView& half) {
  const int64_t offset = half.queue_offset.value;
  if (offset < dispatched_half_end_ || open_.Find(offset) != nullptr ||
      ended_before_dispatch_.contains(offset))
    return;
  AddNew({offset, half.log_offset, half.store_time, half.body_crc, half.born_host}, half.properties, Now());
}

Result<bool> TransactionTracker::IsRevocable(const MessageView& half) const {
  if (const EndMark recent = open_.RecentMark(half.queue_offset.value); recent != EndMark::kNone)
    return recent == EndMark::kRevocable;
  for (const EndMark mark : {EndMark::kFinal, EndMark::kRevocable}) {
    const auto search = SearchEndMark(mark, half, *store_);
    if (!search.ok()) return search.status();
    if (*search == KeySearch::kTruncated) return TooManyWithIdError();
    if (*search == KeySearch::kFound) return mark == EndMark::kRevocable;
  }
  return false;
}

OpenTransaction* TransactionTracker::Revive(const MessageView& half) {
  const int64_t offset = half.queue_offset.value;
  AddNew({offset, half.log_offset, half.store_time, half.body_crc, half.born_host}, half.properties, Now());
  OpenTransaction* const revived = open_.Find(offset);
  if (revived != nullptr) revived->revived = revived->maybe_committed = true;
  return revived;
}

void TransactionTracker::ProcessArrivals() {
  CHECK_ON(deps_.executor);
  timeout_ = deps_.options.Get()->transaction_timeout;
  // Read this first, so that `arrivals` is known to include everything below it.
  const LogOffset dispatched = store_->watermarks().dispatched;
  Arrivals arrivals;
  {
    MutexLock lock(mutex_);
    std::swap(arrivals, arrivals_);
  }
  const MonoTime now = Now();
  std::string_view rest = arrivals.properties;
  for (const NewHalf& half : arrivals.halves) {
    const std::string_view properties = rest.substr(0, half.properties_bytes);
    rest.remove_prefix(properties.size());
    if (half.offset < dispatched_half_end_) continue;
    dispatched_half_end_ = half.offset + 1;
    if (ended_before_dispatch_.erase(half.offset) == 0 && open_.Find(half.offset) == nullptr)
      AddNew(half, properties, now);
    // Advance only here, in queue order, because recovery reads nothing below the scan start in the op
    // messages.
    open_.Skip(half.offset);
  }
  recent_commits_.ForgetBelow(dispatched);
}

void TransactionTracker::Commit(const MessageView& message, OpenTransaction& half,
                                std::optional<net::ServerRequest> request) {
  half.committed = true;
  auto copy = BuildCommittedCopy(message);
  if (!copy.ok()) {
    deps_.env.log().Warn("dropping a committed transactional message", {{"reason", copy.status().text()}});
    MaybeReply(request, ResponseCode::kSystemError, std::string(copy.status().text()));
    return EndTransaction(half, TransactionMetrics::End::kCommitted);
  }
  const bool may_be_stored = half.maybe_committed || half.check_count > 0;
  const auto earlier = may_be_stored ? SearchCommit(*copy, *store_) : KeySearch::kAbsent;
  if (!earlier.ok()) {
    MaybeReply(request, ResponseCode::kServiceNotAvailable,
               StrCat("not committed yet; the broker will retry: ", earlier.status().text()));
    open_.SetAppending(half);  // As after a failed append, a rollback must not reverse the decision.
    open_.Schedule(half, Now() + kTrackerRetryDelay);
    return wake_();
  }
  // After a truncated search, a duplicate is better than a lost message.
  if (*earlier == KeySearch::kFound) {
    MaybeReply(request, ResponseCode::kSuccess, {});
    return EndTransaction(half, TransactionMetrics::End::kCommitted);
  }
  Append(*std::move(copy), half, std::move(request));
}

void TransactionTracker::Append(PutMessage message, OpenTransaction& half,
                                std::optional<net::ServerRequest> request) {
  open_.Schedule(half, kNever);
  open_.SetAppending(half);
  auto done = [appended = CopyCompletion(half),
               request = std::move(request)](const store::AppendResult& receipt) mutable {
    appended(receipt);  // Before the reply, so that the producer no longer sees the transaction listed.
    if (receipt.ok()) return MaybeReply(request, ResponseCode::kSuccess, {});
    if (IsInvalidCopy(receipt.status())) {
      return MaybeReply(request, ResponseCode::kMessageIllegal,
                        StrCat("the message cannot be delivered, and becomes a dead letter of the group ",
                               names::kUndeliverableGroup, ": ", receipt.status().text()));
    }
    MaybeReply(request, ResponseCode::kServiceNotAvailable,
               StrCat("not committed yet; the broker will retry: ", receipt.status().text()));
  };
  auto append = MakeAppend(std::move(message), record_crc_);
  if (!append.ok()) return done(append.status());
  if (half.segment_expiring) append->disk_budget = store::DiskBudget::kIncludeReserve;
  // The op message follows the copy in the log, so a crash loses the op message first, and a check then
  // repeats the commit. No check follows the commit of a revived transaction, so it waits as a send does.
  if (!half.revived) append->durability = store::Durability::kAppended;
  append->done = std::move(done);
  pending_copy_bytes_ += append->draft.bytes.size();
  pending_copies_.push_back(*std::move(append));
  if (pending_copy_bytes_ >= kCopyBatchBytes) return Write();
  wake_();
}

// Batches the pending copies and the op message into one log write.
void TransactionTracker::Write() {
  const WakeBatch one_write;
  for (store::AppendRequest& copy : pending_copies_) copies_->Append(std::move(copy));
  pending_copies_.clear();
  pending_copy_bytes_ = 0;
  WriteOpMessage();
}

store::AppendCompletion TransactionTracker::CopyCompletion(const OpenTransaction& half) {
  return term_lifetime_.GuardOn(
      deps_.executor, [this, offset = half.offset](const store::AppendResult& result) {
        // An unconfirmed copy is in the log, and must not be stored again.
        OnAppended(offset, result.unconfirmed() != nullptr ? Status() : result.status());
      });
}

void TransactionTracker::OnAppended(int64_t offset, const Status& status) {
  CHECK_ON(deps_.executor);
  OpenTransaction* const found = open_.Find(offset);
  ORBITMQ_CHECK(found != nullptr, "a transaction must not end while its copy is being appended");
  OpenTransaction& half = *found;
  if (IsInvalidCopy(status)) return SetAside(deps_, *store_, {half.log_offset, status}, CopyCompletion(half));
  const bool stored = status.ok();
  if (stored && half.committed) return EndTransaction(half, TransactionMetrics::End::kCommitted);
  if (stored) {
    // One copy covers all duplicates that are due to be discarded. A newer duplicate can still be committed.
    for (auto* duplicate = open_.OldestDuplicate(half); duplicate != nullptr && ShouldDiscard(*duplicate);
         duplicate = open_.OldestDuplicate(half)) {
      Remove(*duplicate, TransactionMetrics::End::kDiscarded);
    }
    return EndTransaction(half, TransactionMetrics::End::kDiscarded);
  }
  half.maybe_committed = true;  // The copy may have reached the log despite the error.
  if (!half.committed) open_.ClearAppending(half);
  open_.Schedule(half, Now() + kTrackerRetryDelay);
  wake_();
}

void TransactionTracker::SetCheckOutcome(OpenTransaction& half, CheckOutcome outcome) {
  const auto no_producer = [](CheckOutcome value) { return value == CheckOutcome::kNoProducer ? 1 : 0; };
  metrics_.AddWithoutProducer(no_producer(outcome) - no_producer(half.last_check));
  half.last_check = outcome;
}

void TransactionTracker::EndTransaction(OpenTransaction& half, TransactionMetrics::End how) {
  if (how == TransactionMetrics::End::kCommitted) {
    recent_commits_.Add(half.key, store_->watermarks().appended);
    for (const int64_t duplicate : open_.Duplicates(half)) Remove(*open_.Find(duplicate), how);
  }
  Remove(half, how);
  wake_();
}

void TransactionTracker::Remove(OpenTransaction& half, TransactionMetrics::End how) {
  SetCheckOutcome(half, CheckOutcome::kNone);
  const Duration latency = deps_.env.clock().Wall() - half.stored;
  metrics_.RecordEnded(half.context->topic, how,
                       std::chrono::duration_cast<std::chrono::seconds>(latency).count());
  const int64_t offset = half.offset;
  if (offset >= dispatched_half_end_) ended_before_dispatch_.insert(offset);
  if (!acting_master_) {
    if (how == TransactionMetrics::End::kRolledBackByCheck && !BugInjected(Bug::kCheckRollbackIsFinal))
      return open_.End(offset, EndMark::kRevocable);
    return open_.End(offset, half.revived ? EndMark::kFinal : EndMark::kNone);
  }
  ended_on_slave_.Add(half.log_offset);
  if (half.revived) ended_elsewhere_.insert(half.log_offset.value);
  open_.RemoveWithoutOp(offset);
}

int32_t TransactionTracker::CountedChecks(const OpenTransaction& half) const {
  // Long enough to restart a producer that has crashed overnight.
  constexpr Duration kProbesCountAfter = std::chrono::hours(12);
  const bool old = deps_.env.clock().Wall() - half.stored >= kProbesCountAfter;
  return old ? std::max(half.check_count, half.probe_count) : half.check_count;
}

bool TransactionTracker::ShouldDiscard(const OpenTransaction& half) const {
  const int32_t check_max = deps_.options.Get()->transaction_check_max;
  const bool exhausted = check_max > 0 && CountedChecks(half) >= check_max;
  return exhausted || (half.segment_expiring && !half.holds_segment) || half.released;
}

void TransactionTracker::DiscardAllOf(const std::string& user) {
  CHECK_ON(deps_.executor);
  if (!recovered_) return;
  ProcessArrivals();
  for (const auto& [offset, open] : open_.all()) {
    if (open.context->user != user) continue;
    OpenTransaction& half = *open_.Find(offset);
    half.released = true;
    if (half.due != kNever) open_.Schedule(half, MonoTime{});
  }
  wake_();
}

void TransactionTracker::WriteOpMessage() {
  if (acting_master_ || open_.op_in_flight()) return;
  ORBITMQ_CHECK(pending_copies_.empty(), "an op message must follow the copies that it covers");
  const std::string body = open_.TakeOpBody();
  if (body.empty()) return;
  PutMessage op = OpMessage(body, open_.scan_start(), deps_.identity.store_host, deps_.env.clock().Wall());
  if (const std::string keys = open_.OpKeys(); !keys.empty())
    AppendProperty(op.properties, property::kKeys, keys);
  auto append = MakeAppend(std::move(op), record_crc_);
  ORBITMQ_CHECK(append.ok(), "an op message must fit in one record");
  // Waiting for the replicas here saves the waiting requests a barrier, and its sync.
  if (deferred_replies_.empty()) append->durability = store::Durability::kAppended;
  for (DeferredReply& reply : deferred_replies_) reply.precedes_op_message = true;
  append->done = term_lifetime_.GuardOn(
      deps_.executor, [this](const store::AppendResult& result) { OnOpMessageWritten(result); });
  copies_->Append(*std::move(append));
}

void TransactionTracker::OnOpMessageWritten(const store::AppendResult& result) {
  // An unconfirmed message is in the log. Writing it again would count its checks twice.
  Result<store::AppendReceipt> receipt = result;
  if (const auto* unconfirmed = result.unconfirmed()) receipt = unconfirmed->position;
  if (!receipt.ok()) {
    open_.OnOpFailed();
    ReleaseReplies(receipt.status());
    op_retry_timer_ = deps_.executor.PostAt(Now() + kTrackerRetryDelay, [this] { wake_(); });
    return;
  }
  const LogOffset op_end = receipt->log_offsets.back() + 1;
  open_.OnMarksStored(op_end, store_->watermarks().dispatched);
  open_.OnOpStored(receipt->queue_offset.value);
  ReleaseReplies(result.status());
  scan_start_to_publish_ = PendingScanStart{open_.scan_start(), op_end};
  wake_();
}

void TransactionTracker::PublishScanStart() {
  if (!recovered_ || acting_master_ || !scan_start_to_publish_ ||
      scan_start_to_publish_->op_log_end > store_->watermarks().durable())
    return;
  const TransactionScanStart scan_start = std::exchange(scan_start_to_publish_, std::nullopt)->scan_start;
  (void)deps_.offsets.Commit({names::kTransConsumerGroup, names::kTransHalfTopic, 0}, scan_start.half);
  (void)deps_.offsets.Commit({names::kTransConsumerGroup, names::kTransOpHalfTopic, 0}, scan_start.op);
}

bool TransactionTracker::Move(OpenTransaction& half) {
  if (moving_.size() >= kConcurrentMovesMax || move_credit_bytes_ <= 0) return true;
  const auto message =
      ReadQueuedMessage(*store_, {std::string(names::kTransHalfTopic), 0}, half.offset, half.log_offset);
  if (!message.ok()) return !IsPermanentReadError(message.status());
  // The copy would not show that its topic has been deleted since the send.
  if (!CurrentDestination(message->view, *store_, deps_.topics).ok()) return false;
  // Nor would it show a commit, once that has left the key index. The checker repeats the search.
  if (half.maybe_committed || half.check_count == 0) {
    const auto committed = BuildCommittedCopy(message->view);
    const auto commit = committed.ok() ? SearchCommit(*committed, *store_) : KeySearch::kAbsent;
    if (!commit.ok() || *commit == KeySearch::kFound) return !commit.ok();
  }
  auto append = MakeAppend(MovedCopy(message->view, half), record_crc_);
  if (!append.ok()) return false;
  const int64_t bytes = std::ssize(append->draft.bytes);
  append->disk_budget = store::DiskBudget::kIncludeReserve;
  append->durability = store::Durability::kAppended;
  append->done = term_lifetime_.GuardOn(
      deps_.executor, [this, offset = half.offset, bytes](const store::AppendResult& result) {
        if (result.ok() || result.unconfirmed() != nullptr) return;
        moving_.erase(offset);
        move_credit_bytes_ += bytes;
        OpenTransaction* const old = open_.Find(offset);
        if (old != nullptr && IsInvalidCopy(result.status())) old->released = true;
      });
  moving_.insert(half.offset);
  move_credit_bytes_ -= bytes;
  copies_->Append(*std::move(append));
  return true;
}

// Copies make up at most half of the log, or they would cause the deletions that cause further copies.
void TransactionTracker::EarnMoveCredit(int64_t credit_bytes_max) {
  const LogOffset log_end = store_->watermarks().appended;
  const int64_t growth = std::max<int64_t>(0, log_end - std::exchange(move_credit_earned_below_, log_end));
  move_credit_bytes_ = std::min(move_credit_bytes_ + growth / 2, credit_bytes_max);
}

void TransactionTracker::ShortenRecovery() {
  CHECK_ON(deps_.executor);
  const auto& open = open_.all();
  if (acting_master_ || open.empty()) return;
  if (sweep_.next >= sweep_.end) {
    if (Now() < sweep_.repeat_at ||
        open_.ScanLength() < kScanLengthMin + kScanLengthPerOpen * std::ssize(open))
      return;
    sweep_ = {.next = 0, .end = open_.next(), .repeat_at = Now() + kSweepInterval};
  }
  const int64_t segment_bytes = deps_.options.Get()->mapped_file_size_commit_log;
  EarnMoveCredit(segment_bytes);
  const WallTime now = deps_.env.clock().Wall();
  for (size_t visited = 0; visited < kConcurrentMovesMax; ++visited) {
    // Half of the credit is left to retention, which may have to discard what it cannot copy.
    if (moving_.size() >= kConcurrentMovesMax || move_credit_bytes_ <= segment_bytes / 2) return;
    const auto found = open.lower_bound(sweep_.next);
    sweep_.next = found == open.end() ? sweep_.end : found->first + 1;
    if (found == open.end() || found->first >= sweep_.end) return;
    OpenTransaction& half = *open_.Find(found->first);
    const bool ending = half.committed || half.revived || half.due == kNever || ShouldDiscard(half);
    if (now - half.stored < kSweepInterval || ending || IsMoving(half) || Move(half)) continue;
    // As before the deletion of its segment. The checker first searches for an earlier commit.
    half.released = true;
    open_.Schedule(half, MonoTime{});
  }
  wake_();
}

// Copies the segment's open transactions forward. They move to TRANS_CHECK_MAX_TIME_TOPIC only if that is
// impossible, or if forced cleaning cannot wait for it.
SegmentUse TransactionTracker::PrepareSegmentDeletion(const SegmentRange& file, const MasterTerm& term) {
  if (!HasMessageBelow(*store_, {std::string(names::kTransHalfTopic), 0}, 0, file.end))
    return SegmentUse::kUnused;
  const auto use = [&file](const OpenTransactions& open) {
    const bool pending = !open.all().empty() && open.all().begin()->second.log_offset < file.end;
    return pending ? SegmentUse::kPending : SegmentUse::kSuperseded;
  };
  if (!recovered_) {
    const std::atomic<bool> keep_running{true};
    OpenTransactions logged;
    return Recover(keep_running, logged).ok() ? use(logged) : SegmentUse::kPending;
  }
  if (!term.active()) return SegmentUse::kPending;  // The recovery may have been cancelled.
  ProcessArrivals();
  const auto options = deps_.options.Get();
  EarnMoveCredit(file.end - file.begin);
  const bool may_wait = !options->clean_file_forcibly_enable ||
                        100 * store_->stats().disk_limited_ratio <= options->disk_space_clean_forcibly_ratio;
  const bool keeps = may_wait || move_credit_bytes_ > 0;
  for (const auto& [offset, open] : open_.all()) {
    if (open.log_offset >= file.end) break;
    if ((open.segment_expiring && !open.holds_segment) || moving_.contains(offset)) continue;
    OpenTransaction& half = *open_.Find(offset);
    half.segment_expiring = true;
    half.holds_segment = keeps && !half.released;
    if (half.holds_segment && !acting_master_ && !half.committed && half.due != kNever)
      half.holds_segment = Move(half);
    if (!half.holds_segment && half.due != kNever) open_.Schedule(half, MonoTime{});
  }
  wake_();
  return use(open_);
}

// The AckGate barrier covers only records that were submitted to the log before the reply.
void TransactionTracker::ReplyAfterOpMessage(int64_t offset, net::ServerRequest request,
                                             std::string_view remark) {
  if (!controller_mode_ || request.command().oneway() || !open_.AwaitsOpMessage(offset))
    return net::ReplyOk(request, std::string(remark));
  deferred_replies_.push_back({offset, std::move(request), remark});
}

void TransactionTracker::ReleaseReplies(const Status& op_status) {
  for (DeferredReply& reply : std::exchange(deferred_replies_, {})) {
    if (op_status.ok()) {
      if (reply.precedes_op_message && !open_.AwaitsOpMessage(reply.offset))
        reply.request.SetReplyGate(nullptr);
      ReplyAfterOpMessage(reply.offset, std::move(reply.request), reply.remark);
    } else {
      reply.request.Reply(NotReplicatedResponse(op_status));
    }
  }
}

}  // namespace orbitmq::broker
