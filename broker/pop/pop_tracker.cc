// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_tracker.h"

#include <algorithm>
#include <memory>

#include "broker/pop/limits.h"
#include "broker/pop/pop_replay.h"
#include "broker/pop/pop_start.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"

namespace orbitmq::broker {

namespace {

// Much longer than it takes to save the committed offset and replicate it to slaves.
constexpr Duration kQueueIdleTimeout = std::chrono::minutes(15);
// A slave retains the segment that holds the last snapshot, so snapshots must stay recent.
constexpr Duration kPopSnapshotInterval = std::chrono::minutes(10);
// A snapshot starts when the entries since the last one exceed kBytesBetweenSnapshotsMin plus a multiple of
// its size.
constexpr size_t kBytesBetweenSnapshotsMin = 4 << 20;
constexpr size_t kBytesBetweenSnapshotsPerEntry = 128;
constexpr int kSnapshotEntriesPerStep = 512;
constexpr int64_t kQueueNotStarted = -1;
constexpr int kReconciledQueuesPerStep = 256;

}  // namespace

void PopTracker::AdvanceNextOffset(PopQueue& queue, int64_t next) {
  queue.next = std::max(queue.next, next);
  queue.cancelled_copies.erase(queue.cancelled_copies.begin(),
                               queue.cancelled_copies.lower_bound(queue.next));
}

void InFlightMessage::RecordConsumerProgress(OffsetRun offsets, MonoTime now) const {
  if (consumer != nullptr) consumer->RecordProgress({batch, offsets.end - 1});
  if (in_window()) consumer->window().RecordCompleted(offsets.end - offsets.begin, due - now);
  if (lease.popped_at != kNever)
    lease.holder->window.RecordCompleted(lease.popped_at, offsets.end - offsets.begin, now);
}

MonoTime InFlightMessage::invisible_until() const {
  if (!lease.begun()) return due;
  if (BugInjected(Bug::kLeaseNeedsNoHeartbeat)) return lease.ends_by;
  return std::max(due, std::min(lease.holder->alive_until, lease.ends_by));
}

size_t RunLength(std::span<const int64_t> offsets) {
  size_t count = std::min<size_t>(1, offsets.size());
  while (count < offsets.size() && offsets[count] - 1 == offsets[count - 1]) ++count;
  return count;
}

bool HasMessagesFrom(store::QueueReader& reader, const QueueKey& queue, int64_t offset) {
  const auto range = reader.Range(queue);
  return range && std::max(offset, range->min.value) < range->max.value;
}

bool PopQueue::blocked() const {
  return std::ranges::any_of(in_flight, [this](const auto& run) {
    const InFlightMessage& message = run.second.message;
    return message.copy_target != PopCopyTarget::kNone ||
           (message.due != kNever && !(lite && BugInjected(Bug::kLiteIgnoresBlock)));
  });
}

const InFlightRun* PopQueue::FindRun(int64_t offset) const {
  const auto run = in_flight.upper_bound(offset);
  return run == in_flight.end() || run->second.offsets.begin > offset ? nullptr : &run->second;
}

std::optional<PopQueue::Message> PopQueue::FirstAtOrAfter(int64_t offset) const {
  const auto run = in_flight.upper_bound(offset);
  if (run == in_flight.end()) return std::nullopt;
  return Message{std::max(offset, run->second.offsets.begin), run->second.message};
}

PopQueue* PopTracker::Find(const OffsetKey& key) {
  const auto found = by_name_.find({key.queue_id, key.group, key.topic});
  return found == by_name_.end() ? nullptr : found->second;
}

PopQueue* PopTracker::Find(uint64_t id) {
  const auto found = queues_.find(id);
  return found == queues_.end() ? nullptr : &found->second;
}

const InFlightMessage* PopTracker::Find(const PopMessageRef& ref) {
  const PopQueue* queue = Find(ref.queue);
  const InFlightRun* run = queue == nullptr ? nullptr : queue->FindRun(ref.offset);
  return run == nullptr ? nullptr : &run->message;
}

PopMessageRef PopTracker::first_due() const {
  const auto [id, end] = due_.begin()->second;
  return {id, queues_.at(id).in_flight.at(end).offsets.begin};
}

PopQueue* PopTracker::FindReconciled(const OffsetKey& key) {
  PopQueue* queue = Find(key);
  return queue != nullptr && Reconcile(*queue) ? queue : nullptr;
}

Result<PopQueue*> PopTracker::FindOrCreate(const OffsetKey& key, PopStart start, Holder creator) {
  if (PopQueue* known = FindReconciled(key)) {
    known->last_used_at = context_.service.env.clock().Monotonic();
    return known;
  }
  ConsumerOffsets& offsets = context_.service.offsets;
  const QueueKey queue_key{std::string(key.topic), key.queue_id};
  const auto range = context_.store.Range(queue_key).value_or(store::OffsetRange{});
  auto begin = offsets.Query(key);
  if (begin) begin = offsets.TakePendingReset(key, *begin).value_or(*begin);
  if (begin) offsets.gaps().CountPoppedToStart({std::string(key.group), queue_key}, *begin);
  const Result<int64_t> chosen = begin ? Result<int64_t>(*begin) : ChoosePopStart(context_, key, start);
  if (!chosen.ok()) return chosen.status();
  const int64_t next = std::clamp(*chosen, range.min.value, range.max.value);
  if (Status committed = offsets.Commit(key, next, creator); !committed.ok()) return committed;
  PopQueue& queue = Add(key);
  queue.next = queue.committed = next;
  LogPosition(queue);
  return &queue;
}

bool PopTracker::IsDeliverable(const OffsetKey& key) {
  const PopQueue* queue = Find(key);
  if (queue != nullptr && !queue->in_flight.empty()) return !queue->blocked();
  const int64_t next = queue != nullptr ? queue->next : context_.service.offsets.Query(key).value_or(0);
  return HasMessagesFrom(context_.store, {std::string(key.topic), key.queue_id}, next);
}

std::vector<std::string> PopTracker::LiteQueuesOfAttempt(std::string_view group,
                                                         std::string_view attempt_id) const {
  std::vector<std::string> names;
  for (auto at = lite_attempts_.lower_bound({attempt_id, 0});
       at != lite_attempts_.end() && at->first == attempt_id; ++at) {
    const PopQueue& queue = queues_.at(at->second);
    if (queue.group == group && !queue.in_flight.empty()) names.push_back(queue.queue.topic);
  }
  return names;
}

void PopTracker::SetAttemptId(PopQueue& queue, std::string_view attempt_id) {
  if (queue.lite) lite_attempts_.erase({queue.attempt_id, queue.id});
  queue.attempt_id = attempt_id;
  if (queue.lite && !attempt_id.empty()) lite_attempts_.emplace(queue.attempt_id, queue.id);
}

Status PopTracker::Seek(const OffsetKey& key, int64_t offset, Holder creator) {
  const auto [min, max] = context_.store.Range({std::string(key.topic), 0}).value_or(store::OffsetRange{});
  if (min == max) return {};
  const Result<PopQueue*> before = FindOrCreate(key, PopStart::kFirst, creator);  // Ends a pending reset.
  if (!before.ok()) return before.status();
  Drop(**before);
  const Status moved = context_.service.offsets.Commit(key, std::clamp(offset, min.value, max.value));
  return moved.ok() ? FindOrCreate(key, PopStart::kFirst, creator).status() : moved;
}

PopQueue& PopTracker::Add(const OffsetKey& key) {
  PopQueue& queue = queues_[++last_id_];
  queue.id = last_id_;
  queue.group = key.group;
  queue.queue = {std::string(key.topic), key.queue_id};
  queue.last_used_at = context_.service.env.clock().Monotonic();
  queue.lite = queue.ordered = IsLiteQueue(key.topic);
  by_name_.emplace(QueueName(key.queue_id, queue.group, queue.queue.topic), &queue);
  return queue;
}

void PopTracker::DropUnlogged(PopQueue& queue) {
  Erase(queue, {0, queue.next});
  SetAttemptId(queue, "");
  by_name_.erase(QueueName(queue.queue.queue_id, queue.group, queue.queue.topic));
  queues_.erase(queues_.find(queue.id));
}

void PopTracker::Drop(PopQueue& queue) {
  context_.service.offsets.ClearPop(queue.key());
  LogOffsetEntry(queue, Entry::kDropped, queue.next);
  if (queue.lite) unblocked_lite_queues_.emplace_back(queue.group, queue.queue.topic);
  DropUnlogged(queue);
}

void PopTracker::MarkForCommit(PopQueue& queue) {
  if (!std::exchange(queue.needs_commit, true)) queues_to_commit_.push_back(queue.id);
}

void PopTracker::Put(PopQueue& queue, int64_t offset, const InFlightMessage& message) {
  LogMessage(queue, offset, message);
  PutUnlogged(queue, offset, message);
}

void PopTracker::Put(PopQueue& queue, std::span<const int64_t> offsets, const InFlightMessage& message) {
  for (const int64_t offset : offsets) LogMessage(queue, offset, message);
  while (!offsets.empty()) {
    const size_t count = RunLength(offsets);
    Insert(queue, {{offsets.front(), offsets[count - 1] + 1}, message});
    offsets = offsets.subspan(count);
  }
}

void PopTracker::PutUnlogged(PopQueue& queue, int64_t offset, const InFlightMessage& message) {
  Insert(queue, {{offset, offset + 1}, message});
}

// The messages leave their consumer's window, which would take their expiry for a sign of overload.
void PopTracker::ShortenInvisibleTimes(Duration span) {
  const MonoTime now = context_.service.env.clock().Monotonic();
  for (auto& [id, queue] : queues_) {
    std::vector<InFlightRun> runs;
    for (const auto& [end, run] : queue.in_flight) {
      const InFlightMessage& message = run.message;
      if (message.due != kNever && message.due > now && message.lease.holder == nullptr) runs.push_back(run);
    }
    for (InFlightRun& run : runs) {
      run.message.due = std::max(now, run.message.due - span);
      Insert(queue, run);
    }
  }
}

void PopTracker::Insert(PopQueue& queue, const InFlightRun& run) {
  if (run.offsets.begin < queue.next) Erase(queue, run.offsets);
  IndexRun(queue, run);
  if (const InFlightMessage& message = run.message; message.message_group != MessageGroup::kNone) {
    const bool waits = message.due == kNever && message.copy_target == PopCopyTarget::kNone;
    for (int64_t offset = run.offsets.begin; offset < run.offsets.end; ++offset)
      queue.message_groups.Add(message.message_group, offset, waits);
  }
  const auto count = static_cast<size_t>(run.offsets.end - run.offsets.begin);
  size_ += count;
  queue.in_flight_count += static_cast<int32_t>(count);
  size_by_group_[queue.group] += count;
  CountForConsumer(run.message, static_cast<int64_t>(count));
  AdvanceNextOffset(queue, run.offsets.end);
  MarkForCommit(queue);
}

void PopTracker::CountForConsumer(const InFlightMessage& message, int64_t change) {
  if (message.in_window()) message.consumer->window().AddHeld(change);
  if (message.lease.popped_at != kNever)
    message.lease.holder->window.AddHeld(message.lease.popped_at, change);
  if (message.holder().user.empty()) return;
  const auto user = size_by_user_.try_emplace(message.consumer->user(), 0).first;
  if ((user->second += change) == 0) size_by_user_.erase(user);
}

void PopTracker::IndexRun(PopQueue& queue, const InFlightRun& run) {
  queue.in_flight.emplace_hint(queue.in_flight.end(), run.offsets.end, run);
  if (run.message.due == kNever || run.message.awaits_disk) return;
  due_.emplace_hint(due_.end(), run.message.due, PopMessageRef{queue.id, run.offsets.end});
}

void PopTracker::Remove(PopQueue& queue, OffsetRun offsets) {
  for (int64_t offset = offsets.begin; offset < offsets.end && !BugInjected(Bug::kPopAckNotLogged);
       ++offset) {
    LogOffsetEntry(queue, Entry::kDone, offset);
  }
  Erase(queue, offsets);
}

// Keeps the parts of a run that lie outside `offsets`.
void PopTracker::Erase(PopQueue& queue, OffsetRun offsets) {
  size_t count = 0;
  auto at = queue.in_flight.upper_bound(offsets.begin);
  while (at != queue.in_flight.end() && at->second.offsets.begin < offsets.end) {
    InFlightRun& run = at->second;
    const auto [begin, end] = run.offsets;
    const int64_t erased = std::min(end, offsets.end) - std::max(begin, offsets.begin);
    count += static_cast<size_t>(erased);
    CountForConsumer(run.message, -erased);
    for (int64_t i = 0; i < erased && run.message.message_group != MessageGroup::kNone; ++i)
      queue.message_groups.Remove(run.message.message_group, std::max(begin, offsets.begin) + i);
    if (begin < offsets.begin) IndexRun(queue, {{begin, offsets.begin}, run.message});
    if (end > offsets.end) {
      run.offsets.begin = offsets.end;
      break;
    }
    due_.erase({run.message.due, {queue.id, end}});
    at = queue.in_flight.erase(at);
  }
  if (count == 0) return;
  size_ -= count;
  queue.in_flight_count -= static_cast<int32_t>(count);
  const auto group = size_by_group_.find(queue.group);
  if ((group->second -= count) == 0) size_by_group_.erase(group);
  MarkForCommit(queue);
}

void PopTracker::CancelCopy(PopQueue& queue, int64_t offset) {
  if (queue.cancelled_copies.size() >= limits::kPopLateAcksMax) return;
  if (queue.cancelled_copies.insert(offset).second) LogOffsetEntry(queue, Entry::kCancelled, offset);
}

void PopTracker::Advance(PopQueue& queue, int64_t next) {
  if (next <= queue.next) return;
  AdvanceNextOffset(queue, next);
  LogPosition(queue);
  MarkForCommit(queue);
}

void PopTracker::SetOrder(PopQueue& queue, std::optional<std::string_view> attempt_id) {
  if (queue.ordered == attempt_id.has_value() && queue.attempt_id == attempt_id.value_or("")) return;
  queue.ordered = attempt_id.has_value();
  SetAttemptId(queue, attempt_id.value_or(""));
  LogPosition(queue);
  if (queue.ordered) return;
  // Messages that were waiting for an ordered pop now go to the retry topic.
  for (auto item = queue.FirstAtOrAfter(0); item; item = queue.FirstAtOrAfter(item->offset + 1)) {
    if (item->state.due != kNever || item->state.copy_target != PopCopyTarget::kNone) continue;
    item->state.due = context_.service.env.clock().Monotonic();
    PutUnlogged(queue, item->offset, item->state);
  }
}

Result<size_t> PopTracker::RemainingCapacity(const PopQueue& queue, std::string_view user) const {
  const auto group = size_by_group_.find(queue.group);
  const SharedLimit::Demand demand{
      .holder = {queue.group, user},
      .used = static_cast<int64_t>(size_),
      .held = group == size_by_group_.end() ? 0 : static_cast<int64_t>(group->second),
      .user = UserUsage::Of(user, size_by_user_)};
  const int64_t group_max = context_.service.options.Get()->pop_in_flight_per_group_max;
  if (demand.held >= group_max) {
    return Status(StatusCode::kResourceExhausted,
                  StrCat("too many in-flight messages; acknowledge some first. The limit is ", group_max,
                         " per group (maxPopInFlightPerGroup)"));
  }
  SharedLimit& limit = context_.service.limits[Limit::kPopInFlight];
  if (Status admitted = limit.Check(demand); !admitted.ok()) return admitted;
  return static_cast<size_t>(std::clamp<int64_t>(limit.Available(demand), 1, group_max - demand.held));
}

bool PopTracker::Reconcile(PopQueue& queue) {
  const auto committed = context_.service.offsets.Query(queue.key());
  if (committed && *committed >= queue.committed && !context_.service.offsets.ResetPending(queue.key()))
    return *committed == queue.committed || AdvanceToCommitted(queue, *committed);
  Drop(queue);
  return false;
}

// Everything below `committed` was handled externally: by pull consumers, another broker or a purge.
bool PopTracker::AdvanceToCommitted(PopQueue& queue, int64_t committed) {
  if (committed > queue.next && queue.cancelled_copies.empty()) {
    Drop(queue);
    return false;
  }
  while (!queue.in_flight.empty() && queue.oldest() < committed) Remove(queue, queue.oldest());
  Advance(queue, committed);
  queue.committed = committed;
  return true;
}

void PopTracker::ReconcileAll() {
  reconcile_cursor_ = 0;
  while (!ReconcileSome()) continue;
}

bool PopTracker::ReconcileSome() {
  const MonoTime now = context_.service.env.clock().Monotonic();
  if (reconcile_cursor_ == 0) {
    consumers_.Prune();
    lease_holders_.Prune(now);
  }
  auto next = queues_.lower_bound(reconcile_cursor_);
  for (int i = 0; i < kReconciledQueuesPerStep && next != queues_.end(); ++i) {
    PopQueue& queue = next++->second;
    if (!Reconcile(queue) || queue.needs_commit || now - queue.last_used_at < kQueueIdleTimeout) continue;
    if (queue.in_flight.empty() ? queue.cancelled_copies.empty() : IsAbandoned(queue)) Drop(queue);
  }
  reconcile_cursor_ = next == queues_.end() ? 0 : next->first;
  return reconcile_cursor_ == 0;
}

// Lite topics lose their subscribers all the time, and their expired deliveries would use up the group's
// in-flight limit. The committed offset can replace them, unless that would undo an ack.
bool PopTracker::IsAbandoned(const PopQueue& queue) const {
  return queue.lite && !queue.blocked() &&
         (queue.in_flight_count == queue.next - queue.oldest() ||
          !HasMessagesFrom(context_.store, queue.queue, 0));
}

void PopTracker::CommitOffsets() {
  for (const uint64_t id : queues_to_commit_) {
    PopQueue* queue = Find(id);
    if (queue == nullptr || !Reconcile(*queue)) continue;
    queue->needs_commit = false;
    queue->last_used_at = context_.service.env.clock().Monotonic();
    const int64_t oldest = queue->oldest();
    if (std::exchange(queue->committed, oldest) != oldest)
      (void)context_.service.offsets.Commit(queue->key(), oldest);
    context_.service.offsets.RecordPop(queue->key(), queue->next, queue->in_flight_count);
    if (!queue->lite || queue->blocked() || BugInjected(Bug::kLiteNoWakeOnUnblock)) continue;
    if (queue->in_flight.empty()) SetAttemptId(*queue, "");
    unblocked_lite_queues_.emplace_back(queue->group, queue->queue.topic);
  }
  queues_to_commit_.clear();
}

PopJournal::PendingRecord& PopTracker::PendingRecordFor(const PopQueue& queue) {
  PopJournal::PendingRecord& pending_record = journal_.pending_record();
  if (std::exchange(pending_record.selected_queue, queue.id) == queue.id) return pending_record;
  logged_message_.reset();
  ByteWriter out(pending_record.entries);
  out.Write(static_cast<uint8_t>(Entry::kQueue));
  out.Write(queue.queue.queue_id);
  WriteShortText(out, queue.group);
  WriteShortText(out, queue.queue.topic);
  return pending_record;
}

void PopTracker::LogOffsetEntry(const PopQueue& queue, Entry entry, int64_t offset) {
  ByteWriter out(PendingRecordFor(queue).entries);
  out.Write(static_cast<uint8_t>(entry));
  out.Write(offset);
}

void PopTracker::LogPosition(const PopQueue& queue) {
  ByteWriter out(PendingRecordFor(queue).entries);
  out.Write(static_cast<uint8_t>(Entry::kPosition));
  out.Write(queue.next);
  out.Write(static_cast<uint8_t>(queue.ordered));
  WriteShortText(out, queue.attempt_id);
}

void PopTracker::LogMessage(const PopQueue& queue, int64_t offset, const InFlightMessage& message) {
  PopJournal::PendingRecord& pending_record = PendingRecordFor(queue);
  ByteWriter out(pending_record.entries);
  const bool same_as_previous = std::exchange(logged_message_, message) == message;
  if (const std::string_view user = message.holder().user; !same_as_previous && !user.empty()) {
    LogOffsetEntry(queue, Entry::kUser, offset);
    WriteShortText(out, user);
  }
  if (const PopLease& lease = message.lease;
      !same_as_previous && lease.holder != nullptr && !BugInjected(Bug::kLeaseNotLogged)) {
    const int64_t left_ms = (lease.ends_by - pending_record.opened_at) / Millis(1);
    LogOffsetEntry(queue, Entry::kLeaseHolder, lease.begun() ? std::max<int64_t>(left_ms, 1) : 0);
    WriteShortText(out, lease.holder->name.client_id);
  }
  out.Write(static_cast<uint8_t>(same_as_previous ? Entry::kSameAsPrevious : Entry::kInFlight));
  out.Write(offset);
  if (same_as_previous) return;
  out.Write(message.pop_ms);
  out.Write(message.renewed_ms);
  // Add one millisecond because the record's timestamp was rounded down.
  out.Write<int64_t>(message.due == kNever
                         ? 0
                         : std::chrono::ceil<Millis>(message.due - pending_record.opened_at).count() + 1);
  out.Write(message.redeliveries);
  out.Write(static_cast<uint8_t>(message.skip_retry_count));
  out.Write(static_cast<uint8_t>(message.copy_target));
  out.Write(message.copy_offset_min);
}

Status PopTracker::Recover() {
  const Status read = journal_.Replay([this](const MessageView& record, std::string_view entries) {
    return PopReplay(*this).Apply(record, entries);
  });
  if (!read.ok() && !IsPermanentReadError(read)) return read;
  if (!read.ok()) {
    context_.service.env.log().Warn(
        "pop journal is incomplete; groups resume at their committed offsets and may receive duplicates",
        {{"topic", names::kPopJournalTopic}, {"error", read.ToString()}});
    while (!queues_.empty()) DropUnlogged(queues_.begin()->second);
    auto& clients = lite_subscriptions_.clients();
    while (!clients.empty()) lite_subscriptions_.Remove(clients.begin()->second);
  }
  for (auto it = queues_.begin(); it != queues_.end();) ReconcileAfterReplay((it++)->second);
  BeginSnapshot();
  return {};
}

// The offset table is saved and replicated only periodically. Where it lags, the journal takes precedence.
void PopTracker::ReconcileAfterReplay(PopQueue& queue) {
  ConsumerOffsets& offsets = context_.service.offsets;
  if (queue.next > context_.store.Range(queue.queue).value_or(store::OffsetRange{}).max.value)
    return Drop(queue);
  // TakePendingReset clears a reset left by an earlier deletion of the topic. It returns a value only for an
  // operator's reset, which must stay pending.
  if (const auto reset = offsets.TakePendingReset(queue.key(), 0)) {
    (void)offsets.Reset(queue.key(), *reset);
    return Drop(queue);
  }
  // The table may still have the higher offset from before a Seek.
  if (!queue.lite && !AdvanceToCommitted(queue, offsets.Query(queue.key()).value_or(0))) return;
  queue.committed = queue.oldest();
  if (!offsets.Commit(queue.key(), queue.committed).ok()) Drop(queue);
}

void PopTracker::BeginSnapshot() {
  journal_.BeginSnapshot();
  lite_subscriptions_.BeginSnapshot();
  snapshot_cursor_ = PopMessageRef{0, kQueueNotStarted};
  snapshot_time_ = context_.service.env.clock().Monotonic();
}

void PopTracker::AdvanceSnapshot() {
  if (journal_.writing()) return;
  if (journal_.snapshot_log_offset()) {
    const size_t entries = size_ + queues_.size() + lite_subscriptions_.size();
    const bool old = context_.service.env.clock().Monotonic() - snapshot_time_ >= kPopSnapshotInterval &&
                     (entries > 0 || journal_.bytes_since_snapshot() > 0);
    const size_t bytes_max = kBytesBetweenSnapshotsMin + kBytesBetweenSnapshotsPerEntry * entries;
    if (old || journal_.bytes_since_snapshot() > bytes_max) BeginSnapshot();
  }
  for (int i = 0; snapshot_cursor_ && i < kSnapshotEntriesPerStep; ++i) {
    const auto found = queues_.lower_bound(snapshot_cursor_->queue);
    if (found == queues_.end()) {
      snapshot_cursor_->queue = UINT64_MAX;  // Queues that are added from now on are journaled in full.
      if (!lite_subscriptions_.AdvanceSnapshot(kSnapshotEntriesPerStep)) return;
      snapshot_cursor_.reset();
      return journal_.EndSnapshot();
    }
    const PopQueue& queue = found->second;
    if (queue.id != snapshot_cursor_->queue || snapshot_cursor_->offset == kQueueNotStarted) {
      LogPosition(queue);
      for (const int64_t offset : queue.cancelled_copies) LogOffsetEntry(queue, Entry::kCancelled, offset);
      snapshot_cursor_ = PopMessageRef{queue.id, 0};
      snapshot_end_ = queue.next;
    }
    const auto message = queue.FirstAtOrAfter(snapshot_cursor_->offset);
    if (!message || message->offset >= snapshot_end_) {
      snapshot_cursor_ = PopMessageRef{queue.id + 1, kQueueNotStarted};
      continue;
    }
    LogMessage(queue, message->offset, message->state);
    snapshot_cursor_->offset = message->offset + 1;
  }
}

bool PopTracker::NeedsLogBelow(LogOffset end) {
  const auto snapshot = journal_.snapshot_log_offset();
  if (!snapshot) {
    if (context_.store.writable().ok()) return true;
    // The new snapshot may need the space that this deletion frees.
    return (!queues_.empty() || lite_subscriptions_.size() > 0) && journal_.ReplayBeginsBelow(end);
  }
  if (*snapshot >= end) return false;
  BeginSnapshot();
  return true;
}

bool PopTracker::ReplayNeedsLogBelow(LogOffset end) {
  LogOffset first{INT64_MAX};
  const Status read = journal_.Replay([&](const MessageView& record, std::string_view entries) {
    first = std::min(first, record.log_offset);
    return PopReplay(*this).Apply(record, entries);
  });
  if (!read.ok()) return !IsPermanentReadError(read);
  if (first < end && lite_subscriptions_.size() > 0) return true;
  return std::ranges::any_of(queues_, [&](const auto& entry) {
    const PopQueue& queue = entry.second;
    // The master copies neither archived messages nor those of an ordered queue.
    const store::QueueTiers tiers = context_.store.archive().TiersOf(queue.queue);
    const auto oldest = queue.FirstAtOrAfter(tiers.archived_end.value);
    return first < end || (!queue.ordered && oldest &&
                           HasMessageBelow(context_.store, queue.queue,
                                           std::max(oldest->offset, tiers.local_min.value), end));
  });
}

}  // namespace orbitmq::broker
