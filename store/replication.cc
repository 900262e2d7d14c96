// SPDX-License-Identifier: Apache-2.0
#include "store/replication.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "store/api/store_files.h"
#include "store/log/log_scanner.h"

namespace orbitmq::store {
namespace {

// How often a role change checks whether all accepted records have been written.
constexpr Duration kIdlePollInterval = std::chrono::milliseconds(5);
constexpr int64_t kWalkWindowBytes = int64_t{64} << 10;

}  // namespace

void Replication::SetProgressListener(UniqueFunction<void()> listener) {
  auto next = listener ? std::make_shared<UniqueFunction<void()>>(std::move(listener)) : nullptr;
  const MutexLock lock(mutex_);
  listener_ = std::move(next);
}

void Replication::NotifyProgress() {
  std::shared_ptr<UniqueFunction<void()>> listener;
  {
    const MutexLock lock(mutex_);
    listener = listener_;
  }
  if (listener != nullptr) (*listener)();
}

Result<Bytes> Replication::ReadLog(LogOffset from, size_t bytes_max) {
  const CommitLog& log = deps_.commit_log;
  const LogOffset end = log.appended();
  if (from == end) return Bytes();
  const auto segment = from < end ? log.Find(from) : nullptr;
  if (segment == nullptr) {
    return Status(StatusCode::kNotFound, StrCat("log offset ", from.value, " is not within the log, [",
                                                log.min().value, ", ", end.value, ")"));
  }
  const int64_t left = std::min(segment->end(), end) - from;
  return log.Read(from, static_cast<size_t>(std::min<int64_t>(left, static_cast<int64_t>(bytes_max))));
}

bool Replication::CanReadFromMemory(LogOffset from) {
  return deps_.commit_log.CanReadByReference(from, deps_.commit_log.appended());
}

void Replication::MarkReplicated() {
  if (marked_replicated_.load() || marked_replicated_.exchange(true)) return;
  (void)deps_.executors.disk->Post([this] {
    FileSystem& files = deps_.env.files();
    const std::string path = PathOf(deps_.options.root, StoreFile::kReplicated);
    if (files.Exists(path)) return;
    Status status = files.Open(path, OpenMode::kCreate).status();
    if (status.ok()) status = files.SyncDirectory(DirectoryOf(path));
    if (status.fatal()) deps_.write_state.Fail(status);
    marked_replicated_.store(status.ok());
  });
}

void Replication::SetReplicaProgress(const ReplicaProgress& progress) {
  if (progress.in_sync > 1) MarkReplicated();
  if (deps_.commit_log.ExchangeDeliverable(progress.deliverable) < progress.deliverable)
    deps_.dispatcher.Signal();
  deps_.writes.acks().Set(progress);
}

void Replication::AppendReplica(ReplicaChunk chunk, Completion<LogOffset> done) {
  if (role() != LogRole::kFollower || busy_.load()) {
    done(Status(StatusCode::kFailedPrecondition,
                "cannot append replicated records: this store is not a follower or is resyncing"));
    return;
  }
  MarkReplicated();
  deps_.writes.AppendReplica(std::move(chunk), std::move(done));
}

LogOffset Replication::ackable() const {
  const bool sync = deps_.options.flush_mode == FlushMode::kSync;
  return sync ? deps_.commit_log.flushed() : deps_.commit_log.appended();
}

Result<LogOffset> Replication::FindRecordBeforeEnd(int64_t distance) {
  const CommitLog& log = deps_.commit_log;
  const LogOffset end = log.appended();
  const LogOffset wanted = end - distance;
  if (wanted <= log.min()) return log.min();
  const auto segment = log.Find(wanted);
  if (segment == nullptr) return log.min();
  const LogOffset limit = std::min(segment->end(), end);
  // Reads instead of mapping, because a bad sector anywhere in the segment would raise a signal.
  std::string window;
  LogOffset window_begin = segment->begin();
  LogOffset last = segment->begin();
  int64_t last_bytes = 0;
  for (LogOffset at = last; at <= wanted;) {
    if (at + static_cast<int64_t>(kRecordPeekBytes) > window_begin + std::ssize(window)) {
      window_begin = at;
      window.resize(static_cast<size_t>(std::min(kWalkWindowBytes, limit - at)));
      if (Status s = segment->Read(at, window); !s.ok()) return s;
    }
    const auto peek = PeekRecord(std::string_view(window).substr(static_cast<size_t>(at - window_begin)));
    if (!peek.ok() || peek->total_bytes <= 0 || !(peek->IsMessage() || peek->IsFiller())) break;
    if (peek->IsFiller()) return at;
    last_bytes = peek->total_bytes;
    last = std::exchange(at, at + last_bytes);
  }
  window.resize(static_cast<size_t>(std::min(last_bytes, limit - last)));
  if (Status s = segment->Read(last, window); !s.ok()) return s;
  // An earlier record is just as usable as a corrupt one, which would differ from the leader's.
  const auto record = DecodeMessage(window, BodyCheck::kTrust);
  return record.ok() && record->log_offset == last ? last : FindRecordBeforeEnd(end - last + 1);
}

void Replication::Truncate(LogOffset to, LogOffset last_record, Completion<Done> done) {
  BeginTruncation({{.to = to, .last = {last_record, {}}, .discard_all = false}, std::move(done)});
}

void Replication::ResetTo(LogOffset begin, Completion<Done> done) {
  BeginTruncation({{.to = begin, .last = {begin, {}}, .discard_all = true}, std::move(done)});
}

void Replication::BeginTruncation(Truncation truncation) {
  const CommitLog& log = deps_.commit_log;
  const bool legal = truncation.discard_all ? truncation.to.value % log.segment_bytes() == 0
                                            : truncation.to >= log.min() && truncation.to <= log.appended();
  if (!legal) {
    truncation.done(
        Status(StatusCode::kInvalidArgument, StrCat("cannot truncate the log at ", truncation.to.value)));
    return;
  }
  if (deps_.write_state.failed()) {
    truncation.done(deps_.write_state.failure());
    return;
  }
  if (role() != LogRole::kFollower || busy_.exchange(true)) {
    truncation.done(Status(
        StatusCode::kFailedPrecondition,
        "cannot truncate: this store is not a follower, or a truncation or role change is in progress"));
    return;
  }
  deps_.writes.FailPendingChunks(Status(StatusCode::kCancelled, "the log is being truncated"));
  auto shared = std::make_shared<Truncation>(std::move(truncation));
  // Appends have stopped, so `flushed` will reach the end of the log.
  deps_.writes.flusher().FlushAll(
      [this, shared] { (void)deps_.executors.dispatch->Post([this, shared] { PauseDispatch(shared); }); });
}

void Replication::PauseDispatch(std::shared_ptr<Truncation> truncation) {
  deps_.dispatcher.Pause();
  (void)deps_.executors.disk->Post([this, truncation] { TruncateSegments(truncation); });
}

Result<std::optional<TailBackup>> Replication::MaybeBackUpTail(const Truncation& truncation) {
  const int64_t bytes = deps_.commit_log.appended() - truncation.to;
  if (truncation.discard_all || bytes == 0) return std::optional<TailBackup>();
  if (!deps_.retention.HasSpaceFor(bytes)) {
    deps_.env.log().Error(
        "not backing up the truncated log tail: disk usage would exceed diskMaxUsedSpaceRatio",
        {{"from", truncation.to.value}, {"bytes", bytes}});
    return std::optional<TailBackup>();
  }
  auto backup = BackUpTail(deps_.env.files(), deps_.options.root, deps_.commit_log, truncation.to,
                           deps_.commit_log.appended(), deps_.env.clock().WallMillis());
  if (!backup.ok()) return backup.status();
  deps_.env.log().Warn(
      "backed up the truncated log tail; read it with mqstore dump DIRECTORY --from-offset FROM",
      {{"directory", backup->directory}, {"from", truncation.to.value}, {"bytes", bytes}});
  return std::optional(*std::move(backup));
}

// The epoch if no record stays or it cannot be read, which only makes a recovery trust less.
WallTime Replication::LastKeptStoreTime(const Truncation& truncation) const {
  if (truncation.last.log_offset >= truncation.to) return {};
  LogScanner scanner(deps_.commit_log, truncation.last.log_offset, LogScanner::BodyChecks::kTrust);
  const bool kept = scanner.Next() == LogScanner::Found::kRecord && scanner.position() <= truncation.to;
  return kept ? scanner.record().store_time : WallTime{};
}

void Replication::TruncateSegments(const std::shared_ptr<Truncation>& truncation) {
  const auto backup = deps_.write_state.failed()
                          ? Result<std::optional<TailBackup>>(deps_.write_state.failure())
                          : MaybeBackUpTail(*truncation);
  truncation->last.store_time = LastKeptStoreTime(*truncation);
  Status status = backup.ok() ? deps_.checkpointer.BeginTruncation(*truncation) : backup.status();
  generation_.fetch_add(1, std::memory_order_acq_rel);
  deps_.writes.acks().FailAll(
      Status(StatusCode::kUnknown, "the log was truncated before the record was replicated"));
  if (status.ok()) {
    // Saved before the log is truncated. A crash in between leaves the ranges too short, which only means
    // that a few records are not checked.
    deps_.crc_ranges.Clip(deps_.commit_log.min(), truncation->to, truncation->last.log_offset);
    if (truncation->discard_all) deps_.crc_ranges = CrcRanges();
    status = deps_.crc_ranges.Save(deps_.env.files(), deps_.options.root);
  }
  if (status.ok()) {
    status = truncation->discard_all ? deps_.commit_log.ResetTo(truncation->to)
                                     : deps_.commit_log.Truncate(truncation->to);
  }
  if (status.ok()) deps_.writes.acks().LowerReplicated(truncation->to);
  // Nothing was truncated, and the next attempt creates its own backup.
  if (!status.ok() && !status.fatal() && backup.ok() && backup->has_value()) {
    (void)RemoveTailBackup(deps_.env.files(), **backup);
  }
  // Queues and index may now point to a deleted part of the log, so the store must stop.
  if (status.fatal()) deps_.write_state.Fail(status);
  if (!deps_.write_state.failed()) deps_.writes.PrepareSpareSegment();
  (void)deps_.executors.dispatch->Post([this, truncation, status] {
    if (status.ok()) {
      TruncateQueuesAndIndex(truncation);
    } else {
      FinishTruncation(truncation, status);
    }
  });
}

void Replication::TruncateQueuesAndIndex(const std::shared_ptr<Truncation>& truncation) {
  Status status = deps_.topics.Clip(truncation->to);
  if (status.ok()) status = deps_.dispatcher.Truncate(*truncation);
  if (status.ok()) status = deps_.catalogs.Reload();
  // The log is already truncated, so a retry would not truncate the queues.
  if (!status.ok()) deps_.write_state.Fail(status);
  FinishTruncation(truncation, status.WithFatal());
}

void Replication::FinishTruncation(const std::shared_ptr<Truncation>& truncation, const Status& status) {
  deps_.dispatcher.Resume();
  deps_.checkpointer.EndTruncation();
  // After a failure, the next startup rebuilds the queues from the log.
  if (!deps_.write_state.failed()) deps_.checkpointer.Write([](const Result<Done>&) {});
  busy_.store(false);
  if (status.ok()) {
    truncation->done(Done{});
  } else {
    truncation->done(status.Annotate(StrCat("truncate the log at ", truncation->to.value)));
  }
}

void Replication::DropTopic(const std::string& topic, LogOffset below, Completion<Done> done) {
  auto drop = [this, topic, below] {
    // A slave repeats the calls that are still waiting, and each deletion costs several syncs.
    const bool repeated = deps_.topics.tombstones().deleted.TombstoneOffset(topic) == below;
    return repeated && !deps_.queues.Has(topic) ? Status() : deps_.topics.Delete(topic, below);
  };
  ApplyLeaderChange(std::move(drop), std::move(done));
}

void Replication::PurgeTopic(const std::string& topic, LogOffset below, Completion<Done> done) {
  if (below > deps_.commit_log.appended()) {
    return done(Status(StatusCode::kFailedPrecondition, "the log has not reached the purge offset yet"));
  }
  ApplyLeaderChange([this, topic, below] { return deps_.topics.Purge(topic, below); }, std::move(done));
}

ExpiredQueues Replication::ListExpiredQueues(LogOffset below, std::string_view after_topic,
                                             size_t count) const {
  ExpiredQueues expired{std::max(below, deps_.commit_log.min()), {}};
  size_t listed = 0;
  for (const auto& queue : deps_.queues.All()) {
    if (queue->topic() <= after_topic) continue;
    if (listed >= count && !expired.ends.contains(queue->topic())) break;
    // Read the queue offset before the log offset, because a message may arrive in between.
    const QueueOffset end = queue->range().max;
    if (end.value == 0 || queue->bounds().end_log_offset > expired.log_begin) continue;
    expired.ends[queue->topic()][queue->id()] = end.value;
    ++listed;
  }
  return expired;
}

Status Replication::AddExpiredQueues(ExpiredQueues expired) {
  const CommitLog& log = deps_.commit_log;
  if (!CanApplyLeaderChange() || log.appended() < expired.log_begin) {
    return {StatusCode::kFailedPrecondition,
            "this store is not following the leader or has not reached the start of the leader's log yet"};
  }
  if (expired.ends.empty()) return {};
  auto add = [this, &log, ends = std::move(expired.ends)] {
    // A log that starts at 0 still contains every record.
    if (log.min().value == 0) return Status();
    for (const auto& [topic, queues] : ends) {
      for (const auto& [id, end] : queues) deps_.queues.AddExpiredQueue(topic, id, {end}, log.min());
    }
    deps_.checkpointer.Write([](const Result<Done>&) {});
    return Status();
  };
  ApplyLeaderChange(std::move(add), [](const Result<Done>&) {});
  return {};
}

void Replication::ApplyLeaderChange(UniqueFunction<Status()> change, Completion<Done> done) {
  if (!CanApplyLeaderChange()) {
    done(Status(StatusCode::kFailedPrecondition,
                "cannot apply the leader's topic change: this store is not a follower or is resyncing"));
    return;
  }
  deps_.dispatcher.RunAt(
      deps_.commit_log.appended(),
      [this, start_generation = generation(), change = std::move(change),
       d = std::move(done)]() mutable -> Status {
        if (generation() != start_generation) {
          d(Status(StatusCode::kFailedPrecondition, "the log was truncated in the meantime"));
          return {};
        }
        if (Status s = deps_.write_state.failed() ? deps_.write_state.failure() : change(); !s.ok()) {
          // The change is retried if the disk is full, so `done` is not called yet.
          if (d && s.code() != StatusCode::kResourceExhausted) d(s);
          return s;
        }
        d(Done{});
        return {};
      });
}

void Replication::Confirm(LogOffset offset) {
  if (offset <= deps_.commit_log.confirmed()) return;
  deps_.commit_log.SetConfirmed(offset);
  deps_.dispatcher.Signal();
}

// --- roles

void Replication::ChangeRole(LogRole role, Completion<Done> done) {
  if (busy_.exchange(true)) {
    done(Status(StatusCode::kFailedPrecondition, "a truncation or role change is already in progress"));
    return;
  }
  auto change = std::make_shared<RoleChange>();
  change->role = role;
  change->done = std::move(done);
  if (this->role() == role) return FinishRoleChange(change);
  if (role == LogRole::kFollower) {
    deps_.writes.BecomeFollower();
  } else {
    deps_.writes.FailPendingChunks(Status(StatusCode::kCancelled, "this store is now the leader"));
  }
  (void)deps_.executors.disk->Post([this, change] { AwaitIdle(change); });
}

void Replication::AwaitIdle(const std::shared_ptr<RoleChange>& change) {
  if (!deps_.writes.idle()) {
    idle_timer_ = deps_.executors.disk->PostAt(deps_.env.clock().Monotonic() + kIdlePollInterval,
                                               [this, change] { AwaitIdle(change); });
    return;
  }
  // Posted to the log executor so that it runs after any write in progress.
  (void)deps_.executors.log->Post([this, change] {
    deps_.writes.flusher().FlushAll([this, change] {
      if (deps_.write_state.failed()) {
        change->status = deps_.write_state.failure();
        return FinishRoleChange(change);
      }
      deps_.commit_log.AllowUnconfirmedUpTo(deps_.commit_log.appended());
      deps_.dispatcher.RunAt(deps_.commit_log.appended(), [this, change] {
        ApplyRole(change);
        return Status();
      });
    });
  });
}

void Replication::ApplyRole(const std::shared_ptr<RoleChange>& change) {
  if (change->role == LogRole::kLeader) {
    (void)deps_.executors.log->Post([this, change] {
      deps_.writes.BecomeLeader();
      FinishRoleChange(change);
    });
    return;
  }
  deps_.writes.acks().FailAll(Status(StatusCode::kUnknown, "this broker is no longer the leader"));
  (void)deps_.executors.disk->Post(
      [this, change, last = deps_.dispatcher.last().log_offset] { CloseCrcRange(change, last); });
}

// From now on records come from the leader, which may write them without record CRCs.
void Replication::CloseCrcRange(const std::shared_ptr<RoleChange>& change, LogOffset last_record) {
  deps_.crc_ranges.Close(deps_.commit_log.appended(), last_record);
  change->status = deps_.crc_ranges.Save(deps_.env.files(), deps_.options.root);
  FinishRoleChange(change);
}

void Replication::FinishRoleChange(const std::shared_ptr<RoleChange>& change) {
  if (!change->status.ok() && change->role == LogRole::kFollower) {
    // The change failed, so this store remains the leader.
    deps_.writes.ResumeLeading();
  }
  busy_.store(false);
  if (change->status.ok()) {
    change->done(Done{});
  } else {
    change->done(change->status.Annotate("change the role of the log"));
  }
}

}  // namespace orbitmq::store
