// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/store_directory.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/strings.h"
#include "common/message/delay_levels.h"
#include "remoting/protocol/bodies/topics/batch_topics.h"
#include "store/api/store_files.h"
#include "store/api/unsupported_content.h"
#include "store/index/index_file.h"
#include "store/lifecycle/checkpoint.h"
#include "store/log/segment_file.h"
#include "store/queue/consume_queue.h"

namespace orbitmq::tools {
namespace {

// By default, an index file with n slots holds 4n entries. This ratio is assumed if no file has entries that
// reveal the actual layout.
constexpr int64_t kEntriesPerSlot = 4;
constexpr int64_t kShapeAttemptsMax = 1'000'000;
constexpr int64_t kSlotBytes = 4;
constexpr int64_t kEntryBytes = 20;

// The size of the first file that is named after an offset. All segments have this size, except perhaps the
// last.
Result<std::optional<int64_t>> FirstFileSize(FileSystem& files, const std::string& directory) {
  if (!files.Exists(directory)) return std::optional<int64_t>();
  auto listed = files.List(directory);
  if (!listed.ok()) return listed.status();
  for (const DirEntry& entry : *listed) {
    if (!entry.is_directory && store::ParseOffsetFileName(entry.name) && entry.size > 0) {
      return std::optional(static_cast<int64_t>(entry.size));
    }
  }
  return std::optional<int64_t>();
}

Status FindSegmentBytes(FileSystem& files, const StoreLocation& location, store::StoreOptions& options) {
  if (location.segment_bytes > 0) {
    options.segment_bytes = location.segment_bytes;
    return {};
  }
  auto length = FirstFileSize(files, options.commit_log_dir);
  if (!length.ok()) return length.status();
  if (*length) options.segment_bytes = **length;
  return {};
}

Status FindQueueUnits(FileSystem& files, const std::string& root, int64_t unit_bytes, int64_t& file_units) {
  if (!files.Exists(root)) return {};
  auto topics = files.List(root);
  if (!topics.ok()) return topics.status();
  for (const DirEntry& topic : *topics) {
    if (!topic.is_directory) continue;
    auto ids = files.List(StrCat(root, "/", topic.name));
    if (!ids.ok()) return ids.status();
    for (const DirEntry& id : *ids) {
      auto length = FirstFileSize(files, StrCat(root, "/", topic.name, "/", id.name));
      if (!length.ok() || !*length || **length < unit_bytes) continue;
      file_units = **length / unit_bytes;
      return {};
    }
  }
  return {};
}

Status FindQueueShapes(FileSystem& files, store::StoreOptions& options) {
  // Safe: only records stored with enableLmq have light queue offsets.
  options.has_light_queues = [] { return true; };
  const std::string table = store::PathOf(options.root, store::StoreFile::kTopics);
  options.is_batch_topic = [topics = proto::ReadBatchTopics(files, table)](std::string_view topic) {
    return topics.contains(topic);
  };
  // An interrupted repair may have moved all queues aside. The last directory that has any decides.
  auto roots = RepairBackupsOf(files, options.root);
  if (!roots.ok()) return roots.status();
  roots->push_back(options.root);
  for (const std::string& root : *roots) {
    Status s = FindQueueUnits(files, store::PathOf(root, store::StoreFile::kConsumeQueues), store::kUnitBytes,
                              options.queue_file_units);
    if (!s.ok()) return s;
    s = FindQueueUnits(files, store::PathOf(root, store::StoreFile::kBatchConsumeQueues),
                       store::kBatchUnitBytes, options.batch_queue_file_units);
    if (!s.ok()) return s;
  }
  return {};
}

// The position after the last non-zero byte.
Result<int64_t> EndOfData(File& file, int64_t size) {
  std::string chunk(size_t{1} << 20, '\0');
  int64_t end = 0;
  for (int64_t at = 0; at < size; at += std::ssize(chunk)) {
    auto data = file.SeekData(static_cast<uint64_t>(at));
    if (!data.ok()) return data.status();
    if (!*data) break;
    at = static_cast<int64_t>(**data);
    auto got = file.ReadAt(static_cast<uint64_t>(at), chunk);
    if (!got.ok()) return got.status();
    const size_t last = std::string_view(chunk).substr(0, *got).find_last_not_of('\0');
    if (last != std::string_view::npos) end = at + static_cast<int64_t>(last) + 1;
  }
  return end;
}

// Whether the entries can start after this many slots. Entry 0 is never used, and the log offsets of the
// first and last entries must match the header.
bool EntriesFit(File& file, int64_t slots, const store::IndexHeader& header) {
  const auto entry = [&](int64_t number) {
    std::string raw(static_cast<size_t>(kEntryBytes), '\0');
    const int64_t at = kSlotBytes * slots + kEntryBytes * number;
    const auto got = file.ReadAt(store::kIndexHeaderBytes + static_cast<uint64_t>(at), raw);
    return got.ok() && *got == raw.size() ? raw : std::string();
  };
  const auto points_to = [](const std::string& raw, int64_t log_offset) {
    return !raw.empty() && LoadBigEndian<int32_t>(raw.data()) > 0 &&
           LoadBigEndian<int64_t>(raw.data() + 4) == log_offset;
  };
  return points_to(entry(header.next_entry - 1), header.end_log_offset) &&
         points_to(entry(1), header.begin_log_offset) &&
         entry(0).find_first_not_of('\0') == std::string::npos;
}

// Infers the number of slots in an index file. The file does not store it, but it follows from where the
// entries end: they are the last non-zero bytes, apart from leftovers of a crash. nullopt if the file has no
// entries or is corrupt.
Result<std::optional<store::IndexShape>> ShapeOf(FileSystem& files, const std::string& path, int64_t bytes) {
  auto file = files.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return file.status();
  std::string head(store::kIndexHeaderBytes, '\0');
  if (auto got = (*file)->ReadAt(0, head); !got.ok()) return got.status();
  const store::IndexHeader header = store::IndexHeader::Decode(head);
  if (header.next_entry <= 1) return std::optional<store::IndexShape>();
  auto end = EndOfData(**file, bytes + std::ssize(head));
  if (!end.ok()) return end.status();
  int64_t slots = (*end + kEntryBytes - std::ssize(head) - kEntryBytes * header.next_entry) / kSlotBytes;
  // The space after the slots must be a whole number of entries.
  while (slots > 0 && (bytes - kSlotBytes * slots) % kEntryBytes != 0) --slots;
  for (int64_t attempt = 0; slots > 0 && attempt < kShapeAttemptsMax;
       ++attempt, slots -= kEntryBytes / kSlotBytes) {
    const int64_t entries = (bytes - kSlotBytes * slots) / kEntryBytes;
    if (entries < header.next_entry || !EntriesFit(**file, slots, header)) continue;
    return std::optional(store::IndexShape{static_cast<int32_t>(slots), static_cast<int32_t>(entries)});
  }
  return std::optional<store::IndexShape>();
}

Result<bool> FindIndexShape(FileSystem& files, const StoreLocation& location, store::StoreOptions& options) {
  const std::string directory = store::PathOf(options.root, store::StoreFile::kKeyIndex);
  if (!files.Exists(directory)) return false;
  auto listed = files.List(directory);
  if (!listed.ok()) return listed.status();
  int64_t first_file_bytes = 0;
  for (const DirEntry& entry : *listed) {
    const auto bytes = static_cast<int64_t>(entry.size) - static_cast<int64_t>(store::kIndexHeaderBytes);
    if (entry.is_directory || bytes <= 0) continue;
    if (first_file_bytes == 0) first_file_bytes = bytes;
    if (location.index_slots > 0) break;
    auto shape = ShapeOf(files, StrCat(directory, "/", entry.name), bytes);
    if (!shape.ok()) return shape.status();
    if (!*shape) continue;
    options.index_slots = (*shape)->slots;
    options.index_entries = (*shape)->entries;
    return true;
  }
  if (first_file_bytes == 0) return false;
  int64_t slots = first_file_bytes / (kSlotBytes + kEntriesPerSlot * kEntryBytes);
  while (slots > 1 && (first_file_bytes - kSlotBytes * slots) % kEntryBytes != 0) --slots;
  if (location.index_slots > 0) slots = location.index_slots;
  options.index_slots = static_cast<int32_t>(slots);
  options.index_entries = static_cast<int32_t>((first_file_bytes - kSlotBytes * slots) / kEntryBytes);
  return true;
}

}  // namespace

Result<std::vector<std::string>> RepairBackupsOf(FileSystem& files, const std::string& root) {
  const std::string prefix = store::PathOf(root, store::StoreFile::kRepairBackups);
  const std::string parent = DirectoryOf(prefix);
  std::vector<std::string> paths;
  if (!files.Exists(parent)) return paths;
  const auto listed = files.List(parent);
  if (!listed.ok()) return listed.status();
  for (const DirEntry& entry : *listed) {
    std::string path = StrCat(parent, "/", entry.name);
    if (entry.is_directory && path.starts_with(prefix)) paths.push_back(std::move(path));
  }
  return paths;
}

StoreDirectory::StoreDirectory(FileSystem& files, Logger& log, store::StoreOptions options)
    : overlay_(files), options_(std::move(options)), log_(overlay_, log, options_) {}

LogOffset StoreDirectory::log_begin() const {
  const auto segments = log_.segments();
  return segments->empty() ? LogOffset{0} : segments->front()->begin();
}

Result<std::unique_ptr<StoreDirectory>> StoreDirectory::Open(FileSystem& files, Logger& log,
                                                             const StoreLocation& location) {
  store::StoreOptions options;
  options.root = location.root;
  options.commit_log_dir =
      store::PathOf(location.root, store::StoreFile::kCommitLog, location.commit_log_dir);
  if (!files.Exists(options.root)) {
    return Status(StatusCode::kNotFound, StrCat(options.root, ": no such directory"));
  }
  if (Status s = store::CheckFormatLevel(files, options.root); !s.ok()) return s;
  if (!files.Exists(options.commit_log_dir)) {
    return Status(StatusCode::kNotFound,
                  StrCat(options.root,
                         ": not a store directory (no commitlog directory); pass the "
                         "broker's storePathRootDir, and --commit-log if storePathCommitLog is set"));
  }
  std::unique_ptr<FileLock> lock;
  // A copy that no broker has run on has no lock file. Do not create one: this class never writes.
  const std::string lock_path = store::PathOf(options.root, store::StoreFile::kLock);
  if (location.locking == StoreLocation::Locking::kTake && files.Exists(lock_path)) {
    auto taken = files.Lock(lock_path);
    if (!taken.ok()) {
      return taken.status().Annotate(
          StrCat("a broker is running on ", options.root, "; stop it first, or use a copy of the store"));
    }
    lock = *std::move(taken);
  }
  if (Status s = FindSegmentBytes(files, location, options); !s.ok()) return s;
  if (Status s = FindQueueShapes(files, options); !s.ok()) return s;
  auto has_index = FindIndexShape(files, location, options);
  if (!has_index.ok()) return has_index.status();
  const auto levels = ParseDelayLevels(kDelayLevelsDefault);
  if (levels.ok()) options.delay_levels.assign(levels->begin(), levels->end());
  auto directory = std::make_unique<StoreDirectory>(files, log, std::move(options));
  directory->lock_ = std::move(lock);
  directory->has_index_ = *has_index;
  directory->crashed_ = files.Exists(directory->Path(store::StoreFile::kAbort));
  if (Status s = directory->log_.Load(); !s.ok()) return s;
  const auto exact = store::LoadExactCheckpoint(directory->overlay_, NullLogger(), directory->options_.root);
  auto ranges = store::CrcRanges::Load({.files = directory->overlay_,
                                        .log = NullLogger(),
                                        .commit_log = directory->log_,
                                        .root = directory->options_.root,
                                        .exact_end = exact.ok() ? exact->dispatched : LogOffset{0},
                                        .exact_last_record = exact.ok() ? exact->last_record : LogOffset{0}});
  if (!ranges.ok()) return ranges.status();
  directory->crc_ranges_ = *std::move(ranges);
  auto deleted = store::DeletedTopics::Load(directory->overlay_, NullLogger(), directory->options_.root);
  if (!deleted.ok()) return deleted.status();
  directory->deleted_ = *std::move(deleted);
  return directory;
}

}  // namespace orbitmq::tools
