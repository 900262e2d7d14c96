// SPDX-License-Identifier: Apache-2.0
#include "broker/elected_durability/metadata_log.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "broker/message/put_message.h"
#include "broker/message/queue_scan.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "store/api/topic_command.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kMetadataTickInterval = std::chrono::milliseconds(100);
// Far below the capacity of the store's append queue.
constexpr size_t kChangesPerBatch = 1024;
constexpr std::string_view kVersionProperty = "ORBITMQ_VERSION";

using RecordVersion = std::pair<int64_t, int64_t>;  // stateVersion and counter.

struct ChangeRecord {
  StoredMessage message;
  RecordVersion version;
};

Result<ChangeRecord> ReadChange(store::MessageStore& store, const QueueKey& queue, int64_t offset) {
  const auto scanned = ScanQueue(store, queue, offset, 1);
  if (!scanned.ok()) return scanned.status();
  if (scanned->units.empty() || scanned->first != offset)
    return Status(StatusCode::kNotFound, "the record is no longer in the log");
  auto message = ReadQueuedMessage(store, queue, offset, scanned->units[0].log_offset);
  if (!message.ok()) return message.status();
  const auto numbers = Split(FindProperty(message->view.properties, kVersionProperty).value_or(""), '.');
  const auto state = numbers.size() == 2 ? ParseInt<int64_t>(numbers[0]) : std::nullopt;
  const auto counter = state ? ParseInt<int64_t>(numbers[1]) : std::nullopt;
  if (!counter || !store::WrittenByBroker(message->view)) {
    return Status(StatusCode::kCorrupt, "the record was not written by an OrbitMQ master");
  }
  return ChangeRecord{*std::move(message), {*state, *counter}};
}

Status NotTheMaster() { return {StatusCode::kUnavailable, "this broker is not the master"}; }

}  // namespace

MetadataLog::MetadataLog(Dependencies deps)
    : deps_(deps),
      next_apply_offsets_(deps_.tables.size()),
      write_task_(deps_.loop,
                  [this] {
                    if (!writing_) Write();
                    return Progress::kIdle;
                  }),
      apply_task_(deps_.worker, [this] {
        // A master's tables are the source of the records, so only slaves apply them.
        if (deps_.store.replication().role() == store::LogRole::kFollower &&
            deps_.options.Get()->broker_role == BrokerRole::kSlave) {
          // The next record or snapshot causes another attempt.
          if (const Status applied = ApplyNewRecords(); !applied.ok())
            deps_.env.log().Error("cannot read the metadata records", {{"error", applied.ToString()}});
        }
        return Progress::kIdle;
      }) {
  apply_task_.Signal();  // The files may be older than the log.
}

void MetadataLog::SnapshotInstalled() {
  deps_.worker.Post(lifetime_.Guard([this] {
    generation_ = 0;
    apply_task_.Signal();
  }));
}

Result<int64_t> MetadataLog::Replay() {
  generation_ = 0;
  const Status applied = ApplyNewRecords();
  generation_ = 0;  // Force a rescan when this broker next becomes a slave.
  if (!applied.ok()) return applied;
  return newest_state_version_ + (newest_state_version_ < INT64_MAX ? 1 : 0);
}

Status MetadataLog::ApplyNewRecords() {
  if (BugInjected(Bug::kSkipMetadataRecords)) return {};
  if (const uint64_t now = deps_.store.replication().generation(); std::exchange(generation_, now) != now) {
    std::ranges::fill(next_apply_offsets_, 0);
  }
  for (size_t i = 0; i < next_apply_offsets_.size(); ++i) {
    if (!deps_.tables[i].log_queue) continue;
    const Result<int64_t> next = Apply(deps_.tables[i], next_apply_offsets_[i]);
    if (!next.ok()) return next.status();
    next_apply_offsets_[i] = *next;
  }
  return {};
}

Result<int64_t> MetadataLog::Apply(const TableRow& row, int64_t from) {
  const QueueKey queue{std::string(names::kMetadataTopic), *row.log_queue};
  const auto range = deps_.store.Range(queue).value_or(store::OffsetRange{});
  const proto::DataVersion version = row.table.version();
  const RecordVersion snapshot{version.state_version, version.counter};
  // A snapshot is only seconds old, so scanning backwards reads few records.
  int64_t first = range.max.value;
  for (; first > std::max(from, range.min.value); --first) {
    const auto record = ReadChange(deps_.store, queue, first - 1);
    if (!record.ok() && !IsPermanentReadError(record.status())) return record.status();
    if (record.ok() && record->version <= snapshot) break;
  }
  for (int64_t offset = first; offset < range.max.value; ++offset) {
    const auto record = ReadChange(deps_.store, queue, offset);
    if (!record.ok() && !IsPermanentReadError(record.status())) return record.status();
    Status status = record.status();
    if (record.ok()) {
      const MessageView& view = record->message.view;
      const int32_t level = store::FormatLevelOf(record->message.record.view(), view);
      if (Status s = deps_.format_level.Follow("a metadata record", level); !s.ok()) return s;
      newest_state_version_ = std::max(newest_state_version_, record->version.first);
      status = row.table.Apply(FindProperty(view.properties, property::kTags).value_or(""), view.body);
    }
    // kNotFound means that the log was truncated or has expired in the meantime.
    if (status.ok() || status.code() == StatusCode::kNotFound) continue;
    deps_.env.log().Error("skipping a metadata record that cannot be applied; check topics and groups",
                          {{"queue", *row.log_queue}, {"offset", offset}, {"error", status.ToString()}});
  }
  return range.max.value;
}

void MetadataLog::Begin() {
  CHECK_ON(deps_.loop);
  {
    const MutexLock lock(mutex_);
    active_ = true;
  }
  Tick();
}

void MetadataLog::End() {
  CHECK_ON(deps_.loop);
  tick_.Cancel();
  if (!writing_) Write();
  {
    const MutexLock lock(mutex_);
    active_ = false;
    for (Completion<Done>& waiter : std::exchange(new_waiters_, {})) waiters_.push_back(std::move(waiter));
  }
  term_lifetime_.Renew();
  writing_ = false;
  pending_.clear();
  CompleteWaiters(NotTheMaster());
}

// Writes changes that no request is waiting for, and retries records that the log rejected.
void MetadataLog::Tick() {
  CHECK_ON(deps_.loop);
  tick_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + kMetadataTickInterval, [this] { Tick(); });
  write_task_.Signal();
}

void MetadataLog::WhenWritten(Completion<Done> done) {
  {
    const MutexLock lock(mutex_);
    if (active_) new_waiters_.push_back(std::exchange(done, {}));
  }
  if (done) {
    done(NotTheMaster());
  } else {
    write_task_.Signal();
  }
}

void MetadataLog::Write() {
  {
    const MutexLock lock(mutex_);
    if (!active_) return;
    for (Completion<Done>& waiter : std::exchange(new_waiters_, {})) waiters_.push_back(std::move(waiter));
  }
  // Collect changes after collecting the waiters, so that the waiters' changes are included.
  for (const TableRow& row : deps_.tables) {
    if (!row.log_queue) continue;
    for (TableChange& change : row.table.TakeChanges())
      pending_.push_back({*row.log_queue, std::move(change)});
  }
  if (pending_.empty()) return CompleteWaiters({});
  struct Batch {
    size_t count;
    size_t left;
    Status status;
  };
  const size_t count = std::min(pending_.size(), kChangesPerBatch);
  const auto batch = std::make_shared<Batch>(Batch{count, count, {}});
  writing_ = true;
  for (size_t i = 0; i < count; ++i) {
    Append(pending_[i], term_lifetime_.GuardOn(deps_.loop, [this, batch](const store::AppendResult& result) {
      // A transient error takes precedence so that the batch is retried.
      if (!result.ok() && (batch->status.ok() || batch->status.code() == StatusCode::kInvalidArgument)) {
        batch->status = result.status();
      }
      if (--batch->left == 0) OnWritten(batch->count, batch->status);
    }));
  }
}

void MetadataLog::Append(const PendingChange& pending, store::AppendCompletion done) {
  const TableChange& change = pending.change;
  std::string properties;
  AppendProperty(properties, property::kTags, change.operation);
  AppendProperty(properties, kVersionProperty,
                 StrCat(change.version.state_version, ".", change.version.counter));
  if (const int32_t level = deps_.format_level.active(); level > kBaseFormatLevel)
    AppendProperty(properties, store::kFormatLevelProperty, StrCat(level));
  auto append = MakeSystemAppend(
      {std::string(names::kMetadataTopic), pending.queue_id}, change.body, std::move(properties),
      {deps_.env.clock().Wall(), deps_.identity.store_host, RecordCrcOf(*deps_.options.Get())});
  if (!append.ok()) return done(append.status());
  append->durability = store::Durability::kAppended;  // AckGate waits for the disk and the replicas.
  append->done = std::move(done);
  deps_.store.Append(*std::move(append));
}

void MetadataLog::OnWritten(size_t count, const Status& status) {
  CHECK_ON(deps_.loop);
  writing_ = false;
  // A change that is too large for a record must not block later ones. The next snapshot replicates it.
  if (!status.ok() && status.code() != StatusCode::kInvalidArgument) return CompleteWaiters(status);
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(count));
  if (!status.ok() || pending_.empty()) CompleteWaiters(status);
  write_task_.Signal();
}

void MetadataLog::CompleteWaiters(const Status& status) {
  for (Completion<Done>& waiter : std::exchange(waiters_, {})) waiter(ToResult(status));
}

}  // namespace orbitmq::broker
