// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/recovery.h"

#include <algorithm>
#include <set>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "store/api/inner_batch.h"
#include "store/api/store_files.h"
#include "store/log/flush_mark.h"
#include "store/log/log_search.h"
#include "store/log/segment_file.h"
#include "store/queue/unit_checker.h"

namespace orbitmq::store {
namespace {

// Buffered units are written to the queue files this often, so that a long scan needs little memory.
constexpr int64_t kRecordsPerWriteOut = 4096;
// With an exact checkpoint, the dispatcher writes the other queues later, as it would have without the crash.
// The files of 100,000 new lite topics would otherwise delay the startup by a minute.
constexpr size_t kQueuesPerWriteOut = 256;

// How many queue units may be buffered while the disk is full: 64 MiB.
constexpr int64_t kBufferedUnitsMax = (int64_t{64} << 20) / kUnitBytes;

// Records compared per segment to check that the queues were built from this log.
constexpr int kRecordsCompared = 16;

LogOffset EndOfFiles(const CommitLog& log) {
  const auto segments = log.segments();
  return segments->empty() ? LogOffset{0} : segments->back()->end();
}

// `source` refers to messages up to log offset `known`; 0 if it does not record an offset.
Status MissingSegmentsError(const CommitLog& log, std::string_view source, LogOffset known) {
  const std::string up_to = known.value > 0 ? StrCat(" up to log offset ", known.value) : "";
  const std::string what =
      log.segments()->empty()
          ? StrCat("the commit log is missing: there are no log files in ", log.directory())
          : StrCat("the end of the commit log is missing: the files in ", log.directory(), " end at ",
                   EndOfFiles(log).value);
  return {StatusCode::kNotFound,
          StrCat(what, ", but ", source, " to messages", up_to,
                 ". Is the disk of storePathCommitLog mounted? Mount it or restore the files; to start "
                 "without these messages, run mqbroker --accept-missing. Nothing was changed")};
}

// Retention may have removed the files of such a queue after the checkpoint was written.
bool IsExpiredLightQueue(const QueueBounds& bounds, const CommitLog& log) {
  const auto segments = log.segments();
  return IsValidLmqName(bounds.queue.topic) && !segments->empty() && bounds.end_log_offset.value > 0 &&
         bounds.end_log_offset <= segments->front()->begin();
}

// The checkpoint of a backup is older than its queue files, by long enough for lite queues to be forgotten.
Result<bool> IsAnyInUseAfter(LogOffset from, const CommitLog& log, std::set<std::string> lite_queues) {
  LogScanner scanner(log, from, LogScanner::BodyChecks::kTrust);
  while (!lite_queues.empty()) {
    const auto found = scanner.Next();
    if (found == LogScanner::Found::kFailed) return UnreadableTailError(scanner.why());
    if (found != LogScanner::Found::kRecord) break;
    const auto command = CommittedCommandOf(scanner.record());
    if (!command || command->action != TopicCommand::Action::kForget) continue;
    for (const auto& [name, floor] : command->floors) lite_queues.erase(name);
  }
  return !lite_queues.empty();
}

std::string BootLine(std::string_view boot_id) { return StrCat("\nboot ", boot_id, ";"); }

// Whether the machine has been running since a broker last opened the store.
bool IsSameBoot(FileSystem& files, const std::string& root, std::string_view boot_id) {
  constexpr uint64_t kAbortFileBytesMax = 4096;
  const auto text = ReadWholeFile(files, PathOf(root, StoreFile::kAbort), kAbortFileBytesMax);
  return !boot_id.empty() && text.ok() && text->find(BootLine(boot_id)) != std::string::npos;
}

}  // namespace

std::string AbortFileText(const ProcessIdentity& process, uint64_t token) {
  return StrCat(process.pid, BootLine(process.boot_id), CrcRanges::AbortFileSuffix(token));
}

Result<Recovery::Outcome> Recovery::Run() {
  const MonoTime begun = deps_.clock.Monotonic();
  out_.report.clean_shutdown = !deps_.files.Exists(PathOf(deps_.options.root, StoreFile::kAbort));
  if (Status s = deps_.commit_log.Load(); !s.ok()) return s;
  auto apache_checkpoint =
      LoadApacheCheckpoint(deps_.files, deps_.log, deps_.clock.Wall(), deps_.options.root);
  if (!apache_checkpoint.ok()) return apache_checkpoint.status();
  out_.apache_checkpoint = *apache_checkpoint;

  auto deleted = DeletedTopics::Load(deps_.files, deps_.log, deps_.options.root);
  if (!deleted.ok()) return deleted.status();
  deps_.deleted = *std::move(deleted);
  auto purged = DeletedTopics::Load(deps_.files, deps_.log, deps_.options.root, StoreFile::kPurgedTopics);
  if (!purged.ok()) return purged.status();
  deps_.purged = *std::move(purged);

  const auto exact = LoadExactCheckpoint(deps_.files, deps_.log, deps_.options.root);
  if (Status s = CheckAgainstCheckpoints(exact); !s.ok()) return s;
  auto ranges = CrcRanges::Load({.files = deps_.files,
                                 .log = deps_.log,
                                 .commit_log = deps_.commit_log,
                                 .root = deps_.options.root,
                                 .exact_end = exact.ok() ? exact->dispatched : LogOffset{0},
                                 .exact_last_record = exact.ok() ? exact->last_record : LogOffset{0}});
  if (!ranges.ok()) return ranges.status();
  out_.crc_ranges = *std::move(ranges);
  if (Status s = LoadEvidence(exact); !s.ok()) return s;
  auto used_exact = TryExactCheckpoint(exact);
  if (!used_exact.ok()) return used_exact.status();
  source_ = *used_exact ? Source::kExact : Source::kFiles;
  if (source_ == Source::kFiles) {
    if (Status s = StartFromFiles(); !s.ok()) return s;
  }
  if (Status s = FinishDeletions(); !s.ok()) return s;
  if (Status s = RewriteUnflushedTail(); !s.ok()) return s.Annotate("recovery");
  out_.report.scan_begin = scan_begin_;
  LogTail tail({deps_.files, deps_.clock, deps_.log, deps_.options, deps_.commit_log, out_.crc_ranges},
               evidence_, scan_begin_);
  if (Status s = Scan(tail); !s.ok()) return s;
  if (Status s = TruncateLog(tail); !s.ok()) return s;
  if (Status s = TruncateQueues(); !s.ok()) return s;
  const LogOffset log_min = deps_.commit_log.min();
  for (DeletedTopics* tombstones : {&deps_.deleted, &deps_.purged}) {
    if (Status s = tombstones->Clip(deps_.files, deps_.options.root, log_min, log_end_); !s.ok()) return s;
  }
  HidePurgedAndExpired();
  if (Status s =
          deps_.commit_log.StartAt({.end = log_end_, .dispatched = std::min(dispatched_end_, log_end_)});
      !s.ok())
    return s;
  out_.crc_ranges.Clip(deps_.commit_log.min(), log_end_, out_.last.log_offset);
  out_.report.log_end = log_end_;
  out_.report.took = deps_.clock.Monotonic() - begun;
  out_.report.bounds_source = source_ == Source::kExact ? BoundsSource::kCheckpoint : BoundsSource::kFiles;
  deps_.log.Info(
      "store recovered",
      {{"exit", out_.report.clean_shutdown ? "clean" : "crash"},
       {"bounds_source", source_ == Source::kExact ? "checkpoint" : "files"},
       {"log_begin", deps_.commit_log.min().value},
       {"scan_begin", scan_begin_.value},
       {"log_end", log_end_.value},
       {"records_scanned", out_.report.records_scanned},
       {"record_crcs_checked", out_.report.record_crcs_checked},
       {"truncated_bytes", out_.report.truncated_bytes},
       {"truncation_reason", out_.report.truncation_reason.empty() ? "-" : out_.report.truncation_reason},
       {"ms", std::chrono::duration_cast<Millis>(out_.report.took).count()}});
  return std::move(out_);
}

// Everything below a checkpoint was synced, so a crash cannot explain missing segments there.
Status Recovery::CheckAgainstCheckpoints(const Result<ExactCheckpoint>& exact) const {
  if (deps_.options.accept_missing_log) return {};
  if (exact.ok() && exact->Matches(out_.apache_checkpoint) &&
      exact->dispatched > EndOfFiles(deps_.commit_log)) {
    return MissingSegmentsError(deps_.commit_log, "orbitmq/checkpoint refers", exact->dispatched);
  }
  if (deps_.commit_log.segments()->empty() && out_.apache_checkpoint.physic_time_ms > 0) {
    return MissingSegmentsError(deps_.commit_log, "the checkpoint refers", {0});
  }
  return {};
}

// After a power loss, queues written by Apache's broker may be ahead of the log, but they never exist without
// a log.
Status Recovery::CheckAgainstQueues(LogOffset queues_end) const {
  const bool may_be_ahead = !out_.report.clean_shutdown && !deps_.commit_log.segments()->empty();
  if (deps_.options.accept_missing_log || may_be_ahead || queues_end <= EndOfFiles(deps_.commit_log)) {
    return {};
  }
  return MissingSegmentsError(deps_.commit_log, "the queues in consumequeue refer", queues_end);
}

// Another broker's log, or an old one restored from a backup, has different messages than the queues expect,
// and starting with it would hide them from consumers. Checking the first records of the oldest and newest
// segments detects this.
Status Recovery::CheckQueuesMatchLog(LogOffset synced_below) const {
  const auto segments = deps_.commit_log.segments();
  if (segments->empty()) return {};
  for (const auto& segment : {segments->front(), segments->back()}) {
    LogScanner scanner(deps_.commit_log, segment->begin(), LogScanner::BodyChecks::kTrust);
    for (int i = 0; i < kRecordsCompared && scanner.Next() == LogScanner::Found::kRecord; ++i) {
      const MessageView& record = scanner.record();
      const auto conflict = FindConflictingRecord(record);
      if (!conflict || *conflict >= synced_below) continue;
      return {StatusCode::kCorrupt,
              StrCat("the queues in ", deps_.queues.root(),
                     " were built from a different log than the one in ", deps_.commit_log.directory(),
                     ": they do not match the message at log offset ", record.log_offset.value, " (topic ",
                     record.topic, ", queue ", record.queue_id, ", queue offset ", record.queue_offset.value,
                     "). Is the right disk mounted? Mount it or restore the correct log; to continue with "
                     "this log, run mqstore repair ",
                     ShellWord(deps_.options.root), " --commit_log ", ShellWord(deps_.commit_log.directory()),
                     ". No message was changed")};
    }
  }
  return {};
}

// If the queue has a different message at the record's queue offset, returns that message's log offset.
std::optional<LogOffset> Recovery::FindConflictingRecord(const MessageView& record) const {
  const auto queue = IsQueued(record.sys_flag) ? deps_.queues.Find(record.topic, record.queue_id) : nullptr;
  if (!queue || record.queue_offset < queue->range().min || record.queue_offset >= queue->range().max)
    return {};
  const auto units = queue->Read(record.queue_offset, 1);
  if (units.empty() || IsFiller(units[0])) return {};
  const LogOffset indexed_at = units[0].log_offset;
  if (indexed_at == record.log_offset) {
    return units[0].record_bytes == record.total_bytes ? std::nullopt : std::optional(indexed_at);
  }
  if (deps_.commit_log.Find(indexed_at) == nullptr) return {};
  // A topic that was deleted and re-created has two messages with this queue offset.
  LogScanner scanner(deps_.commit_log, indexed_at, LogScanner::BodyChecks::kTrust);
  const bool recreated =
      scanner.Next() == LogScanner::Found::kRecord && scanner.record().topic == record.topic &&
      scanner.record().queue_id == record.queue_id && scanner.record().queue_offset <= record.queue_offset &&
      record.queue_offset < scanner.record().queue_offset + MessageCountOf(scanner.record());
  return recreated ? std::nullopt : std::optional(indexed_at);
}

Status Recovery::LoadEvidence(const Result<ExactCheckpoint>& exact) {
  evidence_.crashed = !out_.report.clean_shutdown;
  evidence_.flushed_time_ms = out_.apache_checkpoint.physic_time_ms;
  // The kernel may drop the pages that a failed sync has not written.
  const bool failed = ToEpochMillis(deps_.failed_at) >= std::max<int64_t>(1, evidence_.flushed_time_ms);
  evidence_.may_have_lost_power =
      evidence_.crashed && (failed || !IsSameBoot(deps_.files, deps_.options.root, deps_.boot_id));
  if (exact.ok() && exact->IsSupersededBy(out_.apache_checkpoint)) return {};
  const auto mark = FlushMark::Load(deps_.files, deps_.options.root);
  if (!mark.ok()) return mark.status();
  evidence_.clears_tail = exact.ok() || mark->value > 0;
  evidence_.flushed = std::max(*mark, exact.ok() ? exact->dispatched : LogOffset{0});
  return {};
}

// After a failed sync, Linux keeps the unwritten pages readable but marks them clean, so another sync skips
// them. The process may have died before it could record the failure, so this follows every crash.
Status Recovery::RewriteUnflushedTail() {
  if (!evidence_.crashed || !evidence_.clears_tail) return {};
  const LogOffset from = std::max(evidence_.flushed, scan_begin_);
  const auto end = EndOfNonZeroBytes(deps_.commit_log, from);
  if (!end.ok()) return UnreadableTailError(end.status());
  // A record can end in zeros, which the next page may hold.
  constexpr int64_t kPageBytes = 4096;
  const Status rewritten = *end > from ? deps_.commit_log.Rewrite(from, *end + kPageBytes) : Status();
  return rewritten.code() == StatusCode::kResourceExhausted ? Status() : rewritten;
}

Result<bool> Recovery::IsStale(const ExactCheckpoint& exact) {
  if (!exact.Matches(out_.apache_checkpoint)) return true;
  const auto segments = deps_.commit_log.segments();
  if (segments->empty()) return exact.dispatched.value != 0;
  if (exact.dispatched < segments->front()->begin() || exact.dispatched > segments->back()->end())
    return true;
  const auto segment = deps_.commit_log.Find(exact.last_record);
  if (exact.last_record < exact.dispatched && segment != nullptr) {
    // The last record below the checkpoint must still exist, end at the checkpoint (or its segment must) and
    // be the newest in its queue. Otherwise the log was truncated or replaced, and starting at the checkpoint
    // would overwrite it.
    LogScanner scanner(deps_.commit_log, exact.last_record, LogScanner::BodyChecks::kVerify);
    const auto found = scanner.Next();
    if (found == LogScanner::Found::kFailed) return UnreadableTailError(scanner.why());
    if (found != LogScanner::Found::kRecord) return true;
    const LogOffset end = scanner.position();
    if (end != exact.dispatched && segment->end() != exact.dispatched) return true;
    const MessageView& last = scanner.record();
    for (const QueueBounds& bounds : exact.queues) {
      if (bounds.queue.queue_id != last.queue_id || bounds.queue.topic != last.topic) continue;
      const bool batched = deps_.queues.FilesOf(last.topic, last.queue_id).unit_bytes != kUnitBytes;
      const bool newest =
          bounds.end_log_offset == end && (batched || bounds.max == last.queue_offset + MessageCountOf(last));
      if (!newest && IsQueued(last.sys_flag) && !deps_.deleted.Covers(last)) return true;
    }
  }
  // Another process may have removed some of a topic's queues. Queue files are deleted newest first, so it is
  // enough to check for the file with the last unit. FinishDeletions completes OrbitMQ's own deletions.
  bool missing = false;
  std::optional<Result<std::vector<DirEntry>>> topics;
  std::set<std::string> missing_lite_queues;
  for (const QueueBounds& bounds : exact.queues) {
    if (bounds.max == bounds.min || IsExpiredLightQueue(bounds, deps_.commit_log) ||
        bounds.end_log_offset <= deps_.deleted.TombstoneOffset(bounds.queue.topic))
      continue;
    // Looking up the files of a million lite queues would take minutes, so their directories must suffice.
    if (IsLiteQueue(bounds.queue.topic)) {
      if (!topics) topics = deps_.files.List(deps_.queues.root());
      if (topics->ok() && std::ranges::binary_search(**topics, bounds.queue.topic, {}, &DirEntry::name))
        continue;
    }
    const QueueFiles& kind = deps_.queues.FilesOf(bounds.queue.topic, bounds.queue.queue_id);
    const int64_t file_begin = (bounds.max.value - 1) / kind.file_units * kind.file_units * kind.unit_bytes;
    const std::string directory = StrCat(kind.root, "/", bounds.queue.topic, "/", bounds.queue.queue_id);
    if (!deps_.files.Exists(StrCat(directory, "/", OffsetFileName(file_begin)))) {
      if (IsLiteQueue(bounds.queue.topic)) {
        missing_lite_queues.insert(bounds.queue.topic);
        continue;
      }
      missing = true;
      // A deletion also removes the directory. System topics cannot be deleted, and they hold pending
      // delayed, timer and half messages.
      queue_lost_ |= IsSystemTopic(bounds.queue.topic) || deps_.files.Exists(directory);
    }
  }
  if (missing) return true;
  return IsAnyInUseAfter(exact.dispatched, deps_.commit_log, std::move(missing_lite_queues));
}

Result<bool> Recovery::TryExactCheckpoint(const Result<ExactCheckpoint>& exact) {
  if (!exact.ok()) {
    if (exact.status().code() == StatusCode::kNotSupported) return exact.status();
    if (exact.status().code() != StatusCode::kNotFound) {
      deps_.log.Warn("cannot use orbitmq/checkpoint; recovering from the queue and index files",
                     {{"error", exact.status().ToString()}});
    }
    return false;
  }
  // Also from a stale checkpoint: a superfluous setback is harmless, and the scan may not cover the others.
  deps_.queues.clock_setbacks().Restore(exact->clock_setbacks, exact->dispatched - 1,
                                        FromEpochMillis(exact->last_store_time_ms));
  const Result<bool> stale = IsStale(*exact);
  if (!stale.ok()) return stale.status();
  if (*stale) {
    deps_.log.Warn(
        "the store has changed since orbitmq/checkpoint was written (another broker used it, or files were "
        "removed); recovering from the queue and index files");
    return false;
  }
  const bool clean = out_.report.clean_shutdown;
  if (Status s = deps_.index.Load(); !s.ok()) return s;
  auto restored =
      deps_.index.RestoreTo(exact->index, clean ? KeyIndex::Shutdown::kClean : KeyIndex::Shutdown::kCrash);
  if (!restored.ok()) return restored.status();
  if (!*restored) {
    deps_.log.Warn("the index does not match orbitmq/checkpoint; recovering from the queue and index files");
    return false;
  }
  for (QueueBounds bounds : exact->queues) {
    if (IsExpiredLightQueue(bounds, deps_.commit_log)) bounds.min = bounds.max;
    if (Status s = deps_.queues.GetOrCreate(bounds.queue.topic, bounds.queue.queue_id)->Restore(bounds);
        !s.ok())
      return s;
  }
  scan_begin_ = dispatch_from_ = exact->dispatched;
  log_min_before_ = exact->log_min;
  out_.last = {exact->last_record, FromEpochMillis(exact->last_store_time_ms)};
  return true;
}

Status Recovery::StartFromFiles() {
  auto synced_below = FindSyncedBoundary();
  if (!synced_below.ok()) return synced_below.status();
  if (Status s = deps_.queues.LoadFromFiles(*synced_below); !s.ok()) return s;
  if (out_.apache_checkpoint.logics_log_offset == ApacheCheckpoint::kQueuesDiscarded) {
    for (const auto& queue : deps_.queues.All()) {
      if (Status s = deps_.queues.Remove(queue->topic()); !s.ok()) return s;
    }
  }
  LogOffset queues_end{0};
  for (const auto& queue : deps_.queues.All()) {
    queues_end = std::max(queues_end, queue->bounds().end_log_offset);
  }
  if (Status s = CheckAgainstQueues(queues_end); !s.ok()) return s;
  if (Status s = CheckQueuesMatchLog(*synced_below); !s.ok()) return s;
  // The next startup must come to the same conclusion without the exact checkpoint.
  if (Status s = FlushMark(deps_.files, deps_.options.root).Set(evidence_.flushed); !s.ok()) return s;
  if (out_.report.clean_shutdown) evidence_.flushed = std::max(evidence_.flushed, queues_end);
  const bool queues_lost = queue_lost_ || queues_end.value == 0;
  if (queues_lost && out_.apache_checkpoint.logics_time_ms > 0) {
    if (Status s = BeginRebuild(); !s.ok()) return s;
  }
  // If this recovery is interrupted, the next one could mistake the files rebuilt below for the checkpointed
  // ones, because they have the same names.
  if (Status s = DropExactCheckpoint(deps_.files, deps_.options.root); !s.ok()) return s;
  if (Status s = deps_.index.Load(); !s.ok()) return s;
  if (!out_.report.clean_shutdown) {
    const int64_t index_time_ms = out_.apache_checkpoint.SafeIndexTimeMs();
    if (Status s = deps_.index.DropNewerThan(index_time_ms); !s.ok()) return s;
    if (Status s = deps_.index.RebuildNewest(index_time_ms); !s.ok()) return s;
  }
  LogOffset complete = queue_lost_ ? LogOffset{0} : std::min(queues_end, *synced_below);
  // Also after a clean shutdown, because Load may have dropped the newest files.
  if (deps_.options.index_enabled) complete = std::min(complete, deps_.index.end().value_or(LogOffset{0}));
  const auto segments = deps_.commit_log.segments();
  scan_begin_ = segments->empty() ? LogOffset{0} : segments->front()->begin();
  for (const auto& segment : *segments) {
    if (segment->begin() <= complete) scan_begin_ = segment->begin();
  }
  // After a clean shutdown, queues and index are valid up to their ends. After a crash, everything from
  // scan_begin_ is rebuilt and no existing unit is trusted, because a partially written unit looks valid.
  dispatch_from_ = out_.report.clean_shutdown ? complete : scan_begin_;
  if (!out_.report.clean_shutdown) {
    for (const auto& queue : deps_.queues.All()) {
      if (Status s = queue->TruncateAbove(scan_begin_); !s.ok()) return s;
    }
  }
  log_min_before_ = {-1};
  if (scan_begin_.value > 0)
    out_.last = {scan_begin_, FromEpochMillis(out_.apache_checkpoint.logics_time_ms)};
  return {};
}

// Makes an interrupted rebuild look like a crash before any queue was synced, so that it starts over.
Status Recovery::BeginRebuild() {
  const auto abort = deps_.files.Open(PathOf(deps_.options.root, StoreFile::kAbort), OpenMode::kCreate);
  if (!abort.ok()) return abort.status();
  const std::string& root = deps_.options.root;
  const Status saved =
      SaveApacheCheckpoint(deps_.files, root, out_.apache_checkpoint.WithoutQueuesAndIndex());
  return saved.code() == StatusCode::kResourceExhausted ? DropApacheCheckpoint(deps_.files, root) : saved;
}

void Recovery::HidePurgedAndExpired() {
  for (const std::string& topic : deps_.purged.Topics())
    deps_.queues.Purge(topic, deps_.purged.TombstoneOffset(topic));
  for (const auto& [topic, floor] : floors_) deps_.queues.AdvanceMinOfTopic(topic, floor);
}

Status Recovery::FinishDeletions() {
  if (deps_.options.has_light_queues() && source_ == Source::kExact && !deps_.deleted.empty()) {
    if (Status s = deps_.queues.FindFilesToDiscard(); !s.ok()) return s;
  }
  for (const std::string& topic : deps_.deleted.Topics()) {
    if (Status s = deps_.queues.Remove(topic, deps_.deleted.TombstoneOffset(topic)); !s.ok()) {
      return s.Annotate(StrCat("remove the queues of the deleted topic ", topic));
    }
  }
  return {};
}

// The offset from which queue units and index entries may not be on disk. After a crash, this is the start of
// the newest segment whose first record is older than Apache's checkpoint. After a clean shutdown, everything
// is on disk.
Result<LogOffset> Recovery::FindSyncedBoundary() {
  if (out_.report.clean_shutdown) return LogOffset{INT64_MAX};
  const auto segments = deps_.commit_log.segments();
  LogOffset synced_below = segments->empty() ? LogOffset{0} : segments->front()->begin();
  for (const auto& segment : *segments) {
    LogScanner scanner(deps_.commit_log, segment->begin(), LogScanner::BodyChecks::kVerify);
    const auto found = scanner.Next();
    if (found == LogScanner::Found::kFailed) return scanner.why();
    if (found != LogScanner::Found::kRecord || scanner.record().log_offset != segment->begin()) break;
    if (ToEpochMillis(scanner.record().store_time) > out_.apache_checkpoint.SafeTimeMs()) break;
    synced_below = segment->begin();
  }
  return synced_below;
}

Status Recovery::DeferIfDiskFull(const Status& why) {
  if (why.code() != StatusCode::kResourceExhausted) return why;
  if (out_.disk_full.ok()) out_.disk_full = why;
  return {};
}

// If the tombstone exists, the command was executed before the crash. Run applies purges and
// floors after the scan.
Status Recovery::Execute(const TopicCommand& command, const MessageView& record) {
  if (command.action == TopicCommand::Action::kExpire) {
    for (const auto& [topic, floor] : command.floors) floors_[topic] = std::max(floors_[topic], floor);
    return {};
  }
  if (command.action == TopicCommand::Action::kForget) {
    for (const auto& [name, floor] : command.floors) deps_.queues.Forget(name, floor);
    return {};
  }
  const bool deletes = command.action == TopicCommand::Action::kDelete;
  DeletedTopics& tombstones = deletes ? deps_.deleted : deps_.purged;
  if (tombstones.TombstoneOffset(command.topic) >= record.log_offset) return {};
  const DeletedTopics::Deletion deletion{record.log_offset, std::max(deps_.clock.Wall(), record.store_time)};
  Status status =
      tombstones.Add(deps_.files, deps_.options.root, command.topic, deletion, deps_.commit_log.min());
  if (status.ok() && deletes) status = deps_.queues.Remove(command.topic, record.log_offset);
  return status.ok() ? status : status.Annotate(StrCat("execute the record '", command.Encode(), "'"));
}

// If the disk is full, only the index is skipped: a queue needs all its records, because they determine the
// next queue offset.
Status Recovery::AddToQueueAndIndex(const MessageView& record) {
  if (record.log_offset < dispatch_from_ || BugInjected(Bug::kSkipQueueRebuild)) return {};
  if (const auto command = CommittedCommandOf(record)) {
    if (Status s = Execute(*command, record); !s.ok()) return s;
  }
  if (out_.disk_full.ok()) {
    const Status added = deps_.builder.AddToQueueAndIndex(record).status();
    if (added.ok()) return {};
    if (Status s = DeferIfDiskFull(added); !s.ok()) return s;
  }
  (void)deps_.builder.PutIntoQueue(record, PackedPropertiesOf(record));
  return ++buffered_units_ > kBufferedUnitsMax ? out_.disk_full : Status();
}

Status Recovery::WriteOut(size_t queues_max, IndexFile::WriteMode index_mode) {
  if (!out_.disk_full.ok()) return {};
  Status written = deps_.queues.WriteOutTails(queues_max, out_.unsynced).status();
  if (written.ok()) written = deps_.index.WriteOut(index_mode);
  return written.ok() ? written : DeferIfDiskFull(written);
}

Status Recovery::Scan(LogTail& tail) {
  dispatched_end_ = scan_begin_;
  out_.last_dispatched = out_.last;
  const size_t queues_max = source_ == Source::kExact ? kQueuesPerWriteOut : SIZE_MAX;
  const LogScanner& scanner = tail.scanner();
  for (;;) {
    const auto more = tail.Next();
    if (!more.ok()) return more.status();
    if (!*more) break;
    const MessageView& record = scanner.record();
    ++out_.report.records_scanned;
    if (scanner.record_crc_checked()) ++out_.report.record_crcs_checked;
    if (Status s = AddToQueueAndIndex(record); !s.ok()) return s;
    out_.last = {record.log_offset, record.store_time};
    if (out_.disk_full.ok()) {
      out_.last_dispatched = out_.last;
      dispatched_end_ = scanner.position();
    }
    if (out_.report.records_scanned % kRecordsPerWriteOut == 0) {
      if (Status s = WriteOut(queues_max, IndexFile::WriteMode::kIfBufferFull); !s.ok()) return s;
    }
  }
  log_end_ = tail.end();
  if (out_.disk_full.ok()) dispatched_end_ = log_end_;
  return WriteOut(queues_max, IndexFile::WriteMode::kAll);
}

Status Recovery::TruncateLog(LogTail& tail) {
  if (BugInjected(Bug::kKeepTornTail)) return {};
  out_.report.truncation_reason = tail.reason();
  out_.report.truncated_bytes = tail.trailing_bytes();
  if (Status s = tail.Truncate(); !s.ok()) return s;
  // A killed process may leave records that are only in the page cache, and from now on they count as
  // flushed.
  return out_.report.clean_shutdown ? Status() : deps_.commit_log.SyncRange(scan_begin_, log_end_);
}

Status Recovery::TruncateQueues() {
  const LogOffset log_min = deps_.commit_log.min();
  for (const auto& queue : deps_.queues.All()) {
    if (Status s = queue->TruncateAbove(log_end_); !s.ok()) return s;
    if (Status s = UnitChecker(*queue).CheckBatchEnd(); !s.ok()) return s;
    if (source_ == Source::kFiles) {
      if (Status s = queue->ClearUnitsPastEnd(out_.unsynced); !s.ok()) return s;
    }
    // Without the exact checkpoint, any queue file may have been left unsynced by the killed process, so sync
    // them all.
    if (source_ == Source::kFiles && !out_.report.clean_shutdown) {
      if (Status s = queue->AddFilesToSync(out_.unsynced); !s.ok()) return s;
    }
    if (log_min != log_min_before_) deps_.queues.AdvanceMin(queue, log_min);
  }
  if (source_ == Source::kExact && !out_.report.clean_shutdown) deps_.queues.ScheduleStaleUnitClearing();
  if (!out_.report.clean_shutdown) {
    // The directory entries of files created by a killed process may be only in the page cache, so sync the
    // directories too.
    for (const std::string& file : out_.unsynced.files) {
      const std::string queue = DirectoryOf(file);
      out_.unsynced.directories.insert(queue);
      const std::string topic = DirectoryOf(queue);
      out_.unsynced.directories.insert(topic);
      out_.unsynced.directories.insert(DirectoryOf(topic));
    }
    out_.unsynced.directories.insert(deps_.queues.root());
  }
  if (const auto end = deps_.index.end(); end && *end >= log_end_ && log_end_.value > 0) {
    return deps_.index.DropAbove(log_end_);
  }
  return {};
}

}  // namespace orbitmq::store
