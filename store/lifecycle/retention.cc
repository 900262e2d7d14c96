// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/retention.h"

#include <algorithm>
#include <cmath>
#include <ctime>

#include "common/base/injected_bug.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/file_system.h"
#include "store/api/record_integrity.h"
#include "store/api/store_files.h"
#include "store/log/log_scanner.h"
#include "store/log/padding.h"
#include "store/log/tail_backup.h"

namespace orbitmq::store {
namespace {

constexpr Duration kDiskCheckInterval = std::chrono::seconds(1);
constexpr Duration kHolderReportedAfter = std::chrono::seconds(30);
constexpr int kSegmentsPerRound = 10;    // deleteFileBatchMax
constexpr int kManualDeleteRounds = 20;  // MAX_MANUAL_DELETE_FILE_TIMES
// With fileReservedTime=0, every message would otherwise end a segment.
constexpr Duration kClosingAgeMin = std::chrono::hours(1);
constexpr Duration kFutureRecordTolerance = std::chrono::hours(1);  // Covers the clock of another master.
constexpr int kHoursPerDay = 24;

constexpr uint64_t kLostBelowFileBytesMax = 32;

std::string Percent(double ratio) { return StrCat(static_cast<int64_t>(ratio * 1000) / 10, "%"); }

int64_t Hours(Duration span) { return std::chrono::duration_cast<std::chrono::hours>(span).count(); }
// Backups smaller than this fraction (1/n) of the disk are negligible and are kept until unexpired messages
// must be deleted too. A failover usually truncates less than that.
constexpr uint64_t kNegligibleBackupDivisor = 100'000;

// The time before which all records below the segment that starts at `begin` were stored.
std::optional<WallTime> FirstRecordTime(const CommitLog& log, LogOffset begin) {
  LogScanner scanner(log, begin, LogScanner::BodyChecks::kTrust);
  if (scanner.Next() != LogScanner::Found::kRecord) return std::nullopt;
  const RecordIntegrity integrity = scanner.integrity();
  const bool suspect = integrity == RecordIntegrity::kSuspect || integrity == RecordIntegrity::kCorrupt;
  if (suspect && scanner.Next() != LogScanner::Found::kRecord) return std::nullopt;
  return NewestBefore(scanner.record());
}

}  // namespace

Result<std::vector<int>> ParseDeleteHours(std::string_view text) {
  std::vector<int> hours;
  for (const std::string_view piece : Split(text, ';')) {
    if (IsBlank(piece)) continue;
    const auto hour = ParseInt<int>(Trim(piece));
    if (!hour || *hour < 0 || *hour >= kHoursPerDay) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("deleteWhen: '", Printable(piece), "' is not an hour of the day (00..23)"));
    }
    hours.push_back(*hour);
  }
  return hours;
}

// Falls back to the log's disk if the root's usage is unknown.
const Retention::Disk& Retention::FullerDisk(const Disk& log, const std::optional<Disk>& root) {
  return root && root->state.used_ratio > log.state.used_ratio ? *root : log;
}

std::optional<Retention::Disk> Retention::StatDisk(const std::string& path) const {
  const auto space = deps_.files.Space(path);
  if (!space.ok() || space->total_bytes == 0) return std::nullopt;
  return Disk{path, *space, Judge(*space)};
}

DiskState Retention::Judge(const DiskSpace& space) const {
  return JudgeDisk({deps_.options, *rules_.Get()}, space,
                   deps_.commit_log.appended() - deps_.commit_log.min());
}

std::string Retention::DescribeDisk(const Disk& disk) const {
  const double limit = deps_.options.disk_ratio_reject;
  std::string text =
      StrCat(disk.path, " is ", Percent(disk.space.used_ratio()), " full, writes are rejected ");
  const uint64_t base_bytes = disk.space.Last(deps_.options.disk_ratio_base_bytes).total_bytes;
  if (disk.state.reserve_bytes > std::llround((1 - limit) * static_cast<double>(base_bytes))) {
    StrAppend(text, "below ", disk.state.reserve_bytes,
              " free bytes (room to copy the pending messages of a segment, see mappedFileSizeCommitLog)");
  } else if (base_bytes < disk.space.total_bytes) {
    StrAppend(text, "below ", disk.state.reserve_bytes, " free bytes (diskRatioBaseBytes)");
  } else {
    StrAppend(text, "above ", Percent(limit), " (diskSpaceWarningLevelRatio)");
  }
  StrAppend(text, "; ", disk.space.free_bytes, " bytes are free");
  if (const int64_t oldest_ms = oldest_store_time_ms_.load(std::memory_order_relaxed); oldest_ms > 0) {
    text += StrCat("; the oldest message is ", Hours(deps_.clock.Wall() - FromEpochMillis(oldest_ms)),
                   " h old, fileReservedTime is ", Hours(rules_.Get()->retention), " h");
  }
  if (const Duration lead = deps_.expiry_clock.lead().lead; Hours(lead) > 0)
    StrAppend(text, "; expiry ignores the last ", Hours(lead), " h until clockJumpDelay has passed");
  return text;
}

std::string Retention::DescribeSpace() const {
  const auto log_disk = StatDisk(deps_.commit_log.directory());
  const auto root_disk = StatDisk(deps_.options.root);
  if (!log_disk) return StrCat("cannot determine the disk usage of ", deps_.commit_log.directory());
  return DescribeDisk(FullerDisk(*log_disk, root_disk));
}

LogUsage Retention::Usage() const {
  const StoreOptions& options = deps_.options;
  const auto segments = deps_.commit_log.segments();
  LogUsage usage{.bytes = deps_.commit_log.appended() - deps_.commit_log.min(),
                 .retention = std::chrono::hours(Hours(rules_.Get()->retention))};
  if (const int64_t oldest_ms = oldest_store_time_ms_.load(std::memory_order_relaxed); oldest_ms > 0)
    usage.age = Millis(std::max<int64_t>(0, deps_.clock.WallMillis() - oldest_ms));
  const auto unexpired = std::partition_point(segments->begin(), segments->end(),
                                              [this](const auto& segment) { return IsExpired(*segment); });
  if (unexpired != segments->end()) usage.expired_end = (*unexpired)->begin().value;
  if (const auto disk = StatDisk(deps_.commit_log.directory())) {
    auto kept_free = static_cast<double>(disk->state.reserve_bytes);
    if (rules_.Get()->delete_unexpired) {
      const auto base_bytes =
          static_cast<double>(disk->space.Last(options.disk_ratio_base_bytes).total_bytes);
      kept_free = std::max(kept_free, (1 - options.disk_ratio_force) * base_bytes);
    }
    const double left = static_cast<double>(disk->space.free_bytes) - kept_free;
    usage.bytes_max = std::max<int64_t>(0, usage.bytes + static_cast<int64_t>(left));
    usage.limit_option = options.disk_ratio_force <= options.disk_ratio_reject ? "diskSpaceCleanForciblyRatio"
                                                                               : "diskSpaceWarningLevelRatio";
  }
  if (!rules_.Get()->delete_unexpired) usage.limit_option = "cleanFileForciblyEnable";
  // With tiered storage, the size limit overrides nothing.
  const int64_t limit = deps_.catalogs.exists() ? 0 : rules_.Get()->retention_bytes;
  if (limit > 0 && limit < usage.bytes_max) {
    usage.bytes_max = limit;
    usage.limit_option = "retentionBytes";
  }
  return usage;
}

// Reads the log only if the oldest segment has changed.
void Retention::UpdateOldestTime() {
  const LogOffset min = deps_.commit_log.min();
  if (min == oldest_log_offset_ || min >= deps_.commit_log.appended()) return;
  LogScanner scanner(deps_.commit_log, min, LogScanner::BodyChecks::kTrust);
  const bool found = scanner.Next() == LogScanner::Found::kRecord;
  oldest_store_time_ms_.store(found ? ToEpochMillis(scanner.record().store_time) : 0,
                              std::memory_order_relaxed);
  oldest_log_offset_ = min;
}

Retention::Retention(Dependencies deps, RetentionRules rules)
    : deps_(std::move(deps)),
      rules_(std::move(rules)),
      trimmer_({deps_.log, deps_.disk_executor, deps_.dispatch_executor, deps_.commit_log, deps_.queues,
                deps_.index, deps_.options}),
      delete_task_(deps_.disk_executor, [this] { return DeleteSegment(); }) {}

Status Retention::Load() {
  const std::string path = PathOf(deps_.options.root, StoreFile::kLostBelow);
  const auto text = ReadFileOrBackup(deps_.files, path, kLostBelowFileBytesMax);
  if (!text.ok()) return text.status().code() == StatusCode::kNotFound ? Status() : text.status();
  const auto below = ParseInt<int64_t>(*text);
  if (!below) deps_.log.Warn("the file is corrupt; assuming that older messages were lost", {{"file", path}});
  lost_below_.store(below ? LogOffset{*below} : deps_.commit_log.min());
  return {};
}

void Retention::Start() {
  next_clean_ = deps_.clock.Monotonic() + deps_.options.clean_interval;
  deps_.expiry_clock.Tick(rules_.Get()->clock_jump_delay);
  (void)CheckDiskUsage();
  ArmTimer();
}

void Retention::ArmTimer() {
  timer_ = deps_.disk_executor.PostAt(deps_.clock.Monotonic() + kDiskCheckInterval, [this] {
    Tick();
    ArmTimer();
  });
}

bool Retention::HasSpaceFor(int64_t bytes) const {
  const auto disk = StatDisk(deps_.options.root);
  if (!disk || bytes <= static_cast<int64_t>(disk->space.total_bytes / kNegligibleBackupDivisor)) return true;
  if (static_cast<uint64_t>(bytes) > disk->space.free_bytes) return false;
  return !Judge({disk->space.total_bytes, disk->space.free_bytes - static_cast<uint64_t>(bytes)}).above_max;
}

// Deletes one backup per call, because that may free enough space.
bool Retention::DropTailBackup() {
  const std::vector<TailBackup> backups = ListTailBackups(deps_.files, deps_.options.root);
  if (backups.empty()) return false;
  int64_t bytes = 0;
  for (const TailBackup& backup : backups) bytes += backup.end - backup.begin;
  const auto disk = StatDisk(deps_.options.root);
  const bool small =
      disk && bytes <= static_cast<int64_t>(disk->space.total_bytes / kNegligibleBackupDivisor);
  if (small && pressure_ != Pressure::kDeleteOldest) return false;
  const TailBackup& oldest = backups.front();
  const Status removed = RemoveTailBackup(deps_.files, oldest);
  deps_.log.Warn("disk usage exceeds diskMaxUsedSpaceRatio; deleting the backup of a truncated log tail",
                 {{"directory", oldest.directory}, {"status", removed.ToString()}});
  return removed.ok();
}

void Retention::Tick() {
  CHECK_ON(deps_.disk_executor);
  if (!loss_saved_) (void)SaveLoss();
  deps_.expiry_clock.Tick(rules_.Get()->clock_jump_delay);
  const bool was_nearly_full = nearly_full_;
  pressure_ = CheckDiskUsage();
  if (pressure_ != Pressure::kNone && DropTailBackup()) pressure_ = CheckDiskUsage();
  deps_.topics.Tick();
  if (deps_.options.needs_confirmation) UpdateRetainedFrom();
  const MonoTime now = deps_.clock.Monotonic();
  if (now >= next_clean_) {
    if (rounds_at_any_hour_ > 0) --rounds_at_any_hour_;
    UpdateHolder();
    BeginRound();
  } else if (pressure_ == Pressure::kDeleteOldest || nearly_full_ || segments_short_ > 0) {
    // Delete between rounds too, because the disk may fill up faster than the rounds free space.
    deletions_left_ =
        std::max({deletions_left_, 1, static_cast<int>(std::min<int64_t>(segments_short_, INT32_MAX))});
    delete_task_.Signal();
  } else if (was_nearly_full) {
    delete_task_.Signal();  // Finish the round that the pressure has interrupted.
  }
  trimmer_.Poll();
}

std::string Retention::HolderOf(const std::shared_ptr<SegmentFile>& oldest) const {
  if (announced_segment_.lock() == oldest && !pending_releases_.empty()) return *pending_releases_.begin();
  const bool expired = IsExpired(*oldest);
  if (!expired && !nearly_full_ && !IsOutsideSizeLimit(*oldest)) return {};
  if (deps_.catalogs.tiering() && oldest->end() > deps_.catalogs.newest()->end)
    return "its upload to tiered storage";
  const std::string light_queue = deps_.topics.light_queues().holder();
  if (!expired && IsHeldByLightQueue(*oldest) && !light_queue.empty())
    return StrCat("an unexpired message of the light queue ", light_queue);
  const auto topic = expired ? deps_.topics.HolderBelow(oldest->end()) : std::nullopt;
  return topic && nearly_full_ ? StrCat("the reserve.time of topic ", *topic) : std::string();
}

void Retention::UpdateHolder() {
  const auto segments = deps_.commit_log.segments();
  const MonoTime now = deps_.clock.Monotonic();
  std::string holder = segments->size() < 2 ? std::string() : HolderOf(segments->front());
  if (holder.empty() || held_.segment != deps_.commit_log.min()) held_ = {deps_.commit_log.min(), now};
  holder_.Set(now - held_.since >= kHolderReportedAfter ? std::move(holder) : std::string());
}

void Retention::BeginRound() {
  next_clean_ = deps_.clock.Monotonic() + deps_.options.clean_interval;
  deletions_left_ = kSegmentsPerRound;
  delete_task_.Signal();
}

void Retention::DeleteExpired() {
  rounds_at_any_hour_ = kManualDeleteRounds;
  BeginRound();
}

void Retention::SetRules(RetentionRules rules) {
  if (rules == *rules_.Get()) return;
  rules_.Set(std::move(rules));
  (void)deps_.disk_executor.Post([this] {
    deps_.expiry_clock.Tick(rules_.Get()->clock_jump_delay);
    pressure_ = CheckDiskUsage();
    BeginRound();
  });
}

Retention::Pressure Retention::CheckDiskUsage() {
  const StoreOptions& options = deps_.options;
  UpdateOldestTime();
  const auto log_disk = StatDisk(deps_.commit_log.directory());
  if (!log_disk) return Pressure::kNone;
  const auto root_disk = StatDisk(options.root);
  log_used_ratio_.store(log_disk->space.used_ratio(), std::memory_order_relaxed);
  if (root_disk) root_used_ratio_.store(root_disk->space.used_ratio(), std::memory_order_relaxed);
  const Disk& fuller = FullerDisk(*log_disk, root_disk);
  const DiskState& state = fuller.state;
  limited_ratio_.store(state.used_ratio, std::memory_order_relaxed);
  reserve_bytes_.store(log_disk->state.reserve_bytes, std::memory_order_relaxed);
  nearly_full_ = state.nearly_full;
  const bool was_paused = deps_.write_state.paused();
  const bool was_rejected = deps_.write_state.rejected_by_system();
  // Under a quota, a follower could never store the leader's copies that would release its oldest segment.
  const bool blocked = was_rejected && deps_.write_state.Check().reason() == Reason::kDiskFull;
  const bool follower = deps_.role() == LogRole::kFollower;
  reserve_exhausted_ = (blocked && follower) || (state.full && (was_rejected || state.exhausted));
  const int64_t short_bytes = follower ? state.follower_short_bytes : state.leader_short_bytes;
  segments_short_ =
      rules_.Get()->keep_unread ? (short_bytes + options.segment_bytes - 1) / options.segment_bytes : 0;
  if (blocked || state.full) segments_short_ = std::max<int64_t>(segments_short_, 1);
  if (state.full) {
    const Status why =
        Status(StatusCode::kResourceExhausted, StrCat("the disk is full: ", DescribeDisk(fuller)))
            .WithReason(Reason::kDiskFull)
            .WithRetriable(true);
    deps_.write_state.Pause(why, WriteState::Cause::kAboveLimit);
    if (was_rejected) deps_.on_space_available();  // Let blocked writes try the reserve again.
  } else if (was_paused) {
    // Also resume if a write failed below the limit (quota, or out of descriptors), so that the next append
    // retries.
    deps_.write_state.Resume();
    deps_.on_space_available();
  }
  if (state.must_force) return Pressure::kDeleteOldest;
  return state.above_max ? Pressure::kDeleteExpired : Pressure::kNone;
}

bool Retention::IsDeleteHour() const {
  const auto seconds = static_cast<std::time_t>(deps_.clock.WallMillis() / 1000);
  std::tm local{};
  localtime_r(&seconds, &local);
  const auto rules = rules_.Get();
  const std::vector<int>& hours = rules->delete_hours;
  return std::find(hours.begin(), hours.end(), local.tm_hour) != hours.end();
}

// A segment has expired once the first record of the next segment has, because all its records are older.
// Apache's broker uses the file's modification time, which restoring a backup or `touch` changes.
bool Retention::IsExpired(const SegmentFile& segment) const {
  const CommitLog& log = deps_.commit_log;
  const auto retention = std::chrono::duration_cast<Millis>(rules_.Get()->retention);
  const WallTime now = deps_.expiry_clock.Now();
  const WallTime wall = deps_.clock.Wall();
  WallTime begun = FirstRecordTime(log, segment.begin()).value_or(WallTime{});
  if (begun > wall + kFutureRecordTolerance) begun = {};
  // Later records stand in for a corrupt one, and for one that a wrong clock has dated: a future time would
  // keep the rest of the log, and a time before the segment's own would expire it early.
  bool predated = false;
  for (auto next = log.FirstAtOrAfter(segment.end()); next != nullptr && next->begin() < log.appended();
       next = log.FirstAtOrAfter(next->end())) {
    const std::optional<WallTime> ended = FirstRecordTime(log, next->begin());
    if (!ended || *ended > wall + kFutureRecordTolerance) continue;
    if (*ended >= begun) return *ended + retention <= now;
    predated = true;
  }
  // A full disk gets no later record.
  return predated && deps_.write_state.paused() && begun + retention <= now;
}

bool Retention::IsOutsideSizeLimit(const SegmentFile& segment) const {
  const int64_t limit = rules_.Get()->retention_bytes;
  return limit > 0 && deps_.commit_log.appended() - segment.end() >= limit;
}

bool Retention::IsHeldByLightQueue(const SegmentFile& segment) const {
  return segment.end() > deps_.topics.light_queues().begin();
}

// With tiered storage, the limit must not cost messages.
bool Retention::ExceedsSizeLimit(const SegmentFile& segment) const {
  return IsOutsideSizeLimit(segment) && !IsHeldByLightQueue(segment);
}

bool Retention::IsHeldByTopic(LogOffset end) const {
  if (deps_.options.await_topic_retention && !deps_.topics.confirmed()) return true;
  return !deps_.topics.HasScanned(end) || deps_.topics.HolderBelow(end).has_value();
}

bool Retention::IsUnread(LogOffset end) const {
  if (deps_.role() == LogRole::kFollower && end <= leader_.Get()->deleted_below) return false;
  return rules_.Get()->keep_unread && end > unread_.Get()->begin;
}

bool Retention::WantsClosing(WallTime store_time, LogOffset end) const {
  const auto age = std::chrono::duration_cast<Millis>(std::max(rules_.Get()->retention, kClosingAgeMin));
  return store_time + age <= deps_.expiry_clock.Now() && !IsHeldByTopic(end) &&
         (!IsUnread(end) || segments_short_ > 0);
}

bool Retention::IsReplacedByArchive(const SegmentFile& segment, LogOffset archived_end) const {
  return segment.end() <= archived_end && !IsHeldByLightQueue(segment);
}

void Retention::UpdateRetainedFrom() {
  const LogOffset archived_end = deps_.catalogs.newest()->end;
  const auto segments = deps_.commit_log.segments();
  const auto retained = std::ranges::partition_point(*segments, [&](const auto& segment) {
    if (deps_.catalogs.exists() && segment->end() > archived_end) return false;
    return IsReplacedByArchive(*segment, archived_end) || ExceedsSizeLimit(*segment) ||
           (IsExpired(*segment) && !IsHeldByTopic(segment->end()) && !IsUnread(segment->end()));
  });
  if (retained != segments->end()) retained_from_.store((*retained)->begin());
}

// Other replicas cannot detect this loss, because the segment had expired for them too.
void Retention::RecordLoss(LogOffset below) {
  lost_below_.store(below);
  if (const Status saved = SaveLoss(); !saved.ok())
    deps_.log.Error("cannot record the loss of pending messages; retrying", {{"status", saved.ToString()}});
}

Status Retention::SaveLoss() {
  Status saved = WriteFileAtomically(deps_.files, PathOf(deps_.options.root, StoreFile::kLostBelow),
                                     StrCat(lost_below_.load().value));
  loss_saved_ = saved.ok();
  return saved;
}

bool Retention::IsReleased(const std::shared_ptr<SegmentFile>& oldest, bool outdated_listeners) {
  if (announced_segment_.lock() != oldest) {
    announced_segment_ = oldest;
    release_lifetime_.Renew();
    pending_releases_.clear();
    for (auto& [name, listener] : listeners_) {
      pending_releases_.insert(name);
      listener({oldest->begin(), oldest->end(),
                release_lifetime_.GuardOn(deps_.disk_executor, [this, user = name] {
                  pending_releases_.erase(user);
                  if (pending_releases_.empty()) delete_task_.Signal();
                })});
    }
    // Even on a full disk, the listeners get a chance to report that they have nothing in it.
    return listeners_.empty();
  }
  if (pending_releases_.empty() || outdated_listeners) return true;
  // A corrupt message keeps the services from copying the intact ones, which a repair can still save.
  if (!reserve_exhausted_ || deps_.has_read_failure()) return false;
  // The operator prefers rejected sends to a loss. Pending messages outlive their segment's retention time,
  // and the archive does not replace them.
  if (!rules_.Get()->delete_unexpired) {
    if (kept_log_throttle_.Allows(deps_.clock)) {
      deps_.log.Error(
          "the disk is full, but the oldest log file may have pending messages; add disk space, or "
          "set cleanFileForciblyEnable=true to accept the loss of the oldest messages",
          {{"file", oldest->path()}, {"disk", DescribeSpace()}});
    }
    return false;
  }
  deps_.log.Warn("deleting a log file that still has pending messages: the disk is full",
                 {{"file", oldest->path()}, {"disk", DescribeSpace()}});
  return true;
}

// Recovery needs the log above the checkpoint to find where the queues end. Otherwise they reuse offsets.
bool Retention::IsCheckpointed(LogOffset end) {
  if (awaits_checkpoint_) return false;
  if (end <= deps_.checkpointer.synced_below()) return true;
  if (deps_.write_state.closing() || deps_.write_state.failed()) return false;
  awaits_checkpoint_ = true;
  deps_.checkpointer.Write([this, end](const Result<Done>& written) {
    awaits_checkpoint_ = false;
    if (written.ok() || end <= deps_.checkpointer.synced_below()) return delete_task_.Signal();
    deps_.log.Error(
        "cannot delete an old log file without a checkpoint; if the disk is full, free some space",
        {{"status", written.status().ToString()}});
  });
  return false;
}

Progress Retention::DeleteSegment() {
  if (deps_.options.await_topic_retention && !deps_.topics.started()) return Progress::kIdle;
  const auto segments = deps_.commit_log.segments();
  // A segment with undispatched records is never deleted.
  if (deletions_left_ <= 0 || segments->size() < 2 ||
      segments->front()->end() > deps_.commit_log.dispatched()) {
    return Progress::kIdle;
  }
  const std::shared_ptr<SegmentFile> oldest = segments->front();
  const CatalogLog::Bounds archive = deps_.catalogs.Durable();
  if (oldest->end() >= archive.keep_from) return Progress::kIdle;
  const bool stranded = IsStranded(*oldest);
  const bool may_force = rules_.Get()->delete_unexpired;  // It may have changed since the disk was checked.
  const DiskFacts disk{nearly_full_, may_force, may_force && pressure_ == Pressure::kDeleteOldest,
                       segments_short_ > 0};
  const DeletionVerdict verdict = JudgeSegment(FactsOf(*oldest, archive.archived_end, stranded), disk);
  const bool follows_leader = stranded && verdict != DeletionVerdict::kForced;
  if (verdict == DeletionVerdict::kKeep || !IsCheckpointed(oldest->end()) ||
      !IsReleased(oldest, follows_leader))
    return Progress::kIdle;
  --deletions_left_;
  segments_short_ = std::max<int64_t>(0, segments_short_ - 1);
  if (!pending_releases_.empty()) RecordLoss(oldest->end());
  if (Status s = deps_.commit_log.DeleteOldestSegment(); !s.ok()) {
    deps_.log.Error("cannot delete an old log file", {{"status", s.ToString()}});
    return Progress::kIdle;
  }
  if (!loss_saved_) (void)SaveLoss();  // Before appends take the space.
  if (follows_leader && !pending_releases_.empty()) {
    deps_.repairs.Record(RepairKind::kFullDisk,
                         StrCat("its disk was full, so it deleted ", oldest->path(), " like its master"));
  }
  const bool overrode_topic = ReportDeletion(*oldest, verdict);
  trimmer_.Poll();
  // Under disk pressure, check the disk again after each deletion.
  const bool routine = verdict == DeletionVerdict::kExpired && !disk.must_force && !overrode_topic;
  const bool counted = verdict == DeletionVerdict::kUnread && !disk.must_force && !overrode_topic;
  return routine || counted || verdict == DeletionVerdict::kOverSize ? Progress::kMore : Progress::kIdle;
}

bool Retention::IsStranded(const SegmentFile& segment) const {
  return segment.end() <= leader_.Get()->log_begin && deps_.role() == LogRole::kFollower &&
         (reserve_exhausted_ || deps_.write_state.paused());
}

SegmentFacts Retention::FactsOf(const SegmentFile& segment, LogOffset archived_end, bool stranded) const {
  // Such a follower has an outdated catalog, and does not learn that the messages of a topic have expired.
  if (stranded) archived_end = std::max(archived_end, leader_.Get()->archived_end);
  const bool archived = segment.end() <= archived_end;
  const bool may_delete_expired = pressure_ != Pressure::kNone || segments_short_ > 0 ||
                                  rounds_at_any_hour_ > 0 || stranded || IsDeleteHour();
  return {.expired = may_delete_expired && IsExpired(segment),
          .over_size = ExceedsSizeLimit(segment),
          .held_by_topic = !stranded && IsHeldByTopic(segment.end()),
          .unread = !stranded && IsUnread(segment.end()),
          .awaits_upload = deps_.catalogs.tiering() && !archived && !BugInjected(Bug::kDeleteUnarchived),
          .archived = archived,
          .replaced = IsReplacedByArchive(segment, archived_end)};
}

bool Retention::ReportDeletion(const SegmentFile& segment, DeletionVerdict verdict) {
  const auto holder = deps_.topics.HolderBelow(segment.end());
  if (holder) {
    deps_.topics.CountOverride();
    const bool over_size = verdict == DeletionVerdict::kOverSize;
    deps_.log.Warn("deleted a log file before a topic's reserve.time had passed",
                   {{"file", segment.path()},
                    {"topic", *holder},
                    {"reason", over_size ? "the log exceeds retentionBytes" : "the disk is nearly full"}});
  }
  if (verdict == DeletionVerdict::kForced) {
    deps_.log.Warn("deleted an unexpired log file: the disk is nearly full",
                   {{"file", segment.path()}, {"disk", DescribeSpace()}});
  } else if (const auto hold = unread_.Get(); verdict == DeletionVerdict::kUnread && !hold->holders.empty()) {
    deps_.log.Warn(
        "deleted an expired log file despite unread messages: the disk is short of space",
        {{"file", segment.path()}, {"oldest", Describe(hold->holders.front())}, {"disk", DescribeSpace()}});
  } else {
    deps_.log.Info("deleted an old log file", {{"file", segment.path()}});
  }
  return holder.has_value();
}

}  // namespace orbitmq::store
