// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_journal.h"

#include <algorithm>
#include <utility>

#include "broker/pop/limits.h"
#include "broker/service/retention_hold.h"
#include "common/base/strings.h"
#include "common/env/wake_batch.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

constexpr uint8_t kJournalVersion = 1;
constexpr int64_t kReplayFromHere = -1;  // A record does not know its own offset when it is encoded.
// This many bytes plus one more entry still fit in the smallest allowed segment.
constexpr size_t kRecordEntriesBytes = 48 << 10;
constexpr size_t kPendingRecordsMax = 64;
constexpr size_t kRecordOverheadBytes = 160;
constexpr Millis kJournalRetryDelay{100};
constexpr int kAttemptsBeforeRejection = 10;
// Most records are tiny and no pop is served until replay ends, so read in large batches even from cold
// storage.
constexpr store::ReadLimits kReplayLimits{
    .messages_max = 1024, .bytes_max_hot = 1 << 20, .bytes_max_cold = 1 << 20, .messages_max_cold = 1024};

struct JournalRecord {
  StoredMessage message;
  int64_t replay_from = 0;
  std::string_view entries;
};

Result<StoredMessage> StoredMessageOf(Bytes record) {
  const auto view = DecodeMessage(record.view(), BodyCheck::kTrust);
  if (!view.ok()) return view.status();
  return StoredMessage{std::move(record), *view};
}

Result<JournalRecord> JournalRecordOf(const Result<StoredMessage>& message, int64_t offset) {
  // Losing the journal causes only redeliveries, so it need not stop all pops.
  if (NeedsRepair(message.status())) return Status(StatusCode::kCorrupt, message.status().text());
  if (!message.ok()) return message.status();
  ByteReader in(message->view.body);
  const auto version = in.Read<uint8_t>();
  const auto from = in.Read<int64_t>();
  if (!in.ok() || version != kJournalVersion || from > offset) {
    return Status(StatusCode::kCorrupt, StrCat("record ", offset, " has an unknown format"));
  }
  return JournalRecord{*message, from == kReplayFromHere ? offset : from,
                       message->view.body.substr(in.position())};
}

}  // namespace

std::optional<Result<StoredMessage>> ReadMessageInMemory(store::MessageStore& store, const QueueKey& queue,
                                                         int64_t offset) {
  auto slice = store.ReadInMemory(queue, QueueOffset{offset}, {.messages_max = 1}, nullptr);
  if (slice && store::AwaitsArchive(slice->blocked)) return CheckArchiveRead(*slice);
  if (!slice || slice->offsets.empty() || slice->offsets[0].value != offset) return std::nullopt;
  return StoredMessageOf(std::move(slice->records[0]));
}

PopJournal::~PopJournal() { FailWaiters({StatusCode::kUnavailable, "this broker is no longer the master"}); }

QueueKey PopJournal::Queue() { return {std::string(names::kPopJournalTopic), 0}; }

Status PopJournal::Replay(Reader reader) {
  const auto range = context_.store.Range(Queue()).value_or(store::OffsetRange{});
  replay_from_ = range.max.value;
  if (range.min == range.max) return {};
  const auto last = JournalRecordOf(ReadMessageAtQueueOffset(context_.store, Queue(), range.max.value - 1),
                                    range.max.value - 1);
  if (!last.ok()) return last.status();
  store::QueueSlice slice;
  size_t index = 0;
  for (int64_t offset = last->replay_from; offset < range.max.value; ++offset, ++index) {
    if (index >= slice.records.size()) {
      slice = context_.store.Read(Queue(), QueueOffset{offset}, kReplayLimits, nullptr);
      index = 0;
    }
    // A slice omits unreadable records. ReadMessageAtQueueOffset returns the error.
    const bool found = index < slice.records.size() && slice.offsets[index].value == offset;
    if (!found) slice = {};
    const auto record = JournalRecordOf(found ? StoredMessageOf(std::move(slice.records[index]))
                                              : ReadMessageAtQueueOffset(context_.store, Queue(), offset),
                                        offset);
    if (!record.ok()) return record.status();
    if (!reader(record->message.view, record->entries)) {
      return {StatusCode::kCorrupt, StrCat("record ", offset, " has an entry that cannot be decoded")};
    }
  }
  replay_from_ = last->replay_from;
  replayed_count_ = range.max.value - replay_from_;
  return {};
}

PopJournal::PendingRecord& PopJournal::pending_record() {
  if (pending_records_.size() == (writing_ ? 1U : 0U) ||
      pending_records_.back().entries.size() >= kRecordEntriesBytes) {
    const Clock& clock = context_.service.env.clock();
    pending_records_.push_back({.time = clock.Wall(), .opened_at = clock.Monotonic()});
  }
  return pending_records_.back();
}

bool PopJournal::ReplayBeginsBelow(LogOffset end) const {
  return HasMessageBelow(context_.store, Queue(), replay_from_, end);
}

void PopJournal::BeginSnapshot() {
  snapshot_log_offset_.reset();
  pending_record().begins_snapshot = true;
}

void PopJournal::WhenWritten(Waiter waiter, size_t held_bytes) {
  AddWaiter({std::move(waiter), context_.service.options.Get()->enable_controller_mode}, held_bytes);
}

void PopJournal::AddWaiter(WaiterEntry waiting, size_t held_bytes) {
  if (!status_.ok()) return waiting.waiter(status_);
  PendingRecord& last = pending_record();
  last.waiters.push_back(std::move(waiting));
  last.held_bytes += held_bytes;
  held_bytes_ += held_bytes;
}

bool PopJournal::congested() const {
  return status_.ok() &&
         (pending_records_.size() >= kPendingRecordsMax || held_bytes_ >= limits::kPopRepliesBytesMax);
}

void PopJournal::Flush() {
  while (!writing_ && !pending_records_.empty()) {
    PendingRecord& first = pending_records_.front();
    if (!first.entries.empty() || first.begins_snapshot || first.ends_snapshot) return Write(first);
    // The waiters of a record without entries depend only on earlier records. If those were not replicated,
    // write the empty record to find out whether the replicas have caught up.
    if (!replicated_ && std::ranges::any_of(first.waiters, &WaiterEntry::needs_replicas)) return Write(first);
    for (WaiterEntry& waiting : first.waiters) waiting.waiter(Status());
    held_bytes_ -= first.held_bytes;
    pending_records_.pop_front();
    context_.step_task.Signal();
  }
}

void PopJournal::Write(PendingRecord& pending_record) {
  CHECK_ON(context_.service.executor);
  writing_ = true;
  int64_t from = replay_from_;
  if (pending_record.ends_snapshot)
    from = pending_record.begins_snapshot ? kReplayFromHere : snapshot_begin_offset_;
  std::string body;
  ByteWriter out(body);
  out.Write(kJournalVersion);
  out.Write(from);
  out.WriteBytes(pending_record.entries);
  auto append = MakeSystemAppend(Queue(), body, {},
                                 {pending_record.time, context_.service.identity.store_host,
                                  RecordCrcOf(*context_.service.options.Get())});
  ORBITMQ_CHECK(append.ok(), "the journal entries must fit in one record");
  auto on_appended = lifetime_.GuardOn(context_.service.executor, [this](const store::AppendResult& result,
                                                                         std::vector<WaiterEntry> remaining) {
    replicated_ = result.ok();
    const auto stored = result.ReceiptIgnoringReplicas();
    if (stored.ok()) {
      OnWritten(*stored);
    } else {
      OnWriteFailed(stored.status(), std::move(remaining));
    }
  });
  append->done = [on_appended = std::move(on_appended),
                  waiters = std::exchange(pending_record.waiters, {})](store::AppendResult result) mutable {
    // Reply directly from the store's thread to save a thread hop.
    const WakeBatch wake_once;
    if (result.ok() || result.awaits_replicas()) {
      for (WaiterEntry& waiting : std::exchange(waiters, {}))
        waiting.waiter(waiting.needs_replicas ? result.status() : Status());
    }
    on_appended(std::move(result), std::move(waiters));
  };
  context_.store.Append(*std::move(append));
}

void PopJournal::OnWritten(const store::AppendReceipt& receipt) {
  CHECK_ON(context_.service.executor);
  ORBITMQ_CHECK(writing_ && !pending_records_.empty(), "the journal writes one record at a time, in order");
  const PendingRecord& first = pending_records_.front();
  bytes_since_snapshot_ += first.entries.size() + kRecordOverheadBytes;
  if (first.begins_snapshot) {
    snapshot_begin_offset_ = receipt.queue_offset.value;
    snapshot_begin_log_offset_ = receipt.log_offsets.back();
  }
  if (first.ends_snapshot) {
    replay_from_ = snapshot_begin_offset_;
    snapshot_log_offset_ = snapshot_begin_log_offset_;
    bytes_since_snapshot_ = 0;
  }
  held_bytes_ -= first.held_bytes;
  pending_records_.pop_front();
  writing_ = false;
  failures_ = 0;
  if (!std::exchange(status_, {}).ok()) context_.service.env.log().Info("pop journal writes resumed");
  context_.step_task.Signal();
}

// The record may have reached the log despite the error. Retrying is safe: applying it twice in a row is
// idempotent.
void PopJournal::OnWriteFailed(const Status& error, std::vector<WaiterEntry> waiters) {
  pending_records_.front().waiters = std::move(waiters);
  if (status_.ok() && ++failures_ == kAttemptsBeforeRejection) {
    context_.service.env.log().Error(
        "cannot write the pop journal; rejecting pops and acks until writes succeed",
        {{"error", error.ToString()}});
    status_ = error;
    FailWaiters(error);
  }
  retry_ = context_.service.executor.PostAt(context_.service.env.clock().Monotonic() + kJournalRetryDelay,
                                            [this] { Write(pending_records_.front()); });
  context_.step_task.Signal();
}

void PopJournal::FailWaiters(const Status& error) {
  for (PendingRecord& unwritten : pending_records_) {
    for (WaiterEntry& waiting : std::exchange(unwritten.waiters, {})) waiting.waiter(error);
  }
}

}  // namespace orbitmq::broker
