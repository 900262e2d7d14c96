// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/base/task.h"
#include "common/env/file_system.h"
#include "orbitmq/time.h"

namespace orbitmq::store {

// The absolute value of the Java hash of "topic#key"; Integer.MIN_VALUE becomes 0.
int32_t IndexKeyHash(std::string_view key_text);

inline constexpr size_t kIndexHeaderBytes = 40;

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

// Maps a slot number to its newest entry, for each chain that has grown since the file was last written. A
// flat hash table, because every indexed key is looked up in it.
class ChainHeads final {
 public:
  struct Head {
    int32_t slot = 0;
    int32_t entry = 0;  // 0 = empty bucket.
  };
  // 0 if the chain has not grown.
  int32_t Find(int32_t slot) const { return buckets_.empty() ? 0 : buckets_[BucketOf(slot)].entry; }
  void Set(int32_t slot, int32_t entry);
  void Clear();
  // All buckets, including the empty ones.
  const std::vector<Head>& buckets() const { return buckets_; }

 private:
  size_t BucketOf(int32_t slot) const;

  std::vector<Head> buckets_;  // The size is a power of two; at most half are used.
  size_t used_ = 0;
};

// One hash index from keys to log offsets.
//
// Format (docs/internals/store-format/indexes.md "Key index"): the header; `slots` i32 values, each the
// newest entry of a chain; entries of i32 hash, i64 log offset, i32 seconds since the file's begin time, i32
// previous entry in the chain. Entries are appended in batches. The header and slots are memory-mapped. Their
// disk blocks are reserved before the first write to the mapping, so that a full disk causes an error instead
// of a later signal; if the file system cannot reserve blocks, they are written instead. This also covers
// sparse files created by other implementations.
//
// Store times decrease if the clock is set back. The sum of all such steps bounds how far entries can be out
// of order, and queries widen their range by it. It is stored in entry 0, which Apache's format does not use.
//
// Invariant: a slot in the file never points to an entry that is not in the file. After the process is
// killed, any broker, including Apache's, can therefore open the file and find all older keys.
//
// Threads: Put, WriteOut on the dispatch executor; Sync on the disk executor; Find from any thread.
class IndexFile final {
 public:
  static Result<std::shared_ptr<IndexFile>> Create(FileSystem& files, const std::string& path,
                                                   IndexShape shape, const IndexHeader& initial_header);
  // kCorrupt if the file size or the header is invalid.
  static Result<std::shared_ptr<IndexFile>> Open(FileSystem& files, const std::string& path,
                                                 IndexShape shape);
  IndexFile(std::unique_ptr<File> file, std::unique_ptr<Mapping> mapping, std::string path, IndexShape shape,
            const IndexHeader& header);

  const std::string& path() const { return path_; }
  IndexHeader header() const;
  bool full() const { return header().next_entry >= shape_.entries; }

  // Returns false, and adds nothing, if the file is full.
  [[nodiscard]] bool Put(int32_t hash, LogOffset at, WallTime store_time);
  // Writes buffered entries to the file: with kAll always, with kIfBufferFull only once 16 KiB are buffered.
  enum class WriteMode : uint8_t { kIfBufferFull, kAll };
  Status WriteOut(WriteMode mode);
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
  // Removes the entries of records at or above `log_end`. Returns false, and changes nothing, if no entry
  // would remain.
  Result<bool> TruncateAbove(LogOffset log_end);

 private:
  int32_t SlotOf(int32_t hash) const { return hash % shape_.slots; }
  char* Slot(int32_t slot) const;
  uint64_t EntryAt(int32_t number) const;
  // Reserves the disk blocks of the header and slots. Call before any write to the mapping.
  // kResourceExhausted if the disk is full.
  Status Reserve();

  std::unique_ptr<File> file_;
  std::unique_ptr<Mapping> mapping_;
  const std::string path_;
  const IndexShape shape_;
  // These two are owned by recovery, then by the dispatch executor.
  bool reserved_ = false;
  int64_t written_rollback_ms_ = 0;
  mutable Mutex mutex_;
  IndexHeader header_ ORBITMQ_GUARDED_BY(mutex_);
  int64_t clock_rollback_ms_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  int32_t written_ ORBITMQ_GUARDED_BY(mutex_) = 1;  // Entries below this number are in the file.
  std::string pending_ ORBITMQ_GUARDED_BY(mutex_);
  ChainHeads pending_heads_ ORBITMQ_GUARDED_BY(mutex_);  // The chains whose newest entry is in pending_.
};

}  // namespace orbitmq::store
