// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/log.h"
#include "store/queue/file_cache.h"
#include "store/queue/queue_unit.h"
#include "store/queue/record_locator.h"

namespace orbitmq::store {

// State shared by all of a store's queues of one kind.
struct QueueFiles {
  FileCache& cache;
  Logger& log;
  RecordLocator records;
  std::string root;  // <store>/consumequeue or batchconsumequeue
  int64_t file_units = 0;
  // The log is divided into spans of 2^span_bits bytes; see ConsumeQueue::FirstRecentOffset.
  int span_bits = 0;
  int64_t unit_bytes = kUnitBytes;
  // Striped locks, selected by queue number. A lock per queue would account for a third of an idle queue's
  // memory.
  std::array<Mutex, 64> locks{};
};

// Files written since the last sync, and directories that got new entries.
struct UnsyncedFiles {
  std::set<std::string> files;
  std::set<std::string> directories;
};

// The files of one consume queue. Positions are unit numbers. This is a stateless view, so it costs an idle
// queue no memory; ConsumeQueue tracks which units are valid.
//
// Threads: any. All methods may block.
class QueueDirectory final {
 public:
  // `number` identifies the queue in the file cache.
  QueueDirectory(QueueFiles& files, const std::string& topic, QueueId id, uint32_t number)
      : files_(files), topic_(topic), id_(id), number_(number) {}

  std::string Directory() const;
  // The first unit of the file that holds `unit`.
  int64_t FileBegin(int64_t unit) const { return unit - unit % files_.file_units; }
  bool HasFileFor(int64_t unit) const { return files_.cache.files().Exists(Path(FileBegin(unit))); }
  Result<std::shared_ptr<File>> FileAt(int64_t file_begin) const;

  // Returns fewer units if a file is short or missing, and an error if one cannot be opened or read.
  Result<std::vector<QueueUnit>> TryReadFiles(int64_t from, int64_t count) const;
  Status WriteUnits(int64_t from, std::string_view units, UnsyncedFiles& unsynced) const;

  struct Extent {
    int64_t min = 0;
    int64_t max = 0;
    int64_t end_log_offset = 0;  // End of the newest record.
  };
  // See ConsumeQueue::Load. Also extends files that a crash left short.
  Result<Extent> Recover(LogOffset synced_below) const;
  // Zeroes or removes everything from unit `end` on.
  Status ClearFrom(int64_t end, UnsyncedFiles& unsynced) const;
  // Removes the files that hold only units below `min`, but never the last one.
  Status RemoveBelow(int64_t min) const;
  // Removes every file and the directory; durable on return.
  Status RemoveFiles() const;
  // Removes every file, the directory and its parent without syncing. For a queue that has only expired
  // units, which may safely reappear after a power loss.
  Status RemoveAllExpired() const;
  Status AddFilesToSync(UnsyncedFiles& unsynced) const;

 private:
  struct FileEntry {
    int64_t begin = 0;  // In units.
    uint64_t bytes = 0;
  };
  std::string Path(int64_t file_begin) const;
  FileCache::Key CacheKey(int64_t file_begin) const { return {number_, file_begin}; }
  Result<std::vector<FileEntry>> ListFiles() const;
  Status CreateQueueFile(int64_t file_begin, UnsyncedFiles& unsynced) const;
  Result<Extent> ScanForEnd(const std::vector<FileEntry>& listed, size_t first, LogOffset synced_below) const;
  // `units` follow `found`, and the first is invalid. Returns the index of the first one that shows the queue
  // to continue; nullopt if it ends there.
  std::optional<size_t> FindEndOfHole(const std::vector<QueueUnit>& units, const Extent& found,
                                      LogOffset synced_below) const;
  Result<bool> IsZeroFrom(const FileEntry& entry, int64_t end) const;

  QueueFiles& files_;
  const std::string& topic_;
  const QueueId id_;
  const uint32_t number_;
};

}  // namespace orbitmq::store
