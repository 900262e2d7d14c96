// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/log_tail.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/env/exhausted_resource.h"
#include "store/api/record_integrity.h"
#include "store/api/store_files.h"
#include "store/log/log_search.h"
#include "store/log/tail_backup.h"

namespace orbitmq::store {
namespace {

// A record can end in zeros.
constexpr int64_t kBackupMarginBytes = int64_t{64} << 10;

Status CorruptBeforeEnd(std::string_view what, std::string_view last_resort) {
  return {StatusCode::kCorrupt,
          StrCat("the commit log is corrupt before its end: ", what,
                 ". Nothing was changed in the log. Replace this replica if another is intact; otherwise ",
                 last_resort)};
}

}  // namespace

Status UnreadableTailError(const Status& read_error) {
  return {read_error.code(),
          StrCat("cannot read the end of the commit log: ", read_error.text(),
                 ". Nothing was changed in the log. Replace this replica if another is intact; otherwise see "
                 "\"Unreadable blocks\" in docs/operating/mqstore.md")};
}

LogTail::LogTail(Dependencies deps, Evidence evidence, LogOffset from)
    : deps_(deps),
      evidence_(evidence),
      scanner_(deps.commit_log, from, LogScanner::BodyChecks::kVerify, &deps.crc_ranges) {}

Result<bool> LogTail::Next() {
  const auto found = scanner_.Next();
  if (found == LogScanner::Found::kFailed) return UnreadableTailError(scanner_.why());
  end_ = scanner_.position();
  if (found == LogScanner::Found::kCorrupt) reason_ = scanner_.why().text();
  if (found == LogScanner::Found::kRecord) {
    const MessageView& record = scanner_.record();
    const RecordIntegrity integrity = scanner_.integrity();
    const Result<bool> partly_written = integrity == RecordIntegrity::kIntact ? false : IsPartlyWritten();
    if (!partly_written.ok()) return partly_written.status();
    if (!*partly_written) {
      if (integrity == RecordIntegrity::kSuspect) {
        if (Status s = CheckSuspectRecord(); !s.ok()) return s;
      }
      newest_time_ms_ = std::max(newest_time_ms_, ToEpochMillis(record.store_time));
      return true;
    }
    end_ = record.log_offset;
    reason_ = "the last record is missing a disk sector of its header, topic or properties";
  }
  if (Status s = ExamineEnd(found); !s.ok()) return s;
  return false;
}

Result<bool> LogTail::IsPartlyWritten() const {
  // Apache's broker has no flush mark, but its checkpoint has the time of the last flushed record.
  const int64_t time_ms = ToEpochMillis(scanner_.record().store_time);
  const bool flushed_by_apache = !evidence_.clears_tail && time_ms > 0 && time_ms < evidence_.flushed_time_ms;
  if (!evidence_.crashed || end_ <= evidence_.flushed || flushed_by_apache || !scanner_.LacksSector())
    return false;
  if (evidence_.may_have_lost_power) return true;
  // A kill can only cut the last write short.
  if (!scanner_.record_bytes().ends_with('\0')) return false;
  LogScanner next(deps_.commit_log, end_, LogScanner::BodyChecks::kTrust);
  const auto found = next.Next();
  if (found == LogScanner::Found::kFailed) return next.why();
  return found == LogScanner::Found::kEnd;
}

// A replica has no CRC ranges. With a corrupt header, the record would enter the wrong queue, where no reader
// misses it.
Status LogTail::CheckSuspectRecord() const {
  const LogOffset at = scanner_.record().log_offset;
  if (deps_.options.record_crc == RecordCrc::kNone ||
      !IsSuspectCorrupt(deps_.commit_log, deps_.crc_ranges, scanner_.record()))
    return {};
  // Another broker may have taken over at the last record, and then the previous one shows nothing.
  const bool flushed_by_us = evidence_.clears_tail && end_ <= evidence_.flushed;
  if (!flushed_by_us && !IntegrityAt(deps_.commit_log, end_)) return {};
  return CorruptBeforeEnd(
      StrCat(deps_.commit_log.Find(at)->path(), ": the record CRC is wrong at log offset ", at.value),
      "enabledAppendPropCRC=false accepts the message, whose body is intact");
}

Status LogTail::ExamineEnd(LogScanner::Found found) {
  data_end_ = end_;
  const bool expected = reason_.empty() && end_ >= evidence_.flushed;
  if (expected && !evidence_.crashed && evidence_.clears_tail) return {};
  const auto data_end = EndOfNonZeroBytes(deps_.commit_log, end_);
  if (!data_end.ok()) return UnreadableTailError(data_end.status());
  data_end_ = *data_end;
  if (expected && data_end_ == end_) return {};
  if (reason_.empty())
    reason_ = StrCat(deps_.commit_log.directory(), ": zeros instead of a record at log offset ", end_.value);
  const auto next = FindRecordAfter(deps_.commit_log, end_, deps_.crc_ranges);
  if (next.ok() && !*next) return {};
  if (!next.ok() && next.status().code() != StatusCode::kCorrupt) return next.status();
  records_follow_ = true;
  const auto torn = IsTorn(found, next.ok() ? *next : std::nullopt);
  if (!torn.ok() || *torn) return torn.status();
  return CorruptBeforeEnd(reason_, "run mqstore repair, which discards only the corrupt messages");
}

Result<bool> LogTail::IsTorn(LogScanner::Found found, std::optional<LogOffset> next) const {
  if (end_ < evidence_.flushed) return false;
  if (evidence_.clears_tail) return found == LogScanner::Found::kCorrupt ? scanner_.MayBeTorn() : true;
  if (newest_time_ms_ >= evidence_.flushed_time_ms) return true;
  if (!next) return false;
  LogScanner later(deps_.commit_log, *next, LogScanner::BodyChecks::kTrust);
  if (later.Next() != LogScanner::Found::kRecord) return later.why();
  const int64_t time_ms = ToEpochMillis(later.record().store_time);
  const bool left_by_truncation = time_ms < newest_time_ms_;
  return left_by_truncation || time_ms > evidence_.flushed_time_ms;
}

// The broker takes an empty `boot` file for a power loss.
Status MarkLogIncomplete(FileSystem& files, const std::string& root) {
  const std::string path = PathOf(root, StoreFile::kBootId);
  const auto file = files.Open(path, OpenMode::kCreate);
  // A store of Apache's broker lacks the directory, and a full disk must not prevent a start.
  if (!file.ok()) return files.Exists(path) ? file.status() : Status();
  if (Status s = (*file)->Truncate(0); !s.ok()) return s;
  return (*file)->Sync();
}

Status LogTail::Truncate() {
  if (reason_.empty() && !evidence_.crashed && evidence_.clears_tail) return {};
  const bool lost = end_ < evidence_.flushed;
  if (lost) {
    deps_.log.Error("flushed records at the end of the commit log are corrupt or missing; check the disk",
                    {{"log_end", end_.value}, {"flushed", evidence_.flushed.value}});
  }
  if (lost || records_follow_) {
    if (Status s = MarkLogIncomplete(deps_.files, deps_.options.root); !s.ok()) return s;
  }
  if (records_follow_ || (lost && data_end_ > end_)) {
    const LogOffset to =
        std::min(deps_.commit_log.Find(data_end_ - 1)->end(), data_end_ + kBackupMarginBytes);
    const auto backup =
        BackUpTail(deps_.files, deps_.options.root, deps_.commit_log, end_, to, deps_.clock.WallMillis());
    // A full disk must not prevent a start.
    if (!backup.ok() && ExhaustedResourceOf(backup.status()) != ExhaustedResource::kDiskSpace)
      return backup.status();
    deps_.log.Warn("the truncated tail may hold acknowledged messages",
                   {{"backup", backup.ok() ? backup->directory : backup.status().ToString()}});
  }
  if (data_end_ > end_) {
    deps_.log.Warn("truncated trailing bytes after the end of the commit log",
                   {{"log_end", end_.value}, {"bytes", trailing_bytes()}, {"reason", reason_}});
  }
  return deps_.commit_log.TruncateInPlace(end_);
}

}  // namespace orbitmq::store
