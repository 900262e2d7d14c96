// SPDX-License-Identifier: Apache-2.0
#include "store/repair/repairer.h"

#include <algorithm>
#include <chrono>

#include "common/base/strings.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kWalkedBytesPerStep = int64_t{4} << 20;
constexpr Duration kCorruptionRecheckInterval = std::chrono::seconds(2);
constexpr Duration kQueueRepairRetryDelay = std::chrono::minutes(1);
constexpr Duration kFutileQueueRepairRetryDelay = std::chrono::hours(6);

Status AddToIndex(KeyIndex& index, const MessageView& record) {
  if (Status s = index.Put(record, PackedPropertiesOf(record)); !s.ok()) return s;
  return index.WriteOut(IndexFile::WriteMode::kIfBufferFull);
}

}  // namespace

RecordWalk Repairer::NewWalk(LogOffset from, LogOffset to) const {
  const CommitLog& log = deps_.commit_log;
  return {log, deps_.reader.crc_ranges(), deps_.options.record_crc, from, std::min(to, log.appended())};
}

Async<Progress> Repairer::Walk(LogOffset from, LogOffset to, Visitor visit) {
  const uint64_t generation = deps_.generation();
  RecordWalk walk = NewWalk(from, to);
  for (LogOffset pause_at = from + kWalkedBytesPerStep;;) {
    const Result<bool> more = walk.Next();
    if (more.status().code() == StatusCode::kCorrupt) SetCorruption(Corruption{walk.position(), generation});
    if (!more.ok()) co_return more.status();
    if (!*more) co_return Progress::kMore;
    Result<Progress> visited = Progress::kMore;
    if (visit) visited = visit(walk.record());
    if (!visited.ok() || *visited == Progress::kIdle) co_return visited;
    if (walk.position() < pause_at) continue;
    pause_at = walk.position() + kWalkedBytesPerStep;
    (void)co_await SleepUntil(deps_.disk_executor, deps_.env.clock().Monotonic());
    if (deps_.generation() != generation) co_return Status(StatusCode::kUnavailable, "the log was truncated");
  }
}

// --- the log

void Repairer::Start() {
  if (const auto at = deps_.history.corrupt_record()) CheckLog(*at, *at + 1);
}

void Repairer::CheckLog(LogOffset from, LogOffset to) {
  if (!deps_.options.needs_confirmation || from >= deps_.commit_log.appended()) return;
  Spawn(deps_.disk_executor, lifetime_.token(), CheckRange(from, to));
}

Async<Done> Repairer::CheckRange(LogOffset from, LogOffset to) {
  const auto segment = deps_.commit_log.Find(from);
  if (segment == nullptr || corrupt_record()) co_return Done{};
  to = std::min(to, segment->end());
  // Only a walk from the start of the segment can tell corruption from the middle of a record.
  if (from != segment->begin() && to - from <= kWalkedBytesPerStep) {
    RecordWalk walk = NewWalk(from, to);
    Result<bool> more = true;
    while (more.ok() && *more) more = walk.Next();
    if (more.ok()) co_return Done{};
  }
  if (!segments_in_check_.insert(segment->begin()).second) co_return Done{};
  Async<Progress> walk = Walk(segment->begin(), to, nullptr);
  const Result<Progress> walked = co_await walk;
  segments_in_check_.erase(segment->begin());
  co_return ToResult(walked.status());
}

void Repairer::SetCorruption(std::optional<Corruption> corruption) {
  {
    const MutexLock lock(mutex_);
    corruption_ = corruption;
  }
  deps_.history.SetCorruptRecord(corruption ? std::optional(corruption->at) : std::nullopt);
  if (!corruption) return recheck_.Cancel();
  deps_.env.log().Error("the commit log has a corrupt record; check the disk",
                        {{"log_offset", corruption->at.value}});
  recheck_ = deps_.disk_executor.PostAt(deps_.env.clock().Monotonic() + kCorruptionRecheckInterval,
                                        [this] { Recheck(); });
}

// The fault may have been in memory, or on the way from the disk.
void Repairer::Recheck() {
  const std::optional<LogOffset> at = corrupt_record();
  if (!at || NewWalk(*at, *at + 1).Next().ok()) {
    const LogOffset last = *deps_.history.corrupt_record();
    attempted_.reset();
    SetCorruption(std::nullopt);
    // A truncation makes the offset doubtful, but has usually left the record alone.
    if (!at) CheckLog(last, last + 1);
    return;
  }
  recheck_ = deps_.disk_executor.PostAt(deps_.env.clock().Monotonic() + kCorruptionRecheckInterval,
                                        [this] { Recheck(); });
}

std::optional<LogOffset> Repairer::corrupt_record() const {
  const uint64_t generation = deps_.generation();
  const MutexLock lock(mutex_);
  if (!corruption_ || corruption_->generation != generation || corruption_->at < deps_.commit_log.min())
    return std::nullopt;
  return corruption_->at;
}

// Without a controller, only the readers that stop at the record keep the alert alive.
Status Repairer::log_health() const {
  const auto at = deps_.options.needs_confirmation ? corrupt_record() : std::nullopt;
  if (!at) return {};
  return {StatusCode::kCorrupt,
          StrCat("the record at log offset ", at->value, " is corrupt, and has not been replaced yet")};
}

// Truncations run on the same executor.
void Repairer::ReplaceRecords(ReplicaChunk chunk, Completion<Done> done) {
  (void)deps_.disk_executor.Post([this, chunk = std::move(chunk), done = std::move(done)]() mutable {
    done(ToResult(Overwrite(chunk)));
  });
}

Status Repairer::Overwrite(const ReplicaChunk& chunk) {
  if (deps_.write_state.failed()) return deps_.write_state.failure();
  const auto segment = deps_.commit_log.Find(chunk.begin);
  if (corrupt_record() != chunk.begin || segment == nullptr || deps_.write_state.closing())
    return {StatusCode::kFailedPrecondition, "the record no longer needs to be replaced"};
  const LogOffset end =
      std::min({chunk.begin + std::ssize(chunk.bytes), segment->end(), deps_.commit_log.appended()});
  const std::string_view pieces[] = {
      std::string_view(chunk.bytes).substr(0, static_cast<size_t>(end - chunk.begin))};
  if (Status written = segment->Write(chunk.begin, pieces); !written.ok()) return written;
  if (Status synced = segment->Sync(); !synced.ok()) {
    deps_.write_state.Fail(synced);
    return synced;
  }
  SetCorruption(std::nullopt);
  attempted_.reset();
  Record(RepairKind::kRecord,
         StrCat("replaced a corrupt record at log offset ", chunk.begin.value, " with the master's"));
  deps_.reader.ReadFailedMessageAgain();
  // The bad area may be larger.
  Spawn(deps_.disk_executor, lifetime_.token(), Walk(end, segment->end(), nullptr));
  return {};
}

// --- queues

void Repairer::OnUnreadable(const QueueKey& key, QueueOffset at) {
  CHECK_ON(deps_.disk_executor);
  const MonoTime now = deps_.env.clock().Monotonic();
  auto queue = deps_.queues.Find(key.topic, key.queue_id);
  const std::pair message(key, at);
  if (queue == nullptr || repairing_queue_ || corrupt_record() ||
      (attempted_ == message && now < next_attempt_))
    return;
  repairing_queue_ = true;
  attempted_ = message;
  next_attempt_ = now + kFutileQueueRepairRetryDelay;
  // Posted, because the caller's read must have ended before the next one.
  (void)deps_.disk_executor.Post([this, queue = std::move(queue), key, at] {
    Spawn(deps_.disk_executor, lifetime_.token(), RepairQueue(queue, at), [this, key](Result<Done> repaired) {
      if (repaired.status().code() == StatusCode::kCancelled) return;
      repairing_queue_ = false;
      // Unlike a gap in the log, a failed read or write may be over soon.
      if (repaired.status().code() != StatusCode::kNotFound)
        next_attempt_ = deps_.env.clock().Monotonic() + kQueueRepairRetryDelay;
      if (repaired.ok() || corrupt_record()) return;
      deps_.env.log().Error(
          "cannot rebuild a consume queue from the log",
          {{"topic", key.topic}, {"queue", key.queue_id}, {"error", repaired.status().text()}});
    });
  });
}

Async<Done> Repairer::RepairQueue(std::shared_ptr<ConsumeQueue> queue, QueueOffset at) {
  const uint64_t generation = deps_.generation();
  // The previous message of the queue may be far away, so look for a corrupt record first.
  const auto units = queue->Read(at, 1);
  if (const auto segment = units.empty() ? nullptr : deps_.commit_log.Find(units.front().log_offset)) {
    Async<Progress> check = Walk(segment->begin(), units.front().log_offset + 1, nullptr);
    const Result<Progress> checked = co_await check;
    if (!checked.ok()) co_return checked.status();
  }
  const auto emptied_in = deps_.commit_log.Find(deps_.emptied_at(queue->topic()));
  const LogOffset first_record = emptied_in == nullptr ? deps_.commit_log.min() : emptied_in->begin();
  const auto rebuild = std::make_shared<QueueRebuild>(queue, at, first_record, deps_.options);
  Async<Progress> walk =
      Walk(rebuild->log_begin(), {INT64_MAX}, std::bind_front(&QueueRebuild::Add, rebuild));
  const Result<Progress> walked = co_await walk;
  if (!walked.ok()) co_return walked.status();
  if (*walked == Progress::kMore)
    co_return Status(StatusCode::kNotFound, "the log lacks some of its messages");
  if (!rebuild->changed()) co_return Status(StatusCode::kNotFound, "its entries match the log");
  const Result<Done> written = co_await Await<Done>([&](auto done) {
    (void)deps_.dispatch_executor.Post([this, rebuild, generation, done = std::move(done)]() mutable {
      done(ToResult(WriteUnits(*rebuild, generation)));
    });
  });
  if (!written.ok()) co_return written;
  attempted_.reset();
  const OffsetRange messages = rebuild->messages();
  Record(RepairKind::kQueue,
         StrCat("rebuilt the entries ", messages.min.value, " to ", messages.max.value - 1, " of queue ",
                queue->id(), " of ", queue->topic(), " from the log"));
  deps_.reader.ReadFailedMessageAgain();
  co_return Done{};
}

// Runs on the dispatch executor. A truncation raises the generation before it reaches the queues there.
Status Repairer::WriteUnits(const QueueRebuild& rebuild, uint64_t generation) {
  if (deps_.generation() != generation || deps_.write_state.closing() || deps_.write_state.failed())
    return {StatusCode::kFailedPrecondition, "the log was truncated, or the store has stopped"};
  UnsyncedFiles unsynced;
  Status written = rebuild.Write(unsynced);
  deps_.dispatcher.AddUnsyncedFiles(std::move(unsynced));
  return written;
}

// --- the key index

void Repairer::OnIndexUnreadable(const std::string& path) {
  (void)deps_.disk_executor.Post([this, path] {
    if (deps_.env.clock().Monotonic() < next_index_repair_) return;
    next_index_repair_ = kNever;
    deps_.env.log().Warn("cannot read an index file; rebuilding it and all newer ones", {{"file", path}});
    Spawn(deps_.disk_executor, lifetime_.token(), RepairIndex(path), [this](Result<Done> repaired) {
      if (repaired.status().code() == StatusCode::kCancelled) return;
      next_index_repair_ = deps_.env.clock().Monotonic() + kQueueRepairRetryDelay;
      (void)deps_.index.DiscardReplacement();
      if (repaired.ok()) return;
      deps_.env.log().Error("cannot rebuild the key index from the log",
                            {{"error", repaired.status().text()}});
    });
  });
}

Async<Done> Repairer::RepairIndex(std::string path) {
  const uint64_t generation = deps_.generation();
  auto begun = deps_.index.BeginReplacement(path);
  if (!begun.ok()) co_return begun.status();
  const std::shared_ptr<KeyIndex> replacement = *std::move(begun);
  LogOffset from = replacement->end().value_or(LogOffset{0});
  const Visitor add = [&replacement](const MessageView& record) -> Result<Progress> {
    if (Status s = AddToIndex(*replacement, record); !s.ok()) return s;
    return Progress::kMore;
  };
  // A segment at a time, because retention may delete the next one meanwhile.
  do {
    from = std::max(from, deps_.commit_log.min());
    const auto segment = deps_.commit_log.Find(from);
    const LogOffset to = std::min(deps_.commit_log.dispatched(), segment ? segment->end() : from);
    if (to <= from) break;
    Async<Progress> walk = Walk(from, to, add);
    const Result<Progress> walked = co_await walk;
    if (!walked.ok() && from >= deps_.commit_log.min()) co_return walked.status();
    from = to;
  } while (deps_.commit_log.dispatched() - from > kWalkedBytesPerStep);
  // Dispatch waits for the rest, so leave little to sync.
  if (Status s = replacement->Sync(); !s.ok()) co_return s;
  const Result<Done> adopted = co_await Await<Done>([&](auto done) {
    (void)deps_.dispatch_executor.Post(
        [this, replacement, from, generation, done = std::move(done)]() mutable {
          done(ToResult(AdoptIndex(*replacement, from, generation)));
        });
  });
  if (adopted.ok())
    Record(RepairKind::kQueue, StrCat("rebuilt the key index from ", FileNameOf(path), " on"));
  co_return adopted;
}

// Runs on the dispatch executor, so that no record is indexed in the meantime.
Status Repairer::AdoptIndex(KeyIndex& replacement, LogOffset from, uint64_t generation) {
  if (deps_.generation() != generation || deps_.write_state.closing() || deps_.write_state.failed())
    return {StatusCode::kFailedPrecondition, "the log was truncated, or the store has stopped"};
  RecordWalk walk = NewWalk(from, deps_.commit_log.dispatched());
  for (Result<bool> more = walk.Next(); !more.ok() || *more; more = walk.Next()) {
    if (Status s = more.ok() ? AddToIndex(replacement, walk.record()) : more.status(); !s.ok()) return s;
  }
  if (Status s = replacement.WriteOut(IndexFile::WriteMode::kAll); !s.ok()) return s;
  if (Status s = replacement.Sync(); !s.ok()) return s;
  Status adopted = deps_.index.Adopt(replacement);
  if (!adopted.ok()) deps_.write_state.Fail(adopted);
  return adopted;
}

}  // namespace orbitmq::store
