// SPDX-License-Identifier: Apache-2.0
#include "store/disk_store.h"

#include <algorithm>
#include <condition_variable>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "store/api/store_files.h"
#include "store/queue/unit_checker.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kSegmentBytesMin = 4096;
// XFS needs about 300 KiB of free space even to create an empty file, as a startup must. The lock file
// therefore holds this much beyond its end, which the next startup releases.
constexpr uint64_t kStartupReserveBytes = uint64_t{1} << 20;
// With less free space, a startup leaves the reserve to the files that the broker has yet to create.
constexpr uint64_t kStartupReserveFreeBytesMin = 16 * kStartupReserveBytes;

Status CheckOptions(const StoreOptions& options) {
  const auto reject = [](std::string_view what, int64_t value, int64_t minimum) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat(what, " is ", value, ", but must be at least ", minimum));
  };
  if (options.root.empty()) return {StatusCode::kInvalidArgument, "storePathRootDir is empty"};
  if (options.segment_bytes < kSegmentBytesMin) {
    return reject("mappedFileSizeCommitLog", options.segment_bytes, kSegmentBytesMin);
  }
  if (options.segment_bytes > INT32_MAX) {
    return {StatusCode::kInvalidArgument, "mappedFileSizeCommitLog must be at most 2147483647"};
  }
  if (options.queue_file_units < 1)
    return reject("mappedFileSizeConsumeQueue / 20", options.queue_file_units, 1);
  if (options.index_slots < 1) return reject("maxHashSlotNum", options.index_slots, 1);
  if (options.index_entries < 2) return reject("maxIndexNum", options.index_entries, 2);
  return {};
}

// If the disk is full, leaves the file empty and succeeds.
Status WriteSmallFile(FileSystem& files, const std::string& path, std::string_view text) {
  auto file = files.Open(path, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  if (Status s = (*file)->Truncate(0); !s.ok()) return s;
  const std::string_view pieces[] = {text};
  if (Status s = (*file)->WriteAt(0, pieces); !s.ok()) {
    if (s.code() != StatusCode::kResourceExhausted) return s;
    if (Status emptied = (*file)->Truncate(0); !emptied.ok()) return emptied;
  }
  return (*file)->Sync();
}

Status HoldStartupReserve(FileSystem& files, const std::string& root) {
  const auto lock = files.Open(PathOf(root, StoreFile::kLock), OpenMode::kReadWrite);
  return lock.ok() ? (*lock)->Allocate(kStartupReserveBytes) : lock.status();
}

Status ReleaseStartupReserve(FileSystem& files, const std::string& root) {
  const auto lock = files.Open(PathOf(root, StoreFile::kLock), OpenMode::kReadWrite);
  const Result<uint64_t> size = lock.ok() ? (*lock)->Size() : lock.status();
  return size.ok() ? (*lock)->Truncate(*size) : size.status();
}

// The log cannot tell where a queue ends that has no record in it. A new replica lacks such a queue, and a
// crash can lose its last units. It would then reuse offsets, and its next upload would replace its archive.
void AddArchivedQueues(const CatalogLog& catalogs, LogOffset log_min, const StoreOptions& options,
                       QueueTable& queues) {
  const auto catalog = catalogs.newest();
  const bool replicated = options.follower || options.needs_confirmation;
  // The queues may then end above their archives, until a later catalog covers the rest.
  if (replicated && catalog->end < log_min) return;
  for (const ArchivedQueue& queue : catalog->queues) {
    const auto& [topic, id] = queue.key;
    const QueueOffset end = std::max(queue.end, queue.gap_end);
    const auto local = queues.Find(topic, id);
    if ((local != nullptr && local->range().max >= end) || !catalogs.WithoutHidden(queue)) continue;
    if (queue.last < log_min) {
      queues.AddExpiredQueue(topic, id, end, log_min);
    } else {
      // A repair has removed its last record. Readers treat this unit like a filler.
      (void)queues.Put(topic, id, {{queue.last, kRemovedRecordBytes}, queue.end - 1},
                       QueueTable::Record::kSingle);
    }
  }
}

}  // namespace

std::vector<std::shared_ptr<const std::string>> MessageStore::LiteQueuesOf(std::string_view parent) const {
  const std::string prefix = LiteQueueName(parent, "");
  constexpr size_t kPageSize = 256;
  std::vector<std::shared_ptr<const std::string>> names;
  for (;;) {
    auto page = LiteQueuesAfter(names.empty() ? prefix : *names.back(), kPageSize);
    for (LiteQueueState& queue : page) {
      if (!queue.name->starts_with(prefix)) return names;
      names.push_back(std::move(queue.name));
    }
    if (page.size() < kPageSize) return names;
  }
}

std::vector<LiteQueueState> DiskStore::LiteQueuesAfter(std::string_view after, size_t count) const {
  std::vector<LiteQueueState> states;
  for (const auto& queue : queues_.LiteQueues(kLiteQueuePrefix, after, count))
    states.push_back({{queue, &queue->topic()}, queue->range(), queue->end_log_offset()});
  return states;
}

Result<std::unique_ptr<MessageStore>> MessageStore::Open(Env& env, StoreOptions options,
                                                         ArrivalListener on_arrival) {
  return DiskStore::Open(env, std::move(options), std::move(on_arrival));
}

Result<std::unique_ptr<MessageStore>> DiskStore::Open(Env& env, StoreOptions options,
                                                      ArrivalListener on_arrival) {
  if (Status s = CheckOptions(options); !s.ok()) return s;
  auto hours = ParseDeleteHours(options.delete_when);
  if (!hours.ok()) return hours.status();
  RetentionRules retention_rules{options.retention,       *std::move(hours),        options.disk_ratio_max,
                                 options.retention_bytes, options.delete_unexpired, options.keep_unread,
                                 options.clock_jump_delay};
  const std::string root = options.root;
  auto store =
      std::make_unique<DiskStore>(env, std::move(options), std::move(retention_rules), std::move(on_arrival));
  if (Status s = store->Start(); !s.ok()) return s.Annotate(StrCat("open the store ", root));
  return std::unique_ptr<MessageStore>(std::move(store));
}

DiskStore::DiskStore(Env& env, StoreOptions options, RetentionRules retention_rules,
                     ArrivalListener on_arrival)
    : env_(env),
      options_(std::move(options)),
      executors_(env, options_.flush_mode),
      write_state_(env.log(), [this] { return retention_.DescribeSpace(); }),
      repair_history_(env, *executors_.disk, options_.root),
      commit_log_(env.files(), env.log(), options_),
      queues_(env.files(), env.log(), commit_log_, options_),
      index_(env.files(), env.clock(), env.log(), options_,
             [this](const std::string& path) { repairer_.OnIndexUnreadable(path); }),
      topics_({env, options_, commit_log_, queues_, dispatcher_, checkpointer_,
               [this](const std::string& topic, LogOffset floor) { topic_expiry_.Hide(topic, floor); }}),
      catalogs_({commit_log_, queues_, [this](std::string_view topic) { return topics_.EmptiedAt(topic); },
                 [this] { return topics_.CopyOfDeleted(); }}),
      builder_(queues_, index_, topics_.tombstones().deleted, options_),
      write_path_({env, executors_, commit_log_, queues_, write_state_, options_, [this] { OnAppended(); },
                   [this] { OnFlushed(); }}),
      dispatcher_(
          {env.clock(), env.log(), *executors_.dispatch, commit_log_, queues_, index_, builder_, write_state_,
           options_, WithOwnListeners(std::move(on_arrival)), [this] { OnDispatched(); },
           [this](const TopicCommand& command, LogOffset at) { return topics_.Execute(command, at); }}),
      expiry_clock_(env, options_.root, options_.clock_jump_delay),
      topic_expiry_({env.clock(), expiry_clock_, *executors_.disk, commit_log_, queues_, catalogs_,
                     [this](const QueueKey& queue, QueueOffset at) { return reader_.StoreTimeAt(queue, at); },
                     [this] { return retention_.Usage(); }, [this] { return write_path_.role(); }, options_}),
      retention_({env.files(), env.clock(), expiry_clock_, env.log(), *executors_.disk, *executors_.dispatch,
                  commit_log_, queues_, index_, topic_expiry_, catalogs_, checkpointer_, write_state_,
                  repairer_, options_, [this] { write_path_.Signal(); },
                  [this] { return write_path_.role(); }, [this] { return reader_.has_failure(); }},
                 std::move(retention_rules)),
      closer_({env, *executors_.disk, commit_log_, write_path_, retention_, options_}),
      reader_({env.clock(), env.log(), *executors_.disk, commit_log_, queues_, index_, options_,
               [this](const QueueKey& queue, QueueOffset at) { repairer_.OnUnreadable(queue, at); }}),
      tiers_({env, *executors_.disk, *this, commit_log_, queues_, reader_, catalogs_, options_}),
      replication_({env, executors_, commit_log_, write_path_, dispatcher_, queues_, topics_, catalogs_,
                    checkpointer_, crc_ranges_, retention_, write_state_, options_}),
      checkpointer_({env.files(), env.clock(), env.log(), *executors_.dispatch, *executors_.disk, commit_log_,
                     queues_, index_, dispatcher_, write_path_.flusher(), write_state_, options_}),
      repairer_({env, *executors_.disk, *executors_.dispatch, commit_log_, queues_, index_, dispatcher_,
                 reader_, repair_history_, write_state_, options_,
                 [this] { return replication_.generation(); },
                 [this](std::string_view topic) { return topics_.EmptiedAt(topic); }}),
      close_task_(*executors_.disk, [this] { return CloseStep(); }) {}

ArrivalListener DiskStore::WithOwnListeners(ArrivalListener listener) {
  return [this, listener = std::move(listener)](const Arrival& arrival) mutable {
    if (arrival.queue.queue_id == kArchiveCatalogQueue && arrival.queue.topic == names::kMetadataTopic) {
      // A replica with an outdated catalog must not become master.
      if (Status loaded = catalogs_.Load(); !loaded.ok()) write_state_.Fail(loaded);
      AddArchivedQueues(catalogs_, commit_log_.min(), options_, queues_);
    }
    closer_.OnMessage(arrival.store_time);
    if (listener) listener(arrival);
  };
}

DiskStore::~DiskStore() {
  tiers_.Stop();
  executors_.Stop();
  close_state_ = CloseState::kClosed;  // The checkpointer may still hold a callback from Close.
  write_path_.FailAllPending();
}

Status DiskStore::AcquireLock() {
  FileSystem& files = env_.files();
  const std::string path = PathOf(options_.root, StoreFile::kLock);
  if (Status s = CreateDirectoriesDurably(files, options_.root); !s.ok()) return s;
  auto lock = files.Lock(path);
  if (!lock.ok()) {
    if (lock.status().code() != StatusCode::kAlreadyExists) return lock.status();
    return lock.status().Annotate(StrCat("Lock failed, MQ already started: another broker uses ", path,
                                         "; stop it or choose another storePathRootDir"));
  }
  lock_ = *std::move(lock);
  return {};
}

// The `abort` file exists while the broker runs, so the next startup can detect a crash. The CRC ranges file
// is written first, and its open range is valid only if `abort` and `lock` contain its token. If the disk is
// too full for any of the three files, only record CRC checking is lost.
Status DiskStore::BeginSession(CrcRanges ranges) {
  crc_ranges_ = std::move(ranges);
  uint64_t token = 0;
  // A follower's records come from its leader, which may write them without record CRCs.
  if (options_.record_crc == RecordCrc::kWhole && !options_.follower) {
    Random random = env_.NewRandom("store-session");
    while (token == 0) token = random.Next();
    crc_ranges_.Open(commit_log_.appended(), token);
  }
  if (token != 0 || env_.files().Exists(PathOf(options_.root, StoreFile::kRecordCrcRanges))) {
    const Status saved = crc_ranges_.Save(env_.files(), options_.root);
    if (!saved.ok()) {
      if (saved.code() != StatusCode::kResourceExhausted) return saved;
      if (Status s = CrcRanges::RemoveFile(env_.files(), options_.root); !s.ok()) return s;
      token = 0;
    }
  }
  const std::string text = AbortFileText(env_.identity(), token);
  if (Status s = WriteSmallFile(env_.files(), PathOf(options_.root, StoreFile::kAbort), text); !s.ok())
    return s;
  if (Status s = env_.files().SyncDirectory(options_.root); !s.ok()) return s;
  // Written after `abort`: a crash between the two must not look like a clean shutdown.
  return WriteSmallFile(env_.files(), PathOf(options_.root, StoreFile::kLock),
                        CrcRanges::LockFileText(token));
}

Status DiskStore::Start() {
  if (Status s = AcquireLock(); !s.ok()) return s;
  (void)ReleaseStartupReserve(env_.files(), options_.root);  // The step that needs it reports the error.
  if (env_.files().Exists(PathOf(options_.root, StoreFile::kRestoreIncomplete))) {
    return {StatusCode::kFailedPrecondition,
            "a restore into this directory was interrupted; run mqstore restore again"};
  }
  repair_history_.Load();
  const WallTime failed_at = repair_history_.summaries()[static_cast<size_t>(RepairKind::kRestart)].last_time;
  TopicCleaner::Tombstones& tombstones = topics_.tombstones();
  Recovery recovery({env_.files(), env_.clock(), env_.log(), options_, commit_log_, queues_, index_,
                     tombstones.deleted, tombstones.purged, builder_, env_.identity().boot_id, failed_at});
  auto outcome = recovery.Run();
  if (!outcome.ok()) return outcome.status();
  if (Status s = retention_.Load(); !s.ok()) return s;
  if (Status s = catalogs_.Load(); !s.ok()) return s;
  topics_.Publish();
  AddArchivedQueues(catalogs_, commit_log_.min(), options_, queues_);
  for (const auto& [key, end, record] : options_.removed_queue_ends) {
    (void)queues_.Put(key.topic, key.queue_id, {{record, kRemovedRecordBytes}, end - 1},
                      QueueTable::Record::kSingle);
  }
  recovery_ = outcome->report;
  dispatcher_.StartFrom(outcome->last_dispatched);
  const WallTime newest = outcome->last_dispatched.store_time;
  expiry_clock_.Load(newest == WallTime{} ? std::nullopt : std::optional(newest));
  closer_.OnMessage(newest);
  dispatcher_.AddUnsyncedFiles(std::move(outcome->unsynced));
  if (!BugInjected(Bug::kForgetQueueOffsets)) write_path_.LoadQueueOffsets();
  for (const auto& queue : queues_.All()) queue->MarkOpened();
  if (Status s = BeginSession(std::move(outcome->crc_ranges)); !s.ok()) return s;
  if (Status s = write_path_.flusher().mark().Set(recovery_.log_end); !s.ok()) return s;
  if (const auto space = env_.files().Space(options_.root);
      space.ok() && space->free_bytes >= kStartupReserveFreeBytesMin)
    (void)HoldStartupReserve(env_.files(), options_.root);
  reader_.StartFrom(crc_ranges_);
  checkpointer_.StartFrom(outcome->apache_checkpoint, recovery_.scan_begin);
  if (!outcome->disk_full.ok()) {
    write_state_.Pause(
        outcome->disk_full.Annotate("index and consume queue writes are waiting for disk space"));
  }
  opened_at_ = env_.clock().Wall();
  (void)executors_.sync.Post([this] { write_path_.flusher().Start(); });
  (void)executors_.dispatch->Post([this] { dispatcher_.Start(); });
  (void)executors_.disk->Post([this] {
    write_path_.PrepareSpareSegment();
    retention_.Start();
    closer_.Start();
    checkpointer_.Start();
    repairer_.Start();
  });
  // Checkpoint the recovered state so that the next startup does not repeat the scan.
  checkpointer_.Write([](const Result<Done>&) {});
  return {};
}

QueueSlice DiskStore::Read(const QueueKey& queue, QueueOffset from, const ReadLimits& limits,
                           const MessageFilter* filter) {
  return *tiers_.Read({queue, from, limits, filter, StoreReader::ReadMode::kDisk});
}

std::optional<QueueSlice> DiskStore::ReadInMemory(const QueueKey& queue, QueueOffset from,
                                                  const ReadLimits& limits, const MessageFilter* filter) {
  return tiers_.Read({queue, from, limits, filter, StoreReader::ReadMode::kMemory});
}

std::vector<QueueUnit> DiskStore::ReadUnits(const QueueKey& queue, QueueOffset from, size_t count) {
  const auto found = queues_.Find(queue.topic, queue.queue_id);
  if (found == nullptr) return {};
  const QueueOffset end = found->range().max;
  auto units = found->Read(from, count);
  // The reader reports the failure, at which a service would otherwise wait unnoticed.
  if (units.empty() && from < end)
    (void)reader_.Read({queue, from, {.messages_max = 1}, nullptr, StoreReader::ReadMode::kDisk});
  return units;
}

Status DiskStore::readable() const {
  const Status failure = reader_.lasting_failure();
  return failure.ok() ? repairer_.log_health() : failure;
}

QueueOffset DiskStore::OffsetAtTime(const QueueKey& queue, WallTime time, TimeBoundary boundary) {
  return reader_.OffsetAtTime(queue, time, boundary);
}

Result<QueueOffset> DiskStore::FirstOffsetFrom(const QueueKey& queue, LogOffset position) {
  const auto found = queues_.Find(queue.topic, queue.queue_id);
  return found == nullptr ? QueueOffset{0} : UnitChecker(*found).FirstConfirmedFrom(position);
}

OffsetRange DiskStore::DeletedFrom(const QueueKey& queue, LogOffset position) {
  const auto found = queues_.Find(queue.topic, queue.queue_id);
  return found == nullptr ? OffsetRange{} : UnitChecker(*found).HiddenFrom(position, commit_log_.min());
}

std::optional<WallTime> DiskStore::StoreTimeAt(const QueueKey& queue, QueueOffset offset) {
  return tiers_.StoreTimeAt(queue, offset);
}

// Reads the lowest watermark first, so that the ordering invariants hold for the result even though other
// threads raise the watermarks concurrently.
Watermarks DiskStore::watermarks() const {
  Watermarks current;
  current.min = commit_log_.min();
  current.confirmed = commit_log_.confirmed();
  current.dispatched = commit_log_.dispatched();
  current.visible = commit_log_.visible();
  current.flushed = commit_log_.flushed();
  current.appended = commit_log_.appended();
  return current;
}

std::vector<QueueKey> DiskStore::Queues() const {
  std::vector<QueueKey> keys;
  for (const auto& queue : queues_.All()) keys.push_back(queue->key());
  return keys;
}

// The deletion is ordered with the log: earlier records belong to the old topic, and later ones restart at
// queue offset 0.
void DiskStore::DeleteTopic(const std::string& topic, Completion<Done> done) {
  ChangeTopic([this, topic] { write_path_.queue_offsets().RemoveTopic(topic); },
              [this, topic](LogOffset end) { return topics_.Delete(topic, end); }, std::move(done));
}

void DiskStore::PurgeTopic(const std::string& topic, Completion<Done> done) {
  ChangeTopic([] {}, [this, topic](LogOffset end) { return topics_.Purge(topic, end); }, std::move(done));
}

void DiskStore::ChangeTopic(Task on_log_executor, UniqueFunction<Status(LogOffset end)> change,
                            Completion<Done> done) {
  if (Status s = write_state_.Check(DiskBudget::kIncludeReserve); !s.ok()) return done(s);
  deletions_in_flight_.fetch_add(1);
  (void)executors_.log->Post([this, on_log_executor = std::move(on_log_executor), change = std::move(change),
                              d = std::move(done)]() mutable {
    on_log_executor();
    const LogOffset end = commit_log_.appended();
    dispatcher_.RunAt(end, [this, end, change = std::move(change), d = std::move(d)]() mutable {
      if (Status s = write_state_.failed() ? write_state_.failure() : change(end); !s.ok()) {
        // The change is retried if the disk is full, so `done` is not called yet.
        if (d && s.code() != StatusCode::kResourceExhausted) d(s);
        return s;
      }
      deletions_in_flight_.fetch_sub(1);
      if (write_state_.closing()) close_task_.Signal();
      d(Done{});
      return Status();
    });
  });
}

void DiskStore::DeleteExpired() {
  (void)executors_.disk->Post([this] { retention_.DeleteExpired(); });
}

void DiskStore::SetRetentionRules(RetentionRules rules) { retention_.SetRules(std::move(rules)); }

void DiskStore::AddDeletionListener(std::string name, DeletionListener listener) {
  (void)executors_.disk->Post([this, name = std::move(name), l = std::move(listener)]() mutable {
    retention_.AddListener(name, std::move(l));
  });
}

MessageStore::Stats DiskStore::stats() const {
  Stats stats;
  write_path_.AddStats(stats);
  stats.dispatch_behind_bytes = std::max<int64_t>(0, commit_log_.visible() - commit_log_.dispatched());
  stats.segment_count = static_cast<int64_t>(commit_log_.segments()->size());
  stats.disk_used_ratio = retention_.log_used_ratio();
  stats.root_disk_used_ratio = retention_.root_used_ratio();
  stats.disk_limited_ratio = retention_.limited_ratio();
  stats.disk_reserve_bytes = retention_.reserve_bytes();
  stats.clock = expiry_clock_.lead();
  stats.opened_at = opened_at_;
  stats.log_holder = retention_.holder();
  return stats;
}

void DiskStore::OnAppended() {
  replication_.NotifyProgress();
  if (commit_log_.dispatched() < commit_log_.visible()) dispatcher_.Signal();
  if (write_state_.closing()) close_task_.Signal();
}

void DiskStore::OnFlushed() {
  replication_.NotifyProgress();
  dispatcher_.Signal();
  if (write_state_.closing()) close_task_.Signal();
}

void DiskStore::OnDispatched() {
  write_path_.OnDispatched();
  if (write_state_.closing()) close_task_.Signal();
}

Status DiskStore::Close(Duration deadline) {
  struct Waiting {
    std::mutex mutex;
    std::condition_variable changed;
    std::optional<Status> result;
  };
  auto waiting = std::make_shared<Waiting>();
  CloseAsync(deadline, [waiting](Result<Done> result) {
    const std::lock_guard<std::mutex> lock(waiting->mutex);
    waiting->result = result.ok() ? Status() : result.status();
    waiting->changed.notify_all();
  });
  std::unique_lock<std::mutex> lock(waiting->mutex);
  waiting->changed.wait(lock, [&waiting] { return waiting->result.has_value(); });
  // See OnCloseDeadline. The callers of this method rely on the checkpoint.
  if (waiting->result->ok() && lock_ != nullptr)
    return {StatusCode::kTimeout, "timed out writing the queues"};
  return *waiting->result;
}

void DiskStore::CloseAsync(Duration deadline, Completion<Done> done) {
  write_state_.SetClosing();
  (void)executors_.disk->Post([this, deadline, d = std::move(done)]() mutable {
    if (close_state_ != CloseState::kOpen) {
      d(Status(StatusCode::kFailedPrecondition, "the store is already closed or closing"));
      return;
    }
    close_state_ = CloseState::kDraining;
    commit_log_.AllowUnconfirmedUpTo({INT64_MAX});
    close_done_ = std::move(d);
    close_timer_ =
        executors_.disk->PostAt(env_.clock().Monotonic() + deadline, [this] { OnCloseDeadline(); });
    write_path_.flusher().Signal();
    dispatcher_.Signal();
    write_path_.Signal();
    close_task_.Signal();
  });
}

// The files of 100,000 new queues take longer than any deadline, but recovery derives them from the log.
// The store stays locked, because their writes continue.
void DiskStore::OnCloseDeadline() {
  if (write_state_.failed() || write_state_.paused() || !write_path_.idle() ||
      deletions_in_flight_.load() > 0 || commit_log_.flushed() < commit_log_.appended()) {
    return FinishClose(
        {StatusCode::kTimeout, "timed out draining the store; the next startup will run crash recovery"});
  }
  close_state_ = CloseState::kClosed;
  env_.log().Warn("the log is on disk, but its queues are not yet; the next startup completes them",
                  {{"log_end", commit_log_.appended().value}});
  close_done_(Done{});
}

Progress DiskStore::CloseStep() {
  if (close_state_ != CloseState::kDraining) return Progress::kIdle;
  if (write_state_.failed()) {
    FinishClose(write_state_.failure());
    return Progress::kIdle;
  }
  if (!write_path_.idle()) return Progress::kIdle;
  if (commit_log_.flushed() < commit_log_.appended()) {
    write_path_.flusher().Signal();
    return Progress::kIdle;
  }
  if (commit_log_.dispatched() < commit_log_.appended() || deletions_in_flight_.load() > 0 ||
      !queues_.stale_units_cleared()) {
    dispatcher_.Signal();
    return Progress::kIdle;
  }
  close_state_ = CloseState::kCheckpoint;
  checkpointer_.Write(
      [this](Result<Done> written) { FinishClose(written.ok() ? MarkCleanShutdown() : written.status()); });
  return Progress::kIdle;
}

Status DiskStore::MarkCleanShutdown() {
  if (options_.record_crc == RecordCrc::kWhole && !options_.follower) {
    crc_ranges_.Close(commit_log_.appended(), dispatcher_.last().log_offset);
    if (Status s = crc_ranges_.Save(env_.files(), options_.root); !s.ok()) return s;
  }
  // Without the reserve, the next startup might be unable to create the file again.
  if (Status s = HoldStartupReserve(env_.files(), options_.root); s.code() == StatusCode::kResourceExhausted)
    return s;
  if (Status s = env_.files().Remove(PathOf(options_.root, StoreFile::kAbort)); !s.ok()) return s;
  return env_.files().SyncDirectory(options_.root);
}

void DiskStore::FinishClose(const Status& status) {
  if (close_state_ == CloseState::kClosed) return;
  close_state_ = CloseState::kClosed;
  close_timer_.Cancel();
  if (status.ok()) {
    lock_.reset();
    env_.log().Info("store closed", {{"log_end", commit_log_.appended().value}});
  } else {
    env_.log().Error("the store was not closed cleanly", {{"status", status.ToString()}});
  }
  if (status.ok()) {
    close_done_(Done{});
  } else {
    close_done_(status);
  }
}

}  // namespace orbitmq::store
