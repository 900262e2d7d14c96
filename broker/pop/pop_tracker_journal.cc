// SPDX-License-Identifier: Apache-2.0
// The part of PopTracker that writes and replays journal entries.
#include <algorithm>
#include <memory>

#include "broker/pop/limits.h"
#include "broker/pop/pop_tracker.h"
#include "common/base/injected_bug.h"
#include "common/message/names.h"
#include "remoting/protocol/headers/grpc_endpoint.h"

namespace orbitmq::broker {
namespace {

// A slave retains the segment that holds the last snapshot, so snapshots must stay recent.
constexpr Duration kPopSnapshotInterval = std::chrono::minutes(10);
// A snapshot starts when the entries since the last one exceed kBytesBetweenSnapshotsMin plus a multiple of
// its size.
constexpr size_t kBytesBetweenSnapshotsMin = 4 << 20;
constexpr size_t kBytesBetweenSnapshotsPerEntry = 128;
constexpr int kSnapshotEntriesPerStep = 512;
constexpr int64_t kQueueNotStarted = -1;
// Heartbeats would hide a message whose acknowledgement was lost for hours, and block an ordered queue.
constexpr Millis kDoubtfulLeaseTime = std::chrono::minutes(5);
// An endpoint needs this long to find a new master and to repeat the request that begins a lease.
constexpr Duration kLeaseOfferGracePeriod = std::chrono::seconds(15);

// `age` is the age of the journal record.
InFlightMessage ReadInFlight(ByteReader& in, MonoTime now, Millis age) {
  InFlightMessage message;
  message.pop_ms = in.Read<int64_t>();
  message.renewed_ms = in.Read<int64_t>();
  const Millis left(std::clamp<int64_t>(in.Read<int64_t>(), 0, limits::kPopInvisibleMsMax));
  message.due = now + std::max(Millis(0), left - age);
  message.inherited = left > Millis(0);
  message.redeliveries = in.Read<int32_t>();
  message.skip_retry_count = in.Read<uint8_t>() != 0;
  message.copy_target = static_cast<PopCopyTarget>(in.Read<uint8_t>());
  message.copy_offset_min = in.Read<int64_t>();
  return message;
}

// Whether acknowledgements that followed this journal record may have been lost, although they had succeeded.
bool MayLackLaterAcks(const PopContext& context, const MessageView& record) {
  const auto options = context.service.options.Get();
  const store::RecoveryReport& recovery = context.store.recovery();
  if (record.log_offset < recovery.log_end && !recovery.clean_shutdown &&
      options->flush_disk_type != store::FlushMode::kSync)
    return true;
  const bool replicated_in_sync =
      options->enable_controller_mode || options->broker_role == BrokerRole::kSyncMaster;
  return record.store_host != context.service.identity.store_host && !replicated_in_sync;
}

}  // namespace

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

// No heartbeat could arrive while there was no master. `left` is 0 for an offer; `age` is that of the record.
void PopTracker::RestoreLease(InFlightMessage& message, const LeaseHolder::Name& holder, Millis left,
                              Millis age) {
  const MonoTime now = context_.service.env.clock().Monotonic();
  message.lease.holder = lease_holders_.FindOrCreate(holder);
  message.lease.holder->alive_until = now + proto::kLeaseTimeout;
  if (left == Millis(0)) {
    message.due = std::max(message.due, now + kLeaseOfferGracePeriod);
  } else {
    message.lease.ends_by = now + std::clamp<Millis>(left - age, Millis(1), proto::kLeaseTimeMax);
  }
}

bool PopTracker::ApplyRecord(const MessageView& record, std::string_view entries) {
  const Millis age = std::max(Millis(0), context_.service.env.clock().Wall() - record.born_time);
  const MonoTime now = context_.service.env.clock().Monotonic();
  ByteReader in(entries);
  PopQueue* queue = nullptr;
  InFlightMessage message;
  std::shared_ptr<PopConsumer> next_consumer;
  std::string next_lease_holder;
  Millis next_lease_time{};
  const auto drop_queue_if_deleted = [&] {
    if (queue != nullptr && context_.store.DeletedSince(queue->queue.topic, record)) DropUnlogged(*queue);
  };
  while (in.ok() && in.remaining() > 0) {
    const auto type = in.Read<uint8_t>();
    if (LiteSubscriptions::OwnsEntry(type)) {
      if (!lite_subscriptions_.ApplyEntry(type, in)) return false;
      continue;
    }
    const auto entry = static_cast<Entry>(type);
    if (entry == Entry::kQueue) {
      drop_queue_if_deleted();
      OffsetKey key;
      key.queue_id = in.Read<QueueId>();
      key.group = ReadShortText(in);
      key.topic = ReadShortText(in);
      queue = Find(key);
      if (queue == nullptr) queue = &Add(key);
      continue;
    }
    const auto offset = in.Read<int64_t>();
    if (queue == nullptr || offset < 0 || offset == INT64_MAX) return false;
    if (entry == Entry::kPosition) {
      AdvanceNextOffset(*queue, offset);
      queue->ordered = in.Read<uint8_t>() != 0;
      SetAttemptId(*queue, ReadShortText(in));
    } else if (entry == Entry::kUser) {
      next_consumer = std::make_shared<PopConsumer>(0, Holder{.user = ReadShortText(in)});
    } else if (entry == Entry::kLeaseHolder) {
      next_lease_time = Millis(offset);
      if (MayLackLaterAcks(context_, record))
        next_lease_time = std::min(next_lease_time, age + kDoubtfulLeaseTime);
      next_lease_holder = ReadShortText(in);
    } else if (entry == Entry::kInFlight || entry == Entry::kSameAsPrevious) {
      if (entry == Entry::kInFlight) {
        message = ReadInFlight(in, now, age);
        message.consumer = std::move(next_consumer);
        const LeaseHolder::Name holder{queue->group, std::string(message.holder().user),
                                       std::exchange(next_lease_holder, {})};
        if (!holder.client_id.empty() && age < proto::kLeaseOutageMax)
          RestoreLease(message, holder, next_lease_time, age);
      }
      if (message.copy_target > PopCopyTarget::kLast) return false;
      PutUnlogged(*queue, offset, message);
      if (BugInjected(Bug::kPopForgetInFlight)) Erase(*queue, {offset, offset + 1});
    } else if (entry == Entry::kDone) {
      Erase(*queue, {offset, offset + 1});
    } else if (entry == Entry::kCancelled) {
      if (offset >= queue->next) queue->cancelled_copies.insert(offset);
    } else if (entry == Entry::kDropped) {
      DropUnlogged(*std::exchange(queue, nullptr));
    } else {
      return false;
    }
  }
  drop_queue_if_deleted();
  return in.ok();
}

Status PopTracker::Recover() {
  const Status read = journal_.Replay(
      [this](const MessageView& record, std::string_view entries) { return ApplyRecord(record, entries); });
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
  if (!snapshot) return true;
  if (*snapshot >= end) return false;
  BeginSnapshot();
  return true;
}

bool PopTracker::ReplayNeedsLogBelow(LogOffset end) {
  LogOffset first{INT64_MAX};
  const Status read = journal_.Replay([&](const MessageView& record, std::string_view entries) {
    first = std::min(first, record.log_offset);
    return ApplyRecord(record, entries);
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
