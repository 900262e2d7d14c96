// SPDX-License-Identifier: Apache-2.0
#include "store/queue/queue_directory.h"

#include <algorithm>
#include <span>

#include "common/base/strings.h"
#include "store/log/segment_file.h"

namespace orbitmq::store {
namespace {
constexpr int64_t kScanUnits = 4096;
// Apache searches for the end of a queue starting from the third-last file.
constexpr size_t kFilesScanned = 3;
constexpr size_t kBlockBytes = 4096;

std::string_view SizeOptionOf(const QueueFiles& files) {
  return files.unit_bytes == kUnitBytes ? "mappedFileSizeConsumeQueue" : "mapperFileSizeBatchConsumeQueue";
}
}  // namespace

std::string QueueDirectory::Directory() const { return StrCat(files_.root, "/", topic_, "/", id_); }

std::string QueueDirectory::Path(int64_t file_begin) const {
  return StrCat(Directory(), "/", OffsetFileName(file_begin * files_.unit_bytes));
}

Result<std::shared_ptr<File>> QueueDirectory::FileAt(int64_t file_begin) const {
  const FileCache::Key key = CacheKey(file_begin);
  if (auto file = files_.cache.Get(key)) return file;
  return files_.cache.Open(key, Path(file_begin));
}

Result<std::vector<QueueUnit>> QueueDirectory::TryReadFiles(int64_t from, int64_t count) const {
  std::vector<QueueUnit> units;
  units.reserve(static_cast<size_t>(count));
  std::string buffer;
  while (count > 0) {
    const int64_t begin = FileBegin(from);
    const int64_t here = std::min(count, begin + files_.file_units - from);
    auto file = FileAt(begin);
    if (file.status().code() == StatusCode::kNotFound) break;
    if (!file.ok()) return file.status();
    buffer.resize(static_cast<size_t>(here * files_.unit_bytes));
    auto read = (*file)->ReadAt(static_cast<uint64_t>((from - begin) * files_.unit_bytes), buffer);
    if (!read.ok()) {
      files_.log.Error("cannot read a consume queue file", {{"status", read.status().ToString()}});
      return read.status();
    }
    const auto unit_bytes = static_cast<size_t>(files_.unit_bytes);
    const size_t whole = *read / unit_bytes;
    for (size_t i = 0; i < whole; ++i) units.push_back(DecodeUnit(buffer.data() + i * unit_bytes));
    if (whole < static_cast<size_t>(here)) break;
    from += here;
    count -= here;
  }
  return units;
}

Status QueueDirectory::CreateQueueFile(int64_t file_begin, UnsyncedFiles& unsynced) const {
  const std::string path = Path(file_begin);
  FileSystem& files = files_.cache.files();
  const std::string directory = Directory();
  if (Status s = files.Exists(path) ? Status() : files.CreateDirectories(directory); !s.ok()) return s;
  // Needed even if the file exists: a process that was killed before its next checkpoint may have created it.
  unsynced.directories.insert(directory);
  unsynced.directories.insert(StrCat(files_.root, "/", topic_));
  unsynced.directories.insert(files_.root);
  unsynced.directories.insert(DirectoryOf(files_.root));
  auto file = files_.cache.Create(CacheKey(file_begin), path,
                                  static_cast<uint64_t>(files_.file_units * files_.unit_bytes));
  return file.ok() ? Status() : file.status();
}

Status QueueDirectory::WriteUnits(int64_t from, std::string_view units, UnsyncedFiles& unsynced) const {
  while (!units.empty()) {
    const int64_t begin = FileBegin(from);
    const auto bytes_left = static_cast<size_t>((begin + files_.file_units - from) * files_.unit_bytes);
    const std::string_view piece[] = {units.substr(0, bytes_left)};
    auto file = FileAt(begin);
    if (!file.ok() || from == begin) {
      if (Status s = CreateQueueFile(begin, unsynced); !s.ok()) return s;
      file = FileAt(begin);
      if (!file.ok()) return file.status();
    }
    if (Status s = (*file)->WriteAt(static_cast<uint64_t>((from - begin) * files_.unit_bytes), piece);
        !s.ok())
      return s;
    unsynced.files.insert(Path(begin));
    from += static_cast<int64_t>(piece[0].size()) / files_.unit_bytes;
    units.remove_prefix(piece[0].size());
  }
  return {};
}

Status QueueDirectory::RemoveBelow(int64_t min) const {
  if (min < files_.file_units) return {};  // Unit `min` is in the first file.
  auto listed = ListFiles();
  if (!listed.ok()) return listed.status();
  for (size_t i = 0; i + 1 < listed->size(); ++i) {
    const int64_t begin = (*listed)[i].begin;
    if (begin + files_.file_units > min) break;
    files_.cache.Evict(CacheKey(begin));
    if (Status s = files_.cache.files().Remove(Path(begin)); !s.ok()) return s;
  }
  return {};
}

Status QueueDirectory::RemoveAllExpired() const {
  const auto listed = ListFiles();
  if (!listed.ok()) return listed.status();
  FileSystem& files = files_.cache.files();
  for (const FileEntry& entry : *listed) {
    files_.cache.Evict(CacheKey(entry.begin));
    if (Status s = files.Remove(Path(entry.begin)); !s.ok() && s.code() != StatusCode::kNotFound) return s;
  }
  // These fail harmlessly if the directories are missing or contain unrelated files.
  (void)files.Remove(Directory());
  (void)files.Remove(StrCat(files_.root, "/", topic_));
  return {};
}

Status QueueDirectory::RemoveFiles() const {
  FileSystem& files = files_.cache.files();
  const std::string directory = Directory();
  if (!files.Exists(directory)) return {};
  auto listed = files.List(directory);
  if (!listed.ok()) return listed.status();
  // Newest first, so that a crash leaves a shorter queue and never one with a gap.
  for (auto it = listed->rbegin(); it != listed->rend(); ++it) {
    const auto begin = ParseOffsetFileName(it->name);
    if (it->is_directory || !begin) continue;
    files_.cache.Evict(CacheKey(*begin / files_.unit_bytes));
    const Status s = files.Remove(StrCat(directory, "/", it->name));
    // Retention may have deleted the file concurrently.
    if (!s.ok() && s.code() != StatusCode::kNotFound) return s;
  }
  // Sync before a checkpoint without the queue is written. Otherwise a crash could restore the files, and a
  // new queue would adopt them.
  if (Status s = files.SyncDirectory(directory); !s.ok()) return s;
  // Fails harmlessly if the directory contains unrelated files.
  (void)files.Remove(directory);
  return {};
}

Result<std::vector<QueueDirectory::FileEntry>> QueueDirectory::ListFiles() const {
  FileSystem& files = files_.cache.files();
  const std::string directory = Directory();
  std::vector<FileEntry> found;
  if (!files.Exists(directory)) return found;
  auto listed = files.List(directory);
  if (!listed.ok()) return listed.status();
  for (const DirEntry& entry : *listed) {
    const auto begin = ParseOffsetFileName(entry.name);
    if (entry.is_directory || !begin) continue;
    if (*begin % (files_.file_units * files_.unit_bytes) != 0) {
      return Status(StatusCode::kCorrupt,
                    StrCat(directory, "/", entry.name, ": file name is not a multiple of ",
                           SizeOptionOf(files_), " ", files_.file_units * files_.unit_bytes));
    }
    found.push_back({*begin / files_.unit_bytes, entry.size});
  }
  return found;
}

Result<QueueDirectory::Extent> QueueDirectory::Recover(LogOffset synced_below) const {
  auto listed = ListFiles();
  if (!listed.ok()) return listed.status();
  const auto file_bytes = static_cast<uint64_t>(files_.file_units * files_.unit_bytes);
  size_t first = 0;
  for (size_t i = 0; i < listed->size(); ++i) {
    const FileEntry& entry = (*listed)[i];
    if (entry.bytes > file_bytes) {
      return Status(StatusCode::kCorrupt, StrCat(Path(entry.begin), ": file size is ", entry.bytes,
                                                 " bytes, but ", SizeOptionOf(files_), " is ", file_bytes,
                                                 "; set it to the size the queue was written with"));
    }
    if (entry.bytes < file_bytes) {
      auto extended = files_.cache.Create(CacheKey(entry.begin), Path(entry.begin), file_bytes);
      if (!extended.ok()) return extended.status();
    }
    if (i > 0 && entry.begin != (*listed)[i - 1].begin + files_.file_units) {
      files_.log.Error("files of a consume queue are missing", {{"before", Path(entry.begin)}});
      first = i;
    }
  }
  return ScanForEnd(*listed, first, synced_below);
}

Result<QueueDirectory::Extent> QueueDirectory::ScanForEnd(const std::vector<FileEntry>& listed, size_t first,
                                                          LogOffset synced_below) const {
  int64_t end = listed.empty() ? 0 : listed[first].begin;
  int64_t end_log_offset = 0;
  // The files before a missing one still count, so that readers wait at the gap instead of skipping them.
  const int64_t min = listed.empty() ? 0 : listed.front().begin;
  if (!listed.empty()) {
    size_t at = std::max(first, listed.size() - std::min(listed.size(), kFilesScanned));
    for (; at > first; --at) {
      const auto oldest = TryReadFiles(listed[at].begin, 1);
      if (!oldest.ok()) return oldest.status();
      if (!oldest->empty() && oldest->front().record_bytes > 0 && oldest->front().log_offset < synced_below)
        break;
    }
    end = listed[at].begin;
  }
  const int64_t last = listed.empty() ? 0 : listed.back().begin + files_.file_units;
  while (end < last) {
    const auto units = TryReadFiles(end, std::min(kScanUnits, last - end));
    if (!units.ok()) return units.status();
    const int64_t begin = end;
    for (const QueueUnit& unit : *units) {
      if (unit.log_offset.value < 0 || unit.record_bytes <= 0) break;
      if (!IsFiller(unit)) end_log_offset = RecordEndOf(unit).value;
      ++end;
    }
    if (end > begin) continue;
    const auto resumed = FindEndOfHole(*units, {min, end, end_log_offset}, synced_below);
    if (!resumed) break;
    files_.log.Error("a consume queue has corrupt entries; run mqstore repair",
                     {{"directory", Directory()}, {"entry", end}});
    end += static_cast<int64_t>(*resumed) + 1;
    end_log_offset = RecordEndOf((*units)[*resumed]).value;
  }
  return Extent{min, end, end_log_offset};
}

std::optional<size_t> QueueDirectory::FindEndOfHole(const std::vector<QueueUnit>& units, const Extent& found,
                                                    LogOffset synced_below) const {
  for (size_t i = 0; i < units.size(); ++i) {
    const LogOffset position{units[i].log_offset.value & INT64_MAX};
    if (position.value == 0 || position >= synced_below) continue;
    const bool in_order = position.value >= found.end_log_offset;
    if (in_order && units[i].record_bytes > 0 && files_.records.IsDeleted(position)) return i;
    const QueueOffset at{found.max + static_cast<int64_t>(i)};
    if (files_.unit_bytes == kUnitBytes ? files_.records.Holds({topic_, id_}, at, position)
                                        : in_order && files_.records.Find({topic_, id_}, position).ok()) {
      return i;
    }
  }
  return std::nullopt;
}

// Whether the file contains only zeros from unit `end` on. Uses SeekData to avoid reading megabytes of
// holes.
Result<bool> QueueDirectory::IsZeroFrom(const FileEntry& entry, int64_t end) const {
  const auto file_bytes = static_cast<uint64_t>(files_.file_units * files_.unit_bytes);
  if (entry.bytes != file_bytes) return false;
  auto file = FileAt(entry.begin);
  if (!file.ok()) return file.status();
  auto at = static_cast<uint64_t>(std::max<int64_t>(0, end - entry.begin) * files_.unit_bytes);
  char block[kBlockBytes];
  while (at < file_bytes) {
    auto found = (*file)->SeekData(at);
    if (!found.ok()) return found.status();
    if (!*found) return true;
    at = std::max(at, **found);
    const uint64_t block_end = std::min(file_bytes, (at / kBlockBytes + 1) * kBlockBytes);
    auto got = (*file)->ReadAt(at, std::span(block).first(static_cast<size_t>(block_end - at)));
    if (!got.ok()) return got.status();
    if (std::string_view(block, *got).find_first_not_of('\0') != std::string_view::npos) return false;
    at = block_end;
  }
  return true;
}

Status QueueDirectory::ClearFrom(int64_t end, UnsyncedFiles& unsynced) const {
  auto listed = ListFiles();
  if (!listed.ok()) return listed.status();
  const auto file_bytes = static_cast<uint64_t>(files_.file_units * files_.unit_bytes);
  for (auto it = listed->rbegin(); it != listed->rend(); ++it) {
    const bool first = std::next(it) == listed->rend();
    const std::string path = Path(it->begin);
    if (it->begin >= end && !first) {
      files_.cache.Evict(CacheKey(it->begin));
      if (Status s = files_.cache.files().Remove(path); !s.ok()) return s;
      continue;
    }
    if (it->begin + files_.file_units <= end) break;
    auto clean = IsZeroFrom(*it, end);
    if (!clean.ok()) return clean.status();
    if (*clean) continue;
    auto file = FileAt(it->begin);
    if (!file.ok()) return file.status();
    const int64_t kept = std::max<int64_t>(0, end - it->begin);
    if (Status s = (*file)->Truncate(static_cast<uint64_t>(kept * files_.unit_bytes)); !s.ok()) return s;
    if (Status s = (*file)->Truncate(file_bytes); !s.ok()) return s;
    unsynced.files.insert(path);
  }
  return {};
}

Status QueueDirectory::AddFilesToSync(UnsyncedFiles& unsynced) const {
  auto listed = ListFiles();
  if (!listed.ok()) return listed.status();
  for (const FileEntry& entry : *listed) unsynced.files.insert(Path(entry.begin));
  return {};
}

}  // namespace orbitmq::store
