// SPDX-License-Identifier: Apache-2.0
#include "store/archive/catalog_writer.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::store {
namespace {

constexpr Duration kCatalogPollMin = std::chrono::milliseconds(2);
constexpr Duration kCatalogPollMax = std::chrono::milliseconds(100);
constexpr Duration kCatalogExpiryInterval = std::chrono::seconds(30);
constexpr Duration kHandOverBeforeGap = std::chrono::seconds(15);
constexpr Duration kGapContinuesFor = std::chrono::minutes(1);
// It must fit into the append queue beside the messages.
constexpr int64_t kCatalogRecordBytesMax = 16 << 20;

}  // namespace

CatalogWriter::CatalogWriter(const ArchiveContext& context, std::string restore_marker)
    : context_(context),
      restore_marker_(std::move(restore_marker)),
      restored_(context.env.files().Exists(restore_marker_)),
      log_end_at_start_(context.commit_log.appended()) {}

bool CatalogWriter::leading() const {
  return context_.options.is_master() && context_.store.replication().role() == LogRole::kLeader;
}

bool CatalogWriter::may_change_bucket() const {
  return leading() && !restored_ && context_.catalogs.exists() && !context_.catalogs.newest()->paused;
}

Millis CatalogWriter::RetentionOf(const std::string& topic) const {
  if (const auto own = context_.options.reserve_time_of(topic)) return *own;
  return std::max(context_.options.default_retention(), Millis(context_.catalogs.newest()->retention_ms));
}

Status CatalogWriter::CheckRetention() const {
  constexpr std::chrono::hours kHour(1);
  const Millis configured = context_.options.default_retention();
  const Millis archived(context_.catalogs.newest()->retention_ms);
  if (configured >= archived || retention_agreed_) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat("the archive keeps messages for ", archived / kHour, " h, not for this broker's ",
                 configured / kHour, " h; set tieredStoreFileReservedTime=", archived / kHour,
                 ". Only a later updateBrokerConfig on the master shortens it")};
}

Status CatalogWriter::Interrupted() {
  return {StatusCode::kCancelled, "the master or the archive has changed; retry"};
}

std::optional<ArchivedQueue> CatalogWriter::Retained(const ArchivedQueue& queue) const {
  const WallTime cutoff = context_.store.ExpiryTime() - RetentionOf(queue.key.topic);
  return queue.newest < cutoff ? std::nullopt : context_.catalogs.WithoutHidden(queue);
}

void CatalogWriter::AddGarbage(const std::vector<ArchivedQueue>& before, Catalog& catalog) const {
  // Rounding bounds the number of entries per topic.
  const Millis delay = context_.options.deletion_delay();
  const int64_t step = std::max<int64_t>(1, delay.count() / 4);
  const WallTime now = context_.env.clock().Wall();
  const WallTime due = FromEpochMillis((ToEpochMillis(now + delay) + step - 1) / step * step);
  std::map<std::pair<std::string, WallTime>, ArchiveGarbage> merged;
  const auto add = [&](ArchiveGarbage garbage) {
    if (garbage.due <= context_.store.ExpiryTime()) garbage.due = {};
    ArchiveGarbage& entry = merged.try_emplace({garbage.topic, garbage.due}, garbage).first->second;
    entry.begin = std::min(entry.begin, garbage.begin);
    entry.end = std::max(entry.end, garbage.end);
  };
  for (ArchiveGarbage& garbage : std::exchange(catalog.garbage, {})) add(std::move(garbage));
  for (const ArchivedQueue& old : before) {
    const ArchivedQueue* queue = catalog.Find(old.key);
    const bool kept = queue != nullptr && queue->id == old.id;
    const LogOffset end = kept ? queue->since : catalog.SegmentOf(old.last) + catalog.segment_bytes;
    if (old.since < end) add({old.key.topic, due, old.since, end});
  }
  for (auto& [key, garbage] : merged) catalog.garbage.push_back(std::move(garbage));
}

Result<AppendRequest> CatalogWriter::BuildRecord(const Edit& edit) {
  if (!leading()) return Interrupted();
  const uint64_t change_count = context_.catalogs.change_count();
  const LogOffset as_of = context_.commit_log.dispatched();
  const auto previous = context_.catalogs.newest();
  Catalog catalog = *previous;
  if (Status edited = edit(catalog); !edited.ok()) return edited;
  catalog.segment_bytes = context_.commit_log.segment_bytes();
  catalog.as_of = as_of;
  if (catalog.exists()) {
    catalog.paused |= restored_;
    if (restored_ && catalog.restored_end.value == 0) catalog.restored_end = log_end_at_start_;
    const std::vector<ArchivedQueue> edited = std::exchange(catalog.queues, {});
    for (const ArchivedQueue& queue : edited) {
      if (auto retained = Retained(queue)) catalog.queues.push_back(*std::move(retained));
    }
    AddGarbage(previous->queues, catalog);
    AddGarbage(edited, catalog);
    catalog.deletions = context_.catalogs.DeletionsFor(catalog);
  }
  const auto body = catalog.Encode();
  if (!body.ok()) return body.status();
  // A larger one could fill segments by itself, and each segment causes further catalogs. Only uploads
  // are rejected, because retention depends on the other catalogs.
  if (catalog.queues.size() > previous->queues.size() &&
      std::ssize(*body) > std::min(kCatalogRecordBytesMax, catalog.segment_bytes / 4)) {
    return Status(StatusCode::kResourceExhausted,
                  StrCat("the catalog of ", catalog.queues.size(), " queues needs ", body->size(),
                         " bytes, which is too large for the log's segments; delete unused topics"));
  }
  if (!leading() || change_count != context_.catalogs.change_count()) return Interrupted();
  return context_.options.make_record(CatalogQueue(), *body);
}

Async<Done> CatalogWriter::Append(const Edit& edit) {
  ReplicatedLog& log = context_.store.replication();
  const uint64_t generation = log.generation();
  Result<AppendRequest> record = BuildRecord(edit);
  if (!record.ok()) co_return record.status();
  record->durability = Durability::kAppended;
  const Result<LogOffset> at = co_await Await<LogOffset>([&](Completion<LogOffset> done) {
    record->done = [done = std::move(done)](const AppendResult& result) mutable {
      if (const auto* written = result.unconfirmed()) return done(written->position.log_offsets.front());
      done(result.ok() ? Result<LogOffset>(result->log_offsets.front()) : result.status());
    };
    context_.store.Append(*std::move(record));
  });
  if (!at.ok()) co_return at.status();
  // There is no timeout, because the next catalog must not be built before this one is dispatched or lost.
  for (Duration delay = kCatalogPollMin;; delay = std::min(2 * delay, kCatalogPollMax)) {
    const Watermarks marks = context_.store.watermarks();
    if (log.role() != LogRole::kLeader || log.generation() != generation) co_return Interrupted();
    if (std::min(marks.dispatched, marks.confirmed) > *at) co_return Done{};
    (void)co_await SleepUntil(context_.executor, context_.env.clock().Monotonic() + delay);
  }
}

Async<Done> CatalogWriter::Commit(const Edit& edit) {
  for (Duration delay = kCatalogPollMin; committing_; delay = std::min(2 * delay, kCatalogPollMax))
    (void)co_await SleepUntil(context_.executor, context_.env.clock().Monotonic() + delay);
  committing_ = true;
  const Result<Done> appended = co_await Append(edit);
  committing_ = false;
  co_return appended;
}

Async<std::shared_ptr<const Catalog>> CatalogWriter::CommitDurably(const Edit& edit) {
  const uint64_t generation = context_.store.replication().generation();
  const Result<Done> committed = co_await Commit(edit);
  if (!committed.ok()) co_return committed.status();
  const auto catalog = context_.catalogs.newest();
  const LogOffset end = context_.commit_log.appended();
  for (;;) {
    const bool durable = context_.store.watermarks().durable() >= end;
    if (!leading() || context_.store.replication().generation() != generation) co_return Interrupted();
    if (durable) co_return catalog;
    (void)co_await SleepUntil(context_.executor, context_.env.clock().Monotonic() + kCatalogPollMax);
  }
}

// See Archive::LacksUnarchivedSegments. Uploads stop during the wait, so waiting for every segment of a fast
// log would keep its disk full.
bool CatalogWriter::IsGapFinal(const Catalog& catalog) {
  if (!leading() || !catalog.exists() || catalog.end >= context_.commit_log.min()) {
    gap_final_at_ = kNever;
    return false;
  }
  const Clock& clock = context_.env.clock();
  gap_final_at_ = std::min(gap_final_at_, clock.Monotonic() + kHandOverBeforeGap);
  const bool single_broker = !context_.store_options.needs_confirmation;
  return single_broker || clock.Monotonic() >= gap_final_at_ ||
         clock.Wall() - catalog.last_gap < kGapContinuesFor;
}

void CatalogWriter::RecordGap(LogOffset log_min, Catalog& catalog) const {
  catalog.gap_bytes += log_min - std::exchange(catalog.end, log_min);
  catalog.last_gap = context_.env.clock().Wall();
  for (ArchivedQueue& queue : catalog.queues) {
    const auto local = context_.queues.Find(queue.key.topic, queue.key.queue_id);
    if (local == nullptr) continue;
    // Read the queue offset before the log offset, because a message may arrive in between.
    const QueueOffset end = local->range().max;
    if (local->bounds().end_log_offset <= log_min) queue.gap_end = end;
  }
}

bool CatalogWriter::IsOutdated(const Catalog& catalog) {
  const CommitLog& log = context_.commit_log;
  if (!catalog.exists()) return context_.bucket.configured();
  if (restored_ || catalog.as_of <= catalog.SegmentOf(log.dispatched())) return true;
  const MonoTime now = context_.env.clock().Monotonic();
  if (now < next_expiry_) return false;
  next_expiry_ = now + kCatalogExpiryInterval;
  return std::ranges::any_of(catalog.queues, [this](const ArchivedQueue& queue) {
    const auto retained = Retained(queue);
    return !retained || retained->min != queue.min;
  });
}

Async<Done> CatalogWriter::Refresh() {
  Env& env = context_.env;
  // The log now says whether the archive is paused. It is not if the backup only seeded a new replica.
  if (restored_ && context_.catalogs.Durable().record >= std::max(log_end_at_start_, LogOffset{1})) {
    const Status removed = env.files().Remove(restore_marker_);
    if (!removed.ok() && removed.code() != StatusCode::kNotFound) co_return removed;
    if (Status s = env.files().SyncDirectory(DirectoryOf(restore_marker_)); !s.ok()) co_return s;
    restored_ = false;
  }
  const auto newest = context_.catalogs.newest();
  const int64_t configured_ms = context_.options.default_retention().count();
  retention_agreed_ = leading() && (retention_agreed_ || configured_ms >= newest->retention_ms);
  const bool sets_retention = retention_agreed_ && configured_ms != newest->retention_ms;
  const bool records_gap = IsGapFinal(*newest);
  if (!leading() || !(IsOutdated(*newest) || sets_retention || records_gap)) co_return Done{};
  int64_t gap_bytes = 0;
  const Edit edit = [&](Catalog& catalog) {
    const LogOffset log_min = context_.commit_log.min();
    if (!catalog.exists()) {
      if (!context_.bucket.configured()) return Interrupted();
      if (Status allowed = context_.options.check_creation(); !allowed.ok()) {
        if (!std::exchange(wait_logged_, true))
          env.log().Warn("tiered storage cannot start yet", {{"reason", allowed.text()}});
        return Interrupted();
      }
      catalog = NewCatalog();
    }
    if (sets_retention) catalog.retention_ms = configured_ms;
    if (records_gap) gap_bytes = log_min - catalog.end;
    if (gap_bytes > 0) RecordGap(log_min, catalog);
    return Status();
  };
  const Result<Done> committed = co_await Commit(edit);
  if (committed.ok() && gap_bytes > 0) {
    env.log().Error("tiered storage has a gap: segments were deleted before their upload",
                    {{"bytes", gap_bytes}});
  }
  co_return committed;
}

Catalog CatalogWriter::NewCatalog() {
  std::string id;
  ByteWriter(id).Write(archive_ids_.Next());
  return {.directory = StrCat(context_.options.prefix, ToHex(id), "/"),
          .end = context_.commit_log.min(),
          .created_at = context_.commit_log.appended()};
}

Async<Done> CatalogWriter::AbandonUploads() {
  const Edit edit = [this](Catalog& catalog) {
    const Catalog old = std::exchange(catalog, NewCatalog());
    catalog.retention_ms = old.retention_ms;
    catalog.gap_bytes = old.gap_bytes;
    for (const SegmentRun& run : old.runs)
      catalog.gap_bytes += std::max<int64_t>(0, std::min(run.end, catalog.end) - run.begin);
    catalog.last_gap = context_.env.clock().Wall();
    return Status();
  };
  const auto committed = co_await CommitDurably(edit);
  if (committed.ok())
    context_.env.log().Error("gave up the archived messages, because the bucket lacks them");
  co_return ToResult(committed.status());
}

Async<Done> CatalogWriter::Change(ArchiveChange change, const std::vector<SegmentRun>& later_runs) {
  if (restored_ && context_.catalogs.exists()) {
    co_return Status(StatusCode::kFailedPrecondition,
                     "the broker is still recording its restore; retry in a few seconds");
  }
  const Edit edit = [&](Catalog& catalog) {
    const auto reject = [](std::string_view why) { return Status(StatusCode::kFailedPrecondition, why); };
    if (!catalog.exists()) return reject("the replica group has no archive");
    if (change == ArchiveChange::kDiscard && context_.bucket.configured())
      return reject(
          "remove tieredStoreUrl from all replicas and restart them before you discard the archive");
    catalog.paused = change == ArchiveChange::kPause;
    if (!catalog.paused && std::exchange(catalog.restored_end, {}).value > 0)
      catalog.later_runs.insert(catalog.later_runs.end(), later_runs.begin(), later_runs.end());
    if (change == ArchiveChange::kResumeSkippingLater) {
      catalog.later_runs.clear();
      catalog.later_object = 0;
    }
    if (change == ArchiveChange::kDiscard) catalog = {};
    return Status();
  };
  const std::string directory = context_.catalogs.newest()->directory;
  const auto committed = co_await CommitDurably(edit);
  if (committed.ok()) {
    const std::string_view state = !(*committed)->exists() ? "discarded"
                                   : (*committed)->paused  ? "paused"
                                                           : "on";
    context_.env.log().Info("the archive of tiered storage has changed",
                            {{"state", state}, {"directory", directory}});
  }
  co_return ToResult(committed.status());
}

}  // namespace orbitmq::store
