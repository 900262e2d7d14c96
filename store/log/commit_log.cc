// SPDX-License-Identifier: Apache-2.0
#include "store/log/commit_log.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "store/api/store_files.h"

namespace orbitmq::store {
namespace {

std::string WithoutTrailingSlash(std::string directory) {
  while (directory.size() > 1 && directory.back() == '/') directory.pop_back();
  return directory;
}

}  // namespace

CommitLog::CommitLog(FileSystem& files, Logger& log, const StoreOptions& options)
    : files_(files),
      log_(log),
      directory_(WithoutTrailingSlash(PathOf(options.root, StoreFile::kCommitLog, options.commit_log_dir))),
      segment_bytes_(options.segment_bytes),
      reference_bytes_(options.reference_bytes),
      sync_(options.flush_mode == FlushMode::kSync),
      needs_confirmation_(options.needs_confirmation && !BugInjected(Bug::kExposeUnconfirmed)),
      segments_(std::make_shared<const Segments>()) {}

Result<std::shared_ptr<SegmentFile>> CommitLog::OpenSegment(const DirEntry& entry, bool last) {
  const int64_t begin = *ParseOffsetFileName(entry.name);
  const std::string path = directory_ + "/" + entry.name;
  const auto size = static_cast<int64_t>(entry.size);
  if (size != segment_bytes_ && !(last && size < segment_bytes_)) {
    return Status(
        StatusCode::kCorrupt,
        StrCat(path, ": file size is ", size, " bytes, but mappedFileSizeCommitLog is ", segment_bytes_,
               "; set it to the size the log was written with, or restore the file"));
  }
  if (begin % segment_bytes_ != 0) {
    return Status(StatusCode::kCorrupt,
                  StrCat(path, ": file name is not a multiple of mappedFileSizeCommitLog ", segment_bytes_,
                         "; set it to the size of the log's files"));
  }
  auto segment = SegmentFile::Open(files_, directory_, {begin}, segment_bytes_);
  if (!segment.ok() || size == segment_bytes_) return segment;
  log_.Warn("extending the last log file, which a crash left too short", {{"file", path}, {"bytes", size}});
  auto file = files_.Open(path, OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  if (Status s = (*file)->Truncate(static_cast<uint64_t>(segment_bytes_)); !s.ok()) return s;
  if (Status s = (*file)->Sync(); !s.ok()) return s;
  return segment;
}

Status CommitLog::Load() {
  // Do not create the directory yet: if its disk is not mounted, nothing must be left at the mount point.
  if (!files_.Exists(directory_)) return {};
  auto listed = files_.List(directory_);
  if (!listed.ok()) return listed.status();
  std::vector<DirEntry> entries;
  for (DirEntry& entry : *listed) {
    if (!entry.is_directory && ParseOffsetFileName(entry.name)) entries.push_back(std::move(entry));
  }
  if (!entries.empty() && entries.back().size == 0) {
    const std::string path = directory_ + "/" + entries.back().name;
    log_.Warn("removing an empty log file left by a crash", {{"file", path}});
    if (Status s = files_.Remove(path); !s.ok()) return s;
    entries.pop_back();
  }
  Segments segments;
  for (size_t i = 0; i < entries.size(); ++i) {
    auto segment = OpenSegment(entries[i], i + 1 == entries.size());
    if (!segment.ok()) return segment.status();
    if (!segments.empty() && segments.back()->end() != (*segment)->begin()) {
      log_.Error("log files are missing; their messages cannot be read",
                 {{"from", segments.back()->end().value}, {"to", (*segment)->begin().value}});
    }
    segments.push_back(*std::move(segment));
  }
  Publish(std::move(segments));
  return {};
}

Status CommitLog::Rewrite(LogOffset from, LogOffset to) {
  constexpr int64_t kChunkBytes = int64_t{1} << 20;
  std::string chunk;
  for (const auto all = segments(); const auto& segment : *all) {
    const LogOffset end = std::min(to, segment->end());
    for (LogOffset at = std::max(from, segment->begin()); at < end; at += kChunkBytes) {
      chunk.resize(static_cast<size_t>(std::min(end - at, kChunkBytes)));
      if (Status s = segment->Read(at, chunk); !s.ok()) return s;
      const std::string_view pieces[] = {chunk};
      if (Status s = segment->Write(at, pieces); !s.ok()) return s;
    }
  }
  return {};
}

Status CommitLog::TruncateInPlace(LogOffset end) {
  Segments kept;
  std::vector<std::shared_ptr<SegmentFile>> dropped;
  for (const auto all = segments(); const auto& segment : *all) {
    if (segment->begin() < end || kept.empty()) {
      kept.push_back(segment);
    } else {
      dropped.push_back(segment);
    }
  }
  // Newest first, so that a crash in between leaves no gap.
  for (auto it = dropped.rbegin(); it != dropped.rend(); ++it) {
    if (Status s = files_.Remove((*it)->path()); !s.ok()) return s;
  }
  if (!dropped.empty()) {
    if (Status s = files_.SyncDirectory(directory_); !s.ok()) return s;
  }
  if (!kept.empty() && kept.back()->Contains(end)) {
    if (Status s = kept.back()->ClearFrom(end); !s.ok()) return s;
  }
  Publish(std::move(kept));
  return {};
}

Status CommitLog::StartAt(const Start& start) {
  if (Status s = CreateDirectoriesDurably(files_, directory_); !s.ok()) return s;
  const LogOffset end = start.end;
  Segments kept;
  std::shared_ptr<SegmentFile> spare;
  for (const auto all = segments(); const auto& segment : *all) {
    if (segment->begin() <= end) {
      kept.push_back(segment);
    } else if (spare == nullptr && segment->begin() == kept.back()->end() && kept.back()->Contains(end)) {
      if (Status s = segment->ClearFrom(segment->begin()); !s.ok()) return s;
      spare = segment;
    } else if (Status s = files_.Remove(segment->path()); !s.ok()) {
      return s;
    }
  }
  if (kept.empty() || !kept.back()->Contains(end)) {
    auto segment = SegmentFile::Create(files_, directory_, end, segment_bytes_);
    // If the disk is full, the segment is created later, like any next segment of a running store.
    const bool waits = segment.status().code() == StatusCode::kResourceExhausted && !kept.empty() &&
                       kept.back()->end() == end;
    if (!segment.ok() && !waits) return segment.status();
    if (segment.ok()) kept.push_back(*std::move(segment));
  }
  Publish(std::move(kept));
  {
    const MutexLock lock(mutex_);
    spare_ = std::move(spare);
  }
  end_at_startup_ = end;
  appended_.store(end.value);
  flushed_.store(end.value);
  dispatched_.store(start.dispatched.value);
  return {};
}

std::shared_ptr<SegmentFile> CommitLog::active() const { return segments()->back(); }

bool CommitLog::Roll() {
  const MutexLock lock(mutex_);
  if (spare_ == nullptr) return false;
  ORBITMQ_CHECK(spare_->begin() == segments_->back()->end(),
                "the spare segment does not follow the active one");
  auto grown = std::make_shared<Segments>(*segments_);
  grown->push_back(std::move(spare_));
  spare_ = nullptr;
  segments_ = std::move(grown);
  return true;
}

Status CommitLog::SyncRange(LogOffset from, LogOffset to) {
  const auto all = segments();
  for (const auto& segment : *all) {
    if (segment->end() <= from || segment->begin() >= to) continue;
    if (Status s = segment->Sync(); !s.ok()) return s;
  }
  return {};
}

void CommitLog::StartWriteback(LogOffset from, LogOffset to) {
  AdviseRange(*segments(), from, to, Access::kWillSync);
}

Status CommitLog::PrepareSpareSegment() {
  LogOffset begin;
  {
    const MutexLock lock(mutex_);
    if (spare_ != nullptr) return {};
    begin = segments_->back()->end();
  }
  auto segment = SegmentFile::Create(files_, directory_, begin, segment_bytes_);
  if (!segment.ok()) return segment.status().Annotate("prepare the next log file");
  const MutexLock lock(mutex_);
  spare_ = *std::move(segment);
  return {};
}

Status CommitLog::DeleteOldestSegment() {
  std::shared_ptr<SegmentFile> oldest;
  {
    const MutexLock lock(mutex_);
    if (segments_->size() < 2)
      return {StatusCode::kFailedPrecondition, "the active log file cannot be deleted"};
    oldest = segments_->front();
  }
  // Delete the file before updating the list: if the deletion fails, the segment stays in the log along with
  // all newer ones. Readers that have it open are unaffected.
  if (Status s = files_.Remove(oldest->path()); !s.ok()) return s;
  {
    const MutexLock lock(mutex_);
    auto rest = std::make_shared<Segments>(segments_->begin() + 1, segments_->end());
    min_.store(rest->front()->begin().value, std::memory_order_release);
    segments_ = std::move(rest);
  }
  // Sync after each deletion, so that a crash cannot restore an older segment without the newer one.
  return files_.SyncDirectory(directory_);
}

// Newest first, so that a crash in between leaves no gap.
Status CommitLog::RemoveFrom(size_t first) {
  std::shared_ptr<SegmentFile> spare;
  {
    const MutexLock lock(mutex_);
    spare = std::exchange(spare_, nullptr);
  }
  if (spare != nullptr) {
    if (Status s = files_.Remove(spare->path()); !s.ok()) return s;
  }
  Segments kept = *segments();
  while (kept.size() > first) {
    if (Status s = files_.Remove(kept.back()->path()); !s.ok()) return s;
    if (Status s = files_.SyncDirectory(directory_); !s.ok()) return s;
    kept.pop_back();
  }
  const MutexLock lock(mutex_);
  segments_ = std::make_shared<const Segments>(std::move(kept));
  return {};
}

void CommitLog::LowerWatermarksTo(LogOffset end) {
  if (needs_confirmation_) SetConfirmed(std::min(confirmed(), end));
  AllowUnconfirmedUpTo({0});
  dispatched_.store(std::min(dispatched_.load(), end.value), std::memory_order_release);
  flushed_.store(end.value, std::memory_order_release);
  appended_.store(end.value, std::memory_order_release);
}

Status CommitLog::Truncate(LogOffset end) {
  const auto all = segments();
  size_t keep = 0;
  while (keep < all->size() && (*all)[keep]->begin() < end) ++keep;
  // If `end` is the start of the first segment, that segment is kept and emptied.
  keep = std::max<size_t>(keep, 1);
  SegmentFile& last = *(*all)[keep - 1];
  const LogOffset written = std::min(appended(), last.end());
  LowerWatermarksTo(end);
  Status s = RemoveFrom(keep);
  if (s.ok() && written > end) s = last.Erase(end, written);
  return s.WithFatal();
}

// Empties the first segment and removes it only after the new one exists, so that there is always at least
// one segment. With none, the next startup would conclude that the log's disk is missing, and fail.
Status CommitLog::ResetTo(LogOffset begin) {
  const std::shared_ptr<SegmentFile> first = segments()->front();
  if (Status s = Truncate(first->begin()); !s.ok()) return s;
  LowerWatermarksTo(begin);
  dispatched_.store(begin.value, std::memory_order_release);
  if (first->begin() == begin) return {};
  auto segment = SegmentFile::Create(files_, directory_, begin, segment_bytes_);
  if (!segment.ok()) return segment.status().WithFatal();
  Publish({*std::move(segment)});
  if (Status s = files_.Remove(first->path()); !s.ok()) return s.WithFatal();
  return files_.SyncDirectory(directory_).WithFatal();
}

std::shared_ptr<const CommitLog::Segments> CommitLog::segments() const {
  const MutexLock lock(mutex_);
  return segments_;
}

std::shared_ptr<SegmentFile> CommitLog::Find(const Segments& segments, LogOffset at) {
  auto it = std::upper_bound(segments.begin(), segments.end(), at,
                             [](LogOffset value, const auto& segment) { return value < segment->begin(); });
  if (it == segments.begin()) return nullptr;
  --it;
  return (*it)->Contains(at) ? *it : nullptr;
}

std::shared_ptr<SegmentFile> CommitLog::FirstAtOrAfter(LogOffset at) const {
  const auto all = segments();
  auto it = std::lower_bound(all->begin(), all->end(), at,
                             [](const auto& segment, LogOffset value) { return segment->begin() < value; });
  return it == all->end() ? nullptr : *it;
}

Result<Bytes> CommitLog::Read(LogOffset at, size_t count) const {
  const auto segment = Find(at);
  if (segment == nullptr) return Status(StatusCode::kNotFound, "the log no longer contains this offset");
  if (segment->end() - at < static_cast<int64_t>(count)) {
    return Status(StatusCode::kCorrupt,
                  StrCat("a record of ", count, " bytes at log offset ", at.value, " does not fit its file"));
  }
  if (CanReadByReference(at, appended())) return segment->Pin(at, count);
  std::string copy(count, '\0');
  if (Status s = segment->Read(at, copy); !s.ok()) return s;
  return Bytes(std::move(copy));
}

void CommitLog::UnmapOldSegments() {
  const LogOffset end = appended();
  for (const auto all = segments(); const auto& segment : *all) {
    if (end - segment->end() > reference_bytes_) segment->Unmap();
  }
}

LogOffset CommitLog::locally_safe() const {
  const bool waits_for_sync = sync_ && !BugInjected(Bug::kDispatchUnflushed);
  return waits_for_sync ? std::min(flushed(), appended()) : appended();
}

LogOffset CommitLog::visible() const {
  const LogOffset safe = locally_safe();
  const LogOffset replicated = needs_confirmation_ ? confirmed() : LogOffset{deliverable_.load()};
  if (replicated >= safe) return safe;
  const LogOffset released{visible_unconfirmed_to_.load(std::memory_order_acquire)};
  return std::min(safe, std::max({replicated, released, dispatched()}));
}

void CommitLog::Publish(Segments segments) {
  const MutexLock lock(mutex_);
  min_.store(segments.empty() ? 0 : segments.front()->begin().value, std::memory_order_release);
  segments_ = std::make_shared<const Segments>(std::move(segments));
}

}  // namespace orbitmq::store
