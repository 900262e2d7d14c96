// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/checkpointer.h"

#include <algorithm>

#include "common/env/exhausted_resource.h"
#include "common/message/names.h"

namespace orbitmq::store {
namespace {
// Files synced per step, so that preparing a segment never waits long behind a checkpoint of many queues.
constexpr int kFilesPerStep = 16;
// With at least this many files, syncing the entire file system is cheaper than syncing each file.
constexpr size_t kSyncAllFilesMin = 2048;
constexpr size_t kTailsPerStep = 256;

bool IsLightQueueFile(const std::string& path) {
  const std::string topic = DirectoryOf(DirectoryOf(path));
  return IsLightQueue(std::string_view(topic).substr(topic.rfind('/') + 1));
}
}  // namespace

void Checkpointer::Start() { ArmTimer(); }

void Checkpointer::ArmTimer() {
  timer_ = deps_.disk_executor.PostAt(deps_.clock.Monotonic() + deps_.options.checkpoint_interval, [this] {
    if (!busy_ && deps_.commit_log.dispatched() != saved_dispatched_ && !deps_.write_state.failed())
      BeginCheckpoint();
    ArmTimer();
  });
}

void Checkpointer::Write(Completion<Done> done) {
  (void)deps_.disk_executor.Post([this, d = std::move(done)]() mutable {
    next_callbacks_.push_back(std::move(d));
    if (!busy_) BeginCheckpoint();
  });
}

Status Checkpointer::BeginTruncation(const Dispatcher::LogTruncation& truncation) {
  CHECK_ON(deps_.disk_executor);
  truncating_.store(true);
  file_.Invalidate();
  saved_dispatched_ = {-1};
  synced_below_ = std::min(synced_below_, truncation.to);
  const LogOffset kept = truncation.discard_all ? LogOffset{0} : truncation.to;
  if (Status s = deps_.flusher.mark().Set(kept); !s.ok()) return s;
  if (Status s = DropExactCheckpoint(deps_.files, deps_.options.root); !s.ok()) return s;
  ApacheCheckpoint next = apache_checkpoint_.WithoutQueuesAndIndex();
  next.physic_time_ms = std::min(next.physic_time_ms, ToEpochMillis(truncation.last.store_time));
  if (truncation.discard_all) next.logics_log_offset = ApacheCheckpoint::kQueuesDiscarded;
  if (Status s = SaveApacheCheckpoint(deps_.files, deps_.options.root, next); !s.ok()) return s;
  apache_checkpoint_ = next;
  return {};
}

void Checkpointer::EndTruncation() {
  NotifyQueuesRemoved();
  truncating_.store(false);
}

void Checkpointer::BeginCheckpoint() {
  CHECK_ON(deps_.disk_executor);
  ORBITMQ_CHECK(!busy_, "one checkpoint is written at a time");
  busy_ = true;
  current_callbacks_ = std::exchange(next_callbacks_, {});
  (void)deps_.dispatch_executor.Post(
      [this, full = file_.needs_full()] { WriteOutTails(full, deps_.queues.dirty_count() / kTailsPerStep); });
}

void Checkpointer::WriteOutTails(bool full, size_t steps) {
  CHECK_ON(deps_.dispatch_executor);
  const size_t count = steps == 0 ? SIZE_MAX : kTailsPerStep;
  Status status = deps_.write_state.failed() ? deps_.write_state.failure() : Status();
  if (status.ok()) status = deps_.dispatcher.WriteOut(count, IndexFile::WriteMode::kAll).status();
  // Without space for the index, still sync the queues, which lets retention free some.
  if (ExhaustedResourceOf(status) == ExhaustedResource::kDiskSpace && deps_.queues.dirty_count() == 0) {
    CaptureBounds(full, status);
  } else if (!status.ok()) {
    (void)deps_.disk_executor.Post([this, status] { FinishCheckpoint(status); });
  } else if (steps > 0) {
    (void)deps_.dispatch_executor.Post([this, full, steps] { WriteOutTails(full, steps - 1); });
  } else {
    CaptureBounds(full, {});
  }
}

void Checkpointer::CaptureBounds(bool full, Status index_written) {
  capture_ = std::make_unique<Capture>();
  capture_->index_written = std::move(index_written);
  capture_->removals = removals_.load();
  capture_->full = full;
  ExactCheckpoint& exact = capture_->exact;
  exact.log_min = deps_.commit_log.min();
  exact.dispatched = deps_.commit_log.dispatched();
  exact.last_record = deps_.dispatcher.last().log_offset;
  exact.last_store_time_ms = ToEpochMillis(deps_.dispatcher.last().store_time);
  exact.index = deps_.index.position();
  deps_.queues.clock_setbacks().RemoveBelow(exact.log_min);
  exact.clock_setbacks = *deps_.queues.clock_setbacks().offsets();
  QueueTable::Changes changes = deps_.queues.TakeChanges();
  if (full) {
    for (const auto& queue : deps_.queues.All()) exact.AddEncoded(queue->bounds());
  } else {
    exact.removed_topics = std::move(changes.removed_topics);
    exact.queues = std::move(changes.queues);
  }
  capture_->unsynced = deps_.dispatcher.TakeUnsyncedFiles();
  deps_.flusher.FlushTo(exact.dispatched,
                        [this] { (void)deps_.disk_executor.Post([this] { SyncNextFiles(); }); });
}

Status Checkpointer::SyncFile(const std::string& path) {
  auto file = deps_.files.Open(path, OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  return (*file)->Sync();
}

// The captured changes were never saved, so the new checkpoint must be a full one.
void Checkpointer::CaptureAgain() {
  // Read before the post, after which capture_ belongs to the dispatch executor.
  auto unsynced = std::exchange(capture_, nullptr)->unsynced;
  (void)deps_.dispatch_executor.Post([this, unsynced = std::move(unsynced)]() mutable {
    deps_.dispatcher.AddUnsyncedFiles(std::move(unsynced));
    WriteOutTails(true, 0);
  });
}

// Syncs the entire file system of a tree of queues, if very many files are unsynced. Each tree may
// be missing, or a link to another disk.
Status Checkpointer::TrySyncFileSystem(StoreFile tree) {
  auto& [files, directories] = capture_->unsynced;
  if (files.size() + directories.size() < kSyncAllFilesMin) return {};
  const std::string root = PathOf(deps_.options.root, tree);
  const auto in_tree = [&root](const std::string& path) { return path.starts_with(root); };
  if (std::ranges::none_of(files, in_tree)) return {};
  const Status s = deps_.files.SyncAll(root);
  if (!s.ok()) return s.code() == StatusCode::kNotSupported ? Status() : s;
  std::erase_if(directories, in_tree);
  // Keep one deleted file, so that SyncNextFiles finds it missing and captures again.
  bool kept_one = false;
  std::erase_if(files, [&](const std::string& path) {
    return in_tree(path) &&
           (IsLightQueueFile(path) || deps_.files.Exists(path) || std::exchange(kept_one, true));
  });
  return {};
}

void Checkpointer::SyncNextFiles() {
  CHECK_ON(deps_.disk_executor);
  if (deps_.write_state.failed()) {
    FinishCheckpoint(deps_.write_state.failure());
    return;
  }
  auto& [files, directories] = capture_->unsynced;
  Status status = TrySyncFileSystem(StoreFile::kConsumeQueues);
  if (status.ok()) status = TrySyncFileSystem(StoreFile::kBatchConsumeQueues);
  for (int i = 0; status.ok() && i < kFilesPerStep && !files.empty(); ++i) {
    status = SyncFile(*files.begin());
    // Recovery repeats the removal of a light queue, which is too frequent to cost a full checkpoint.
    if (status.code() == StatusCode::kNotFound && IsLightQueueFile(*files.begin())) status = {};
    if (status.code() == StatusCode::kNotFound) {
      // The topic was deleted or the file expired in the meantime, so the queue's captured bounds are stale.
      files.erase(files.begin());
      CaptureAgain();
      return;
    }
    if (status.ok()) files.erase(files.begin());
  }
  if (!status.ok()) {
    // A file that could not be opened for lack of descriptors is unharmed, and the next checkpoint syncs it.
    if (status.fatal() || ExhaustedResourceOf(status) == ExhaustedResource::kNone)
      deps_.write_state.Fail(status);
    FinishCheckpoint(status);
    return;
  }
  if (files.empty()) {
    for (int i = 0; status.ok() && i < kFilesPerStep && !directories.empty(); ++i) {
      // The topic may have been deleted in the meantime.
      if (deps_.files.Exists(*directories.begin())) status = deps_.files.SyncDirectory(*directories.begin());
      if (status.code() == StatusCode::kNotFound) status = {};
      if (status.ok()) directories.erase(directories.begin());
    }
  }
  if (status.ok() && (!files.empty() || !directories.empty())) {
    (void)deps_.disk_executor.Post([this] { SyncNextFiles(); });
    return;
  }
  const auto stale = [this] { return truncating_.load() || capture_->removals != removals_.load(); };
  if (status.ok() && !stale() && QueueFilesSuffice()) synced_below_ = capture_->exact.dispatched;
  if (status.ok()) status = capture_->index_written;
  if (status.ok()) status = deps_.index.Sync();
  // mqstore takes a mark below the checkpoint for one that an older version has left stale.
  if (status.ok()) status = deps_.flusher.mark().Sync();
  // After a failed sync, a retry may succeed even though data was lost. This applies to directories too.
  if (status.fatal()) deps_.write_state.Fail(status);
  // A truncation since BeginCheckpoint has removed the file that an incremental checkpoint would extend.
  const bool savable = (capture_->full || !file_.needs_full()) && !stale();
  if (status.ok() && savable) status = Save();
  if (status.ok() && (!savable || stale())) {
    CaptureAgain();
    return;
  }
  FinishCheckpoint(status);
}

// Whether recovery finds the end of every queue in its files, if the checkpoint cannot be saved.
bool Checkpointer::QueueFilesSuffice() const {
  return !deps_.options.remove_expired_light_queues &&
         apache_checkpoint_.logics_log_offset != ApacheCheckpoint::kQueuesDiscarded;
}

Status Checkpointer::Save() {
  ExactCheckpoint& exact = capture_->exact;
  ApacheCheckpoint next = apache_checkpoint_;
  next.physic_time_ms = next.logics_time_ms = exact.last_store_time_ms;
  if (const int64_t indexed = exact.index.header.end_time_ms; indexed > 0) {
    next.index_time_ms = indexed + ApacheCheckpoint::kIndexLeadMs;
  }
  next.confirm_log_offset = exact.dispatched.value;
  next.logics_log_offset = exact.last_record.value;
  exact.apache_crcs = {CheckpointCrc(apache_checkpoint_), CheckpointCrc(next)};
  if (Status s = capture_->full ? file_.SaveFull(exact) : file_.Append(exact); !s.ok()) return s;
  if (Status s = SaveApacheCheckpoint(deps_.files, deps_.options.root, next); !s.ok()) return s;
  apache_checkpoint_ = next;
  synced_below_ = saved_dispatched_ = exact.dispatched;
  return {};
}

void Checkpointer::FinishCheckpoint(const Status& status) {
  CHECK_ON(deps_.disk_executor);
  if (!status.ok()) {
    file_.Invalidate();
    deps_.log.Warn("failed to write a checkpoint; a restart will scan from the previous one",
                   {{"status", status.ToString()}});
    if (capture_ != nullptr) {
      (void)deps_.dispatch_executor.Post([this, unsynced = std::move(capture_->unsynced)]() mutable {
        deps_.dispatcher.AddUnsyncedFiles(std::move(unsynced));
      });
    }
  }
  capture_.reset();
  busy_ = false;
  for (auto& done : std::exchange(current_callbacks_, {})) {
    if (status.ok()) {
      done(Done{});
    } else {
      done(status);
    }
  }
  if (!next_callbacks_.empty()) BeginCheckpoint();
}

}  // namespace orbitmq::store
