// SPDX-License-Identifier: Apache-2.0
#include "store/log/crc_ranges.h"

#include <algorithm>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/env/file_with_backup.h"
#include "store/api/store_files.h"
#include "store/log/log_scanner.h"

namespace orbitmq::store {
namespace {

constexpr std::string_view kRangesMagic = "OMQRCRC";
constexpr uint8_t kRangesVersion = 1;
// Toggling the option adds a range. Beyond this limit the oldest ranges are dropped, and their record CRCs
// are no longer checked.
constexpr size_t kRangesMax = 1024;
constexpr uint64_t kSmallFileBytesMax = 64 * 1024;

std::string RangesFilePath(const std::string& root) { return PathOf(root, StoreFile::kRecordCrcRanges); }

std::string TokenLine(uint64_t token) { return StrCat("\norbitmq ", token, "\n"); }

// Whether a complete record with a valid CRC starts at `at` and ends at `end`.
Result<bool> EndsWithRecord(const CommitLog& log, LogOffset at, LogOffset end) {
  if (at >= end || log.Find(at) == nullptr) return false;
  LogScanner scanner(log, at, LogScanner::BodyChecks::kVerify);
  auto found = scanner.Next();
  if (found == LogScanner::Found::kFailed) return scanner.why();
  if (found != LogScanner::Found::kRecord || scanner.position() > end) return false;
  const RecordCrcCheck crc = CheckRecordCrc(scanner.record_bytes(), scanner.record());
  if (crc != RecordCrcCheck::kMatches && crc != RecordCrcCheck::kNoSpace) return false;
  if (scanner.position() == end) return true;
  // Only an end-of-segment filler may separate the record from `end`.
  found = scanner.Next();
  if (found == LogScanner::Found::kFailed) return scanner.why();
  return (found == LogScanner::Found::kRecord ? scanner.record().log_offset : scanner.position()) >= end;
}

// Whether no other broker has opened the store since this token was written to it.
bool TokenIsIntact(const CrcRanges::LoadContext& context, uint64_t token) {
  if (token == 0) return false;
  auto abort = ReadWholeFile(context.files, PathOf(context.root, StoreFile::kAbort), kSmallFileBytesMax);
  auto lock = ReadWholeFile(context.files, PathOf(context.root, StoreFile::kLock), kSmallFileBytesMax);
  return abort.ok() && abort->ends_with(TokenLine(token)) && lock.ok() &&
         *lock == CrcRanges::LockFileText(token);
}

Result<CrcRanges> ReadRangesFile(const CrcRanges::LoadContext& context) {
  CrcRanges out;
  const FileWithBackup file{.path = RangesFilePath(context.root),
                            .bytes_max = kSmallFileBytesMax,
                            .on_corrupt = CorruptFileAction::kLeave};
  const auto version =
      LoadFileWithBackup(context.files, context.log, file, [&out](std::string_view bytes) -> Status {
        auto decoded = CrcRanges::Decode(bytes);
        if (!decoded.ok()) return decoded.status();
        out = *std::move(decoded);
        return {};
      });
  if (version.ok()) return out;
  if (version.status().code() != StatusCode::kCorrupt) return version.status();
  context.log.Error("orbitmq/record_crc is corrupt; record CRCs in the existing log will not be checked",
                    {{"error", version.status().ToString()}});
  return CrcRanges();
}

}  // namespace

Result<CrcRanges> CrcRanges::Load(const LoadContext& context) {
  auto saved = ReadRangesFile(context);
  if (!saved.ok()) return saved.status();
  const auto log_discarded = [&context](const Range& range) {
    context.log.Warn(
        "record CRCs will not be checked in a log range whose end was rewritten by another process",
        {{"from", range.begin.value}, {"to", range.end.value}});
  };
  CrcRanges kept;
  for (Range range : saved->ranges_) {
    if (range.end == kOpen) {
      if (TokenIsIntact(context, saved->token_)) {
        kept.token_ = saved->token_;
        kept.ranges_.push_back(range);
        continue;
      }
      if (context.exact_end <= range.begin) continue;
      range.end = context.exact_end;
      range.last_record = context.exact_last_record;
    }
    if (range.end <= context.commit_log.min()) continue;
    // A read error is no sign of a rewrite. The reader of that record reports it.
    const Result<bool> unchanged = EndsWithRecord(context.commit_log, range.last_record, range.end);
    if (!unchanged.ok() || *unchanged) {
      kept.ranges_.push_back(range);
    } else {
      log_discarded(range);
    }
  }
  return kept;
}

bool CrcRanges::Covers(LogOffset at) const {
  const auto after =
      std::upper_bound(ranges_.begin(), ranges_.end(), at,
                       [](LogOffset value, const Range& range) { return value < range.begin; });
  return after != ranges_.begin() && at < std::prev(after)->end;
}

bool CrcRanges::EndsAt(LogOffset at) const { return std::ranges::count(ranges_, at, &Range::end) > 0; }

void CrcRanges::Clip(LogOffset min, LogOffset end, LogOffset last_record) {
  std::erase_if(ranges_, [&](const Range& range) { return range.end <= min || range.begin >= end; });
  if (!ranges_.empty() && ranges_.back().end > end) {
    ranges_.back().end = end;
    ranges_.back().last_record = last_record;
  }
  token_ = 0;
}

void CrcRanges::Open(LogOffset begin, uint64_t token) {
  ORBITMQ_CHECK(token != 0 && token_ == 0, "one range is open at a time");
  token_ = token;
  if (!ranges_.empty() && ranges_.back().end == begin) {
    ranges_.back().end = kOpen;
  } else {
    ranges_.push_back({.begin = begin, .end = kOpen, .last_record = {0}});
  }
  if (ranges_.size() > kRangesMax) ranges_.erase(ranges_.begin(), ranges_.end() - kRangesMax);
}

void CrcRanges::Close(LogOffset end, LogOffset last_record) {
  if (token_ == 0) return;
  token_ = 0;
  if (ranges_.back().begin < end) {
    ranges_.back().end = end;
    ranges_.back().last_record = last_record;
  } else {
    ranges_.pop_back();
  }
}

Status CrcRanges::Save(FileSystem& files, const std::string& root) const {
  if (Status s = CreateDirectoriesDurably(files, PathOf(root, StoreFile::kOrbitmqDirectory)); !s.ok())
    return s;
  return WriteFileAtomically(files, RangesFilePath(root), Encode());
}

Status CrcRanges::RemoveFile(FileSystem& files, const std::string& root) {
  for (const std::string& path : {RangesFilePath(root), RangesFilePath(root) + ".bak"}) {
    if (Status s = files.Remove(path); !s.ok() && s.code() != StatusCode::kNotFound) return s;
  }
  return files.SyncDirectory(PathOf(root, StoreFile::kOrbitmqDirectory));
}

std::string CrcRanges::Encode() const {
  std::string out(kRangesMagic);
  ByteWriter writer(out);
  writer.Write<uint8_t>(kRangesVersion);
  writer.Write<uint64_t>(token_);
  writer.Write<uint32_t>(static_cast<uint32_t>(ranges_.size()));
  for (const Range& range : ranges_) {
    writer.Write<int64_t>(range.begin.value);
    writer.Write<int64_t>(range.end.value);
    writer.Write<int64_t>(range.last_record.value);
  }
  writer.Write<uint32_t>(Crc32(out));
  return out;
}

Result<CrcRanges> CrcRanges::Decode(std::string_view bytes) {
  const Status corrupt(StatusCode::kCorrupt, "the file is corrupt");
  if (bytes.size() < kRangesMagic.size() + 1 + 4 || !bytes.starts_with(kRangesMagic)) return corrupt;
  const auto version = static_cast<uint8_t>(bytes[kRangesMagic.size()]);
  if (version > kRangesVersion) {
    return Status(StatusCode::kNotSupported, StrCat("written by a newer version (format ",
                                                    static_cast<int>(version), ", this version supports ",
                                                    static_cast<int>(kRangesVersion), "); use that version"));
  }
  const std::string_view covered = bytes.substr(0, bytes.size() - 4);
  if (LoadBigEndian<uint32_t>(bytes.data() + covered.size()) != Crc32(covered)) return corrupt;
  ByteReader reader(covered.substr(kRangesMagic.size() + 1));
  CrcRanges out;
  out.token_ = reader.Read<uint64_t>();
  const auto count = reader.Read<uint32_t>();
  LogOffset before{-1};
  for (uint32_t i = 0; i < count && reader.ok(); ++i) {
    Range range;
    range.begin = {reader.Read<int64_t>()};
    range.end = {reader.Read<int64_t>()};
    range.last_record = {reader.Read<int64_t>()};
    if (range.begin <= before || range.end <= range.begin) return corrupt;
    before = range.end;
    out.ranges_.push_back(range);
  }
  if (!reader.ok() || reader.remaining() != 0) return corrupt;
  const bool open = !out.ranges_.empty() && out.ranges_.back().end == kOpen;
  if (open != (out.token_ != 0)) return corrupt;
  return out;
}

std::string CrcRanges::AbortFileSuffix(uint64_t token) { return token == 0 ? "" : TokenLine(token); }

std::string CrcRanges::LockFileText(uint64_t token) {
  return token == 0 ? "lock" : StrCat("orbitmq ", token, "\n");
}

}  // namespace orbitmq::store
