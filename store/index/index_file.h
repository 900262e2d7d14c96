// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/base/task.h"
#include "common/env/file_system.h"
#include "orbitmq/time.h"
#include "store/index/slot_table.h"

namespace orbitmq::store {

// The absolute value of the Java hash of "topic#key"; Integer.MIN_VALUE becomes 0.
int32_t IndexKeyHash(std::string_view key_text);

struct IndexHeader {
  int64_t begin_time_ms = 0;
  int64_t end_time_ms = 0;
  int64_t begin_log_offset = 0;
  int64_t end_log_offset = 0;
  int32_t slots_used = 0;
  int32_t next_entry = 1;  // Entry 0 is never used.

  std::string Encode() const;
  static IndexHeader Decode(std::string_view bytes);
  friend bool operator==(const IndexHeader&, const IndexHeader&) = default;
};

struct IndexShape {
  int32_t slots = 0;
  int32_t entries = 0;
};

// One hash index from keys to log offsets.
//
// Format (docs/internals/store-format/indexes.md "Key index"): the header; `slots` i32 values, each the
// newest entry of a chain; entries of i32 hash, i64 log offset, i32 seconds since the file's begin time, i32
// previous entry in the chain. Entries are appended in batches. While the file grows, its header and slots
// are in memory, and only Sync and Seal write them.
//
// Store times decrease if the clock is set back. The sum of all such steps bounds how far entries can be out
// of order, and queries widen their range by it. It is stored in entry 0, which Apache's format does not use.
//
// Invariant: a slot in the file never points to an entry that is not in the file. After the process is
// killed, any broker, including Apache's, can therefore open the file and find all older keys.
//
// Threads: Put, WriteOut, Seal on the dispatch executor; Sync on the disk executor; Find from any thread.
class IndexFile final {
 public:
  static Result<std::shared_ptr<IndexFile>> Create(FileSystem& files, const std::string& path,
                                                   IndexShape shape, const IndexHeader& initial_header);
  // kCorrupt if the file size or the header is invalid.
  static Result<std::shared_ptr<IndexFile>> Open(FileSystem& files, const std::string& path,
                                                 IndexShape shape);
  IndexFile(std::unique_ptr<File> file, std::string path, IndexShape shape, const IndexHeader& header);

  const std::string& path() const { return path_; }
  IndexHeader header() const;
  bool full() const { return header().next_entry >= shape_.entries; }

  // Returns false, and adds nothing, if the file is full.
  [[nodiscard]] bool Put(int32_t hash, LogOffset at, WallTime store_time);
  // Writes buffered entries to the file: with kAll always, with kIfBufferFull only once 16 KiB are buffered.
  enum class WriteMode : uint8_t { kIfBufferFull, kAll };
  Status WriteOut(WriteMode mode);
  // Writes everything that is in memory, and frees the slots.
  Status Seal();
  // Covers the entries that have been written out.
  Status Sync();

  struct Query {
    int32_t hash = 0;
    int64_t begin_ms = 0;
    int64_t end_ms = 0;
  };
  // Receives log offsets, newest first, until it returns false. An entry stores only a hash and whole
  // seconds, so the record may have a different key or a store time up to one second outside the range.
  using Visitor = UniqueFunction<bool(LogOffset)>;
  // Returns false if `visit` stopped the search, and an error if the file cannot be read.
  Result<bool> Find(const Query& query, Visitor& visit) const;

  // --- recovery
  // How many of the file's newest entries belong to the record at `at`. Buffered entries are not counted.
  int32_t CountTrailingEntriesAt(LogOffset at) const;
  // Keeps the entries below header.next_entry and rebuilds the slots from them. kCorrupt if the entries are
  // inconsistent with each other or with the header.
  Status Rebuild(const IndexHeader& header);
  // Removes the entries of records at or above `log_end`. Returns false if none remains. Write out the
  // buffered entries first.
  Result<bool> TruncateAbove(LogOffset log_end);

 private:
  int32_t SlotOf(int32_t hash) const { return hash % shape_.slots; }
  uint64_t EntryAt(int32_t number) const;
  Status LoadSlots();
  Result<int32_t> ReadSlot(int32_t slot) const;
  Status WriteSlots();
  // Empty if the slots are not in memory, or have no change from this byte on.
  std::optional<SlotTable::Change> TakeWritableChange(uint64_t from) ORBITMQ_REQUIRES(mutex_);

  std::unique_ptr<File> file_;
  const std::string path_;
  const IndexShape shape_;
  int64_t written_rollback_ms_ = 0;  // Owned by recovery, then by the dispatch executor.
  // Held while slots are written or replaced, so that older ones never overwrite newer ones. Taken first.
  Mutex writing_slots_;
  IndexHeader file_header_ ORBITMQ_GUARDED_BY(writing_slots_);
  mutable Mutex mutex_;
  IndexHeader header_ ORBITMQ_GUARDED_BY(mutex_);
  IndexHeader written_ ORBITMQ_GUARDED_BY(mutex_);  // Describes the entries that are in the file.
  int64_t clock_rollback_ms_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  std::string pending_ ORBITMQ_GUARDED_BY(mutex_);               // The later entries.
  std::unique_ptr<SlotTable> slots_ ORBITMQ_GUARDED_BY(mutex_);  // They may point to pending entries.
};

}  // namespace orbitmq::store
