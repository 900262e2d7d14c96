// SPDX-License-Identifier: Apache-2.0
#include "store/archive/tiered_store.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "common/base/injected_bug.h"
#include "store/api/store_files.h"
#include "store/archive/archive_cleaner.h"
#include "store/archive/archive_reader.h"
#include "store/archive/archive_uploader.h"
#include "store/archive/archive_verifier.h"
#include "store/archive/later_uploads.h"

namespace orbitmq::store {
namespace {

constexpr Duration kBucketCheckInterval = std::chrono::minutes(1);
constexpr Duration kBucketCheckIntervalDuringLag = std::chrono::seconds(5);
// See UploadHealth for these five.
constexpr Duration kBucketRecoveryTime = std::chrono::seconds(30);
constexpr Duration kUploadsFailingAfter = std::chrono::seconds(12);
constexpr Duration kBucketReachableFor = std::chrono::seconds(10);
constexpr Duration kUploadDistrustMin = std::chrono::hours(1);
constexpr Duration kUploadDistrustMax = std::chrono::hours(32);
constexpr Duration kCleanupInterval = std::chrono::seconds(10);
constexpr Duration kArchiveBackoffMin = std::chrono::milliseconds(500);
constexpr Duration kArchiveBackoffMax = std::chrono::seconds(8);
// Each attempt at a corrupt segment may upload most of it.
constexpr Duration kCorruptSegmentBackoff = std::chrono::minutes(10);
constexpr int kConcurrentVerificationsMax = 2;

// Repeats one kind of background work, one run at a time. Threads: the context's executor.
class ArchiveRoutine final {
 public:
  ArchiveRoutine(const ArchiveContext& context, Duration interval, std::string_view failure_message)
      : context_(context), interval_(interval), errors_(context.env, failure_message) {}

  // Drops `work` unless a run is due.
  void Poll(Async<Done> work) {
    if (context_.env.clock().Monotonic() < next_run_) return;
    next_run_ = kNever;
    began_at_ = context_.env.clock().Monotonic();
    Spawn(context_.executor, lifetime_.token(), Run(std::move(work)));
  }
  void EndBackoff() {
    if (next_run_ != kNever) next_run_ = {};
  }
  void RepeatWithin(Duration interval) {
    if (next_run_ != kNever) next_run_ = std::min(next_run_, began_at_ + interval);
  }
  // When the first run ended that has failed since the last success; kNever if there is none.
  MonoTime failing_since() const { return failing_since_; }
  // Like failing_since, but a run in progress counts as one that has failed when it began.
  MonoTime unanswered_since() const {
    return std::min(failing_since_, next_run_ == kNever ? began_at_ : kNever);
  }
  // When the last run began, if it has succeeded.
  std::optional<MonoTime> succeeded_at() const { return succeeded_at_; }
  bool failed_with(StatusCode code) const { return last_code_ == code; }
  ArchiveErrors errors() const { return errors_.Get(); }  // Threads: any.

 private:
  Async<Done> Run(Async<Done> work) {
    const Result<Done> result = co_await work;
    const StatusCode code = last_code_ = result.status().code();
    const bool failed = !result.ok() && code != StatusCode::kCancelled;
    errors_.Record(failed ? result.status() : Status());
    // SelfRepair deals with corruption.
    failing_since_ = failed && code != StatusCode::kCorrupt
                         ? std::min(failing_since_, context_.env.clock().Monotonic())
                         : kNever;
    succeeded_at_ = result.ok() ? std::optional(began_at_) : std::nullopt;
    backoff_ = result.ok() ? Duration() : std::clamp(2 * backoff_, kArchiveBackoffMin, kArchiveBackoffMax);
    if (code == StatusCode::kCorrupt) backoff_ = kCorruptSegmentBackoff;
    next_run_ = context_.env.clock().Monotonic() + (result.ok() ? interval_ : backoff_);
    co_return result;
  }

  const ArchiveContext& context_;
  const Duration interval_;
  ArchiveErrorLog errors_;
  MonoTime next_run_{};
  MonoTime began_at_{};
  StatusCode last_code_ = StatusCode::kOk;
  MonoTime failing_since_ = kNever;
  std::optional<MonoTime> succeeded_at_;
  Duration backoff_{};
  Lifetime lifetime_;
};

// Derives UploadHealth from the routines. Threads: the context's executor.
class UploadJudge final {
 public:
  UploadHealth Judge(MonoTime now, bool leading, const ArchiveRoutine& upload, const ArchiveRoutine& access) {
    // After an outage of the bucket, the master's requests must get their chance to succeed.
    if (access.unanswered_since() <= now - kBucketCheckIntervalDuringLag)
      recovering_until_ = now + kBucketRecoveryTime;
    // An upload may take long, but a check of the bucket does so only if its packets are dropped.
    const MonoTime hanging_since = std::max(upload.unanswered_since(), access.unanswered_since());
    if (leading && std::min(upload.failing_since(), hanging_since) <= now - kUploadsFailingAfter) {
      // A bucket that rejects only writes looks reachable, so each replica gets its turn, ever more rarely.
      if (now >= distrusted_until_)
        distrust_ = std::clamp(2 * distrust_, kUploadDistrustMin, kUploadDistrustMax);
      distrusted_until_ = now + distrust_;
      return UploadHealth::kFailing;
    }
    const bool reachable = access.succeeded_at() > now - kBucketReachableFor &&
                           now >= std::max(distrusted_until_, recovering_until_);
    return reachable ? UploadHealth::kReachable : UploadHealth::kUnknown;
  }

 private:
  Duration distrust_{};
  MonoTime distrusted_until_{};
  MonoTime recovering_until_{};
};

}  // namespace

struct TieredStore::Parts {
  Parts(const Dependencies& deps, ArchiveOptions archive_options)
      : options(std::move(archive_options)),
        bucket(std::move(options.bucket)),
        write_executor(
            NewExecutor(deps.env, {"store-upload", ExecutorKind::kMayBlock, Urgency::kBackground})),
        read_executor(NewExecutor(deps.env, {"store-fetch", ExecutorKind::kCpu})),
        context{deps.env,    write_executor ? *write_executor : deps.disk_executor,
                deps.store,  deps.commit_log,
                deps.queues, deps.catalogs,
                bucket,      options,
                deps.options},
        reader(
            {deps.env, read_executor ? *read_executor : deps.disk_executor, deps.catalogs, bucket, options}),
        writer(context, PathOf(deps.options.root, StoreFile::kArchiveRestored)) {
    // Its reads then fail immediately, and leave nothing on the disk executor, which outlives Stop.
    if (!bucket.configured()) reader.Stop();
  }

  std::unique_ptr<Executor> NewExecutor(Env& env, ExecutorOptions executor) const {
    return bucket.configured() ? env.NewExecutor(std::move(executor)) : nullptr;
  }

  // Messages are abandoned only after their loss has been reported, and never by the command that ends a
  // pause: after a move or a restore, a mistake in the address is more likely.
  Async<Done> Change(ArchiveChange change) {
    if (change == ArchiveChange::kResume && writer.may_change_bucket() &&
        access.failed_with(StatusCode::kFailedPrecondition)) {
      const Result<BucketState> state = co_await InspectBucket(context);
      if (state.ok() && *state == BucketState::kEmptied) {
        const Result<Done> abandoned = co_await writer.AbandonUploads();
        access.EndBackoff();
        upload.EndBackoff();
        co_return abandoned;
      }
    }
    const auto newest = context.catalogs.newest();
    Result<std::vector<SegmentRun>> later_runs = std::vector<SegmentRun>();
    if (change == ArchiveChange::kResume) later_runs = co_await FindLaterUploads(context, *newest);
    if (!later_runs.ok()) co_return later_runs.status().Annotate("cannot list the uploads after the backup");
    const Result<Done> changed = co_await writer.Change(change, *later_runs);
    co_return changed;
  }

  void UpdateUploadHealth() {
    const MonoTime now = context.env.clock().Monotonic();
    const auto newest = context.catalogs.newest();
    const bool lags = context.commit_log.dispatched() - newest->end > context.commit_log.segment_bytes();
    const bool waits = !writer.leading() || upload.unanswered_since() != kNever;
    if (lags && waits && !newest->paused) access.RepeatWithin(kBucketCheckIntervalDuringLag);
    upload_health.store(judge.Judge(now, writer.leading(), upload, access));
  }

  ArchiveOptions options;
  ArchiveBucket bucket;
  const std::unique_ptr<Executor> write_executor;  // Both are null without a bucket.
  const std::unique_ptr<Executor> read_executor;
  const ArchiveContext context;
  ArchiveReader reader;
  CatalogWriter writer;
  ArchiveUploader uploader{context, writer};
  ArchiveCleaner cleaner{context, writer};
  LaterUploadAppender appender{context, writer};
  ArchiveRoutine access{context, kBucketCheckInterval, "cannot access tiered storage"};
  ArchiveRoutine catalog{context, {}, "cannot write the catalog of tiered storage"};
  ArchiveRoutine upload{context, {}, "cannot upload to tiered storage; keeping the segments"};
  ArchiveRoutine cleanup{context, kCleanupInterval, "cannot remove expired data from tiered storage"};
  ArchiveRoutine restore{context, {}, "cannot append the messages that were uploaded after the backup"};
  UploadJudge judge;
  std::atomic<UploadHealth> upload_health{UploadHealth::kUnknown};
  std::atomic<int> verifications{0};
  Lifetime lifetime;
};

TieredStore::TieredStore(Dependencies deps) : deps_(deps) {}

TieredStore::~TieredStore() { Stop(); }

void TieredStore::Start(ArchiveOptions options) {
  parts_ = std::make_unique<Parts>(deps_, std::move(options));
  if (parts_->bucket.configured()) deps_.catalogs.ExpectUploads();
}

void TieredStore::Poll() {
  if (!deps_.catalogs.tiering()) return;
  parts_->reader.Poll();
  parts_->context.executor.Post([&parts = *parts_] {
    parts.catalog.Poll(parts.writer.Refresh());
    if (!parts.context.catalogs.exists()) return parts.upload_health.store(UploadHealth::kUnknown);
    parts.UpdateUploadHealth();
    parts.access.Poll(CheckBucket(parts.context));
    // A slave's run does nothing but clear the error that it had as master.
    if (!parts.writer.leading()) parts.upload.EndBackoff();
    parts.upload.Poll(parts.uploader.Run());
    parts.cleanup.Poll(parts.cleaner.Run());
    parts.restore.Poll(parts.appender.Run());
  });
}

void TieredStore::Stop() {
  if (parts_ == nullptr || !parts_->bucket.configured()) return;
  parts_->write_executor->Stop();
  parts_->read_executor->Stop();
  parts_->reader.Stop();
  parts_->bucket.Close();
}

std::optional<ArchivedQueue> TieredStore::ArchivedPart(const QueueKey& queue, QueueOffset local_max) const {
  auto archived = parts_ == nullptr ? std::nullopt : deps_.catalogs.Find(queue);
  // A new replica learns the ends of idle queues only after it has caught up.
  return archived && archived->end <= local_max ? archived : std::nullopt;
}

bool TieredStore::IsGapUndecided(std::string_view topic) const {
  return deps_.options.needs_confirmation && parts_ != nullptr && LacksUnarchivedSegments() &&
         IsArchivedTopic(topic) && deps_.store.replication().role() == LogRole::kLeader &&
         !deps_.catalogs.EmptiedInLocalLog(topic);
}

std::optional<OffsetRange> TieredStore::Range(const QueueKey& queue) const {
  const auto local = deps_.queues.Find(queue.topic, queue.queue_id);
  if (local == nullptr) return std::nullopt;
  OffsetRange range = local->range();
  if (range.min.value == 0 || !deps_.catalogs.exists()) return range;
  if (const auto archived = ArchivedPart(queue, range.max)) {
    range.min = std::min(range.min, archived->min);
  } else if (IsGapUndecided(queue.topic)) {
    range.min = {};  // Only the other replicas know where the queue begins.
  }
  return range;
}

std::optional<QueueSlice> TieredStore::Read(const StoreReader::ReadParams& params) {
  std::optional<QueueSlice> local = deps_.local.Read(params);
  if (!local || !deps_.catalogs.exists() || parts_ == nullptr) return local;
  const auto range = Range(params.queue);
  if (!range) return local;
  const QueueOffset local_min = std::exchange(local->min, std::min(local->min, range->min));
  const QueueOffset from = params.from;
  const bool deleted = local->status == ReadStatus::kOffsetTooSmall ||
                       local->status == ReadStatus::kOffsetFoundNull || local->skipped_deleted;
  // The archive may also have a message that has become corrupt since its upload.
  const bool corrupt =
      !local->skipped.empty() || (local->blocked == Blocked::kUnreadable && local->next_begin == from);
  if (!deleted && !corrupt) return local;
  const auto archived = ArchivedPart(params.queue, range->max);
  const bool unarchived = !archived || from >= archived->end;
  if (!deleted && (unarchived || from < archived->min)) return local;
  if (unarchived && !IsGapUndecided(params.queue.topic)) return local;

  QueueSlice slice;
  slice.min = local->min;
  slice.max = range->max;
  slice.status = ReadStatus::kOffsetTooSmall;
  const auto retry_later = [&](Blocked why) {
    slice.status = ReadStatus::kNoMatchedMessage;
    slice.next_begin = from;
    slice.blocked = why;
    return slice;
  };
  if (unarchived) return retry_later(Blocked::kArchiveFailed);
  if (from < archived->min) {
    slice.next_begin = from < slice.min ? slice.min : archived->min;
    return local->next_begin <= archived->min ? local : slice;
  }
  // A read of one message is usually a retry, which no further reads follow.
  const QueueOffset read_ahead_end =
      params.limits.messages_max > 1 ? std::min(local_min, archived->end) : from;
  const auto [block, state] = parts_->reader.Find(*archived, from, read_ahead_end);
  if (block == nullptr) {
    if (state == Blocked::kArchiveFailed && BugInjected(Bug::kArchiveSkipsFailedRead)) return local;
    return retry_later(state);
  }
  if (from >= block->first) return deps_.local.ReadBlock(params, block->content, std::move(slice));
  if (!deleted) return local;
  slice.next_begin = from < local_min ? std::min(block->first, local_min) : block->first;
  return slice;
}

std::optional<WallTime> TieredStore::StoreTimeAt(const QueueKey& queue, QueueOffset offset) {
  if (const auto time = deps_.local.StoreTimeAt(queue, offset)) return time;
  const auto archived = ArchivedPart(queue, {INT64_MAX});
  if (!archived || offset < archived->min || offset >= archived->end) return std::nullopt;
  return parts_->reader.EstimateStoreTime(*archived, offset);
}

bool TieredStore::LacksUnarchivedSegments() const {
  const LogOffset log_min = deps_.commit_log.min();
  return deps_.catalogs.exists() && deps_.catalogs.newest()->end < log_min;
}

UploadHealth TieredStore::upload_health() const {
  return parts_ == nullptr ? UploadHealth::kUnknown : parts_->upload_health.load();
}

QueueTiers TieredStore::TiersOf(const QueueKey& queue) const {
  const auto local = deps_.queues.Find(queue.topic, queue.queue_id);
  if (local == nullptr) return {};
  const OffsetRange range = local->range();
  const auto archived = ArchivedPart(queue, range.max);
  return archived ? QueueTiers{range.min, archived->end, archived->id} : QueueTiers{range.min};
}

void TieredStore::WhenFetched(const QueueKey& queue, QueueOffset from, Completion<Done> done) {
  const auto archived = deps_.catalogs.Find(queue);
  if (!archived) return done(Done{});
  parts_->reader.WhenFetched(*archived, from, std::move(done));
}

void TieredStore::OffsetAtTime(const QueueKey& queue, WallTime time, TimeBoundary boundary,
                               Completion<QueueOffset> done) {
  const QueueOffset local = deps_.local.OffsetAtTime(queue, time, boundary);
  const OffsetRange range = Range(queue).value_or(OffsetRange{});
  const auto archived = ArchivedPart(queue, range.max);
  if (const QueueTiers tiers = TiersOf(queue); IsGapUndecided(queue.topic) && local <= tiers.local_min &&
                                               tiers.archived_end < tiers.local_min &&
                                               (!archived || time >= archived->newest)) {
    return done(Status(StatusCode::kUnavailable, BlockedText(Blocked::kArchiveFailed)).WithRetriable(true));
  }
  if (!archived) return done(local);
  // The upper boundary precedes the first newer message.
  const bool upper = boundary == TimeBoundary::kUpper;
  if (upper && time < WallTime::max()) time += Millis(1);
  Completion<QueueOffset> finish = [upper, range, done = std::move(done)](Result<QueueOffset> first) mutable {
    done(first.ok() ? Result<QueueOffset>(std::max(range.min, *first + (upper ? -1 : 0))) : first);
  };
  const QueueOffset first = upper ? deps_.local.OffsetAtTime(queue, time, TimeBoundary::kLower) : local;
  const bool follows_local_message = deps_.local.StoreTimeAt(queue, first - 1).has_value();
  if (follows_local_message || first <= archived->min || time > archived->newest) return finish(first);
  if (time <= archived->oldest) return finish(archived->min);
  parts_->reader.FindTime(*archived, time, std::move(finish));
}

bool TieredStore::MayHoldRecord(LogOffset at) const {
  return at.value >= 0 && at < deps_.commit_log.min() && deps_.catalogs.exists();
}

void TieredStore::FindRecord(RecordSearch search, Completion<Bytes> done) {
  parts_->reader.FindRecord(std::move(search), std::move(done));
}

ArchiveReport TieredStore::Report() const {
  if (!deps_.catalogs.tiering() || parts_ == nullptr) return {};
  const auto catalog = deps_.catalogs.newest();
  ArchiveReport report{.configured = parts_->bucket.configured(),
                       .exists = catalog->exists(),
                       .paused = catalog->paused,
                       .restored = catalog->restored_end.value > 0,
                       .directory = catalog->directory,
                       .gap_bytes = catalog->gap_bytes,
                       .uploaded_bytes = parts_->bucket.uploaded_bytes(),
                       .downloaded_bytes = parts_->bucket.downloaded_bytes(),
                       .access = parts_->access.errors(),
                       .catalog = parts_->catalog.errors(),
                       .upload = parts_->upload.errors(),
                       .cleanup = parts_->cleanup.errors(),
                       .restore = parts_->restore.errors()};
  for (const SegmentRun& run : catalog->later_runs) report.later_bytes += run.end - run.begin;
  parts_->reader.AddTo(report);
  if (catalog->gap_bytes > 0) report.last_gap = catalog->last_gap;
  const int64_t segment_bytes = deps_.commit_log.segment_bytes();
  const LogOffset next = std::max(catalog->end, deps_.commit_log.min());
  report.lag_bytes =
      std::max<int64_t>(0, deps_.commit_log.dispatched() - next - 1) / segment_bytes * segment_bytes;
  if (const auto full_at =
          report.lag_bytes > 0 ? deps_.local.StoreTimeOfRecordAt(next + segment_bytes) : std::nullopt)
    report.lag = std::max(Millis(0), deps_.env.clock().Wall() - *full_at);
  for (const ArchivedQueue& listed : catalog->queues) {
    const auto queue = deps_.catalogs.WithoutHidden(listed);
    if (!queue) continue;
    if (report.topics.empty() || report.topics.back().topic != queue->key.topic)
      report.topics.push_back({.topic = queue->key.topic, .oldest = queue->oldest});
    ArchivedTopic& topic = report.topics.back();
    topic.messages += queue->end - queue->min;
    topic.bytes += queue->bytes - queue->expired_bytes;
    topic.oldest = std::min(topic.oldest, queue->oldest);
  }
  return report;
}

void TieredStore::Change(ArchiveChange change, Completion<Done> done) {
  Spawn(parts_->context.executor, parts_->lifetime.token(), parts_->Change(change), std::move(done));
}

void TieredStore::Verify(std::string cursor, VerifyDepth depth, Completion<ArchiveVerification> done) {
  Completion<ArchiveVerification> finish =
      [&count = parts_->verifications, done = std::move(done)](Result<ArchiveVerification> step) mutable {
        --count;
        done(std::move(step));
      };
  if (++parts_->verifications > kConcurrentVerificationsMax)
    return finish(Status(StatusCode::kBusy, "other verifications are running; retry"));
  Spawn(parts_->context.executor, parts_->lifetime.token(),
        VerifyArchive(parts_->context, std::move(cursor), depth), std::move(finish));
}

}  // namespace orbitmq::store
