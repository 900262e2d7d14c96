// SPDX-License-Identifier: Apache-2.0
#include "broker/elected_durability/offset_journal.h"

#include <algorithm>
#include <utility>

#include "broker/message/put_message.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "store/api/topic_command.h"

namespace orbitmq::broker {
namespace {

constexpr QueueId kOffsetsQueue = 0;
constexpr QueueId kBarrierQueue = 1;  // Records without offsets, which a new master need not read.
constexpr OffsetKey kJournalPosition{names::kOffsetJournalGroup, names::kOffsetJournalTopic, kOffsetsQueue};
constexpr Duration kJournalTickInterval = std::chrono::seconds(1);
// A record must fit into the smallest segment.
constexpr size_t kOffsetRecordBytes = 32 * 1024;
constexpr size_t kBytesPerOffset = 80;  // Includes a pending reset.
// Replay limit for a broker that has never copied the master's offset table. A master writes fewer records
// between two copies.
constexpr int64_t kReplayedRecordsMax = 50'000;

QueueKey OffsetsQueue() { return {std::string(names::kOffsetJournalTopic), kOffsetsQueue}; }

Status NotCurrentMaster() { return {StatusCode::kUnavailable, "this broker is not currently the master"}; }

// Applies journal records in order. The first ones are usually older than the slave's copy of the table. One
// by one they would lower its offsets for a moment, after which sends must wait for a save of the whole
// table, so consecutive records that contain only commits are merged.
class JournalReplay final {
 public:
  JournalReplay(ConsumerOffsets& offsets, store::MessageStore& store) : offsets_(offsets), store_(store) {}

  Status Add(LogOffset at) {
    const auto record = ReadMessage(store_, at);
    if (!record.ok()) return record.status();
    if (!store::WrittenByBroker(record->view)) return {};
    const auto table = proto::DecodeBody<OffsetCopies::Copy>(record->view.body);
    if (!table.ok()) return table.status();
    const auto deleted = [&](std::string_view topic) { return store_.DeletedSince(topic, record->view); };
    if (HasOnlyCommits(*table)) {
      for (const auto& [key, queues] : table->offset_table) {
        if (deleted(SplitKey(key).topic)) continue;
        proto::QueueOffsetMap& merged = commits_.offset_table[key];
        for (const auto& [queue_id, offset] : queues) merged[queue_id] = offset;
      }
      return {};
    }
    ApplyCommits();
    // Apply group removals first: the record's offsets were read after those groups were removed.
    for (const auto& [key, queues] : table->offset_table) {
      if (const auto [topic, group] = SplitKey(key); topic.empty()) offsets_.RemoveGroup(group);
    }
    offsets_.copies().Import(*table, deleted);
    return {};
  }

  void ApplyCommits() {
    if (commits_.offset_table.empty()) return;
    offsets_.copies().Import(std::exchange(commits_, {}), [](std::string_view) { return false; });
  }

 private:
  static bool HasOnlyCommits(const OffsetCopies::Copy& record) {
    const auto is_removal = [](const auto& entry) { return entry.second.empty(); };
    return !record.reset_table && !record.begin_again_table && !record.fence_table &&
           !record.queue_fence_table && !record.queue_fences_until &&
           std::ranges::none_of(record.offset_table, is_removal);
  }

  ConsumerOffsets& offsets_;
  store::MessageStore& store_;
  OffsetCopies::Copy commits_;
};

}  // namespace

OffsetJournal::OffsetJournal(Dependencies deps)
    : deps_(deps), step_task_(deps_.loop, [this] {
        if (writes_in_flight_ == 0) Write();
        return Progress::kIdle;
      }) {
  deps_.offsets.OnCommit([this](const OffsetKey& key) { MarkChanged(key); });
}

// Queue reads return only confirmed messages, so read the records by log offset.
Status OffsetJournal::Replay() {
  if (BugInjected(Bug::kForgetOffsetJournal)) return {};
  const auto range = deps_.store.Range(OffsetsQueue()).value_or(store::OffsetRange{});
  QueueOffset next{
      std::max(range.min.value,
               deps_.offsets.Query(kJournalPosition).value_or(range.max.value - kReplayedRecordsMax))};
  JournalReplay replay(deps_.offsets, deps_.store);
  Status first_error;
  while (next < range.max) {
    const auto units = deps_.store.ReadUnits(OffsetsQueue(), next, 1024);
    if (units.empty()) {
      first_error = {StatusCode::kIoError, "cannot read the consumer offset journal"};
      break;
    }
    for (const store::QueueUnit& unit : units) {
      if (Status s = replay.Add(unit.log_offset); first_error.ok()) first_error = s;
    }
    next += std::ssize(units);
  }
  replay.ApplyCommits();
  return first_error;
}

void OffsetJournal::Begin() {
  CHECK_ON(deps_.loop);
  {
    const MutexLock lock(mutex_);
    active_ = true;
  }
  previous_end_ = deps_.store.Range(OffsetsQueue()).value_or(store::OffsetRange{}).max.value;
  written_fences_until_ms_ = 0;
  Tick();
}

void OffsetJournal::End() {
  CHECK_ON(deps_.loop);
  tick_.Cancel();
  {
    const MutexLock lock(mutex_);
    active_ = false;
  }
  Write();
}

void OffsetJournal::MarkChanged(const OffsetKey& key) {
  // These describe one copy of the table, and are wrong for any other.
  if (key.topic == kJournalPosition.topic || key.topic == ConsumerOffsets::kLiteRemovalPosition.topic) return;
  std::string text = StrCat(key.topic, "@", key.group);
  const MutexLock lock(mutex_);
  if (active_) changed_[std::move(text)].insert(key.queue_id);
}

void OffsetJournal::WhenReplicated(const OffsetKey& key, Completion<Done> done) {
  // Write the offset even if it has not changed: it may have come from a copy of the previous master's offset
  // table rather than from the log. Write only keys that have an offset, because a query can contain any key,
  // even one with an empty topic, which in the journal means that the group was removed.
  if (!key.topic.empty() && deps_.offsets.Query(key)) MarkChanged(key);
  Barrier(std::move(done));
}

void OffsetJournal::Barrier(Completion<Done> done) {
  {
    const MutexLock lock(mutex_);
    if (active_) waiters_.push_back(std::exchange(done, {}));
  }
  if (done) {
    done(NotCurrentMaster());
  } else {
    step_task_.Signal();
  }
}

void OffsetJournal::Tick() {
  CHECK_ON(deps_.loop);
  tick_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + kJournalTickInterval, [this] { Tick(); });
  step_task_.Signal();
  // The recorded position trails by one tick, because a slave's copy of the offset table is not atomic.
  const int64_t end = deps_.store.Range(OffsetsQueue()).value_or(store::OffsetRange{}).max.value;
  if (const int64_t covered = std::exchange(previous_end_, end); covered > 0) {
    (void)deps_.offsets.Commit(kJournalPosition, covered);
  }
}

std::vector<OffsetCopies::Copy> OffsetJournal::TakeQueueFences() {
  const OffsetFences& fences = deps_.offsets.fences();
  const int64_t until_ms = fences.queue_fences_until_ms();
  if (std::exchange(written_fences_until_ms_, until_ms) == until_ms) return {};
  const auto queues = fences.queue_fences();
  if (!queues) return {};
  std::vector<OffsetCopies::Copy> records(1);
  records.back().queue_fence_table.emplace();
  size_t bytes = 0;
  for (const auto& [topic, ends] : queues->ends) {
    for (const auto& [queue_id, end] : ends) {
      if (bytes >= kOffsetRecordBytes) {
        records.emplace_back().queue_fence_table.emplace();
        bytes = 0;
      }
      auto& table = *records.back().queue_fence_table;
      bytes += kBytesPerOffset + (table.contains(topic) ? 0 : 2 * topic.size());
      table[topic][queue_id] = end;
    }
  }
  records.back().queue_fences_until = queues->until_ms;
  return records;
}

void OffsetJournal::Write() {
  ChangedQueues changed;
  Waiters waiters;
  bool active = false;
  {
    const MutexLock lock(mutex_);
    changed.swap(changed_);
    waiters.swap(waiters_);
    active = active_;
  }
  std::vector<OffsetCopies::Copy> records;
  if (active) records = TakeQueueFences();
  const bool is_barrier = changed.empty() && records.empty();
  if (is_barrier && waiters.empty()) return;
  const size_t first = records.size();
  records.emplace_back();
  size_t bytes = 0;
  for (const auto& [key, queues] : changed) {
    const auto [topic, group] = SplitKey(key);
    if (topic.empty()) records[first].offset_table[key] = {};
    for (const QueueId queue_id : queues) {
      if (bytes >= kOffsetRecordBytes) records.emplace_back();
      bytes = (bytes >= kOffsetRecordBytes ? 0 : bytes) + kBytesPerOffset;
      if (!records.back().offset_table.contains(key)) bytes += 2 * key.size();
      deps_.offsets.copies().Export({group, topic, queue_id}, records.back());
    }
  }
  // The waiters get the worst result of all records.
  struct PendingWrite {
    size_t left;
    Result<store::AppendReceipt> worst;
    ChangedQueues changed;
    Waiters waiters;
  };
  const auto writing = std::make_shared<PendingWrite>(
      PendingWrite{records.size(), store::AppendReceipt{}, std::move(changed), std::move(waiters)});
  ++writes_in_flight_;
  for (const auto& record : records) {
    Append(is_barrier ? kBarrierQueue : kOffsetsQueue, proto::EncodeBody(record),
           lifetime_.GuardOn(deps_.loop, [this, writing](const Result<store::AppendReceipt>& receipt) {
             if (!receipt.ok()) writing->worst = receipt;
             if (--writing->left > 0) return;
             OnWritten(writing->worst, std::move(writing->changed), std::move(writing->waiters));
           }));
  }
}

void OffsetJournal::Append(QueueId queue, std::string_view body, store::AppendCompletion done) {
  auto append = MakeSystemAppend(
      {std::string(names::kOffsetJournalTopic), queue}, body, {},
      {deps_.env.clock().Wall(), deps_.identity.store_host, RecordCrcOf(*deps_.options.Get())});
  if (!append.ok()) return done(append.status());
  // Consumers must be able to commit even while there are too few replicas to accept sends.
  append->ignore_in_sync_min = true;
  append->done = std::move(done);
  deps_.store.Append(*std::move(append));
}

void OffsetJournal::OnWritten(const Result<store::AppendReceipt>& receipt, ChangedQueues changed,
                              Waiters waiters) {
  --writes_in_flight_;
  const bool rejected = !receipt.ok() && receipt.status().persisted() == Persisted::kNo;
  Status outcome;
  bool more_waiters = false;
  {
    const MutexLock lock(mutex_);
    more_waiters = !waiters_.empty();
    if (rejected && active_) {
      // A record that can never be written must not fail all later barriers.
      if (receipt.status().code() != StatusCode::kInvalidArgument) {
        for (auto& [key, queues] : changed) changed_[key].merge(queues);
        written_fences_until_ms_ = 0;
      }
      const bool full = receipt.status().code() == StatusCode::kResourceExhausted;
      outcome =
          Status(full ? StatusCode::kResourceExhausted : StatusCode::kUnavailable, receipt.status().text());
    } else if (!receipt.ok()) {
      outcome = Status(StatusCode::kUnavailable, receipt.status().text());
    }
  }
  for (Completion<Done>& waiter : waiters) waiter(ToResult(outcome));
  if (more_waiters) step_task_.Signal();
}

}  // namespace orbitmq::broker
