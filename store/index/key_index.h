// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/env/log.h"
#include "store/api/message_store.h"
#include "store/index/index_file.h"
#include "store/index/index_keys.h"

namespace orbitmq::store {

// The message index by key: a sequence of IndexFiles, of which the last one grows.
//
// Threads: Put, WriteOut on the dispatch executor (recovery before that); Sync, RemoveBelow on the disk
// executor; Find from any thread.
class KeyIndex final {
 public:
  // `on_unreadable` gets the path of a file that Find cannot read. It must not block.
  KeyIndex(FileSystem& files, Clock& clock, Logger& log, const StoreOptions& options,
           std::function<void(const std::string& path)> on_unreadable);

  // Indexes a record's UNIQ_KEY, KEYS and tag. Ignores records below the end of the index; for the last
  // indexed record, adds only the missing entries. Returns kResourceExhausted or kIoError if a new file
  // cannot be created; the call may be retried.
  Status Put(const MessageView& record, const PackedProperties& packed);
  Status WriteOut(IndexFile::WriteMode mode);
  Status Sync();
  void RemoveBelow(LogOffset log_min);

  // Calls `visit` with the log offsets of candidate records (see IndexFile::Visitor), newest first and
  // possibly with duplicates. Check each candidate with MatchesIn. Returns the header of the newest file, or
  // the error that made the search incomplete.
  Result<IndexHeader> Find(const QueryRequest& request, IndexFile::Visitor visit) const;
  // The record if it matches the request's topic, key and time range. For a packed batch, the messages that
  // do, as separate records and newest first. `view` is the decoded `record`.
  static BytesChain MatchesIn(const Bytes& record, const MessageView& view, const QueryRequest& request);

  // --- checkpoints and recovery
  // The end of the index: the last file's name and header; empty without files.
  struct Position {
    std::string file;
    IndexHeader header;
  };
  Position position() const;
  // Opens the files. Deletes a corrupt or unreadable file and all later ones; the log scan rebuilds them.
  Status Load();
  // Rolls the index back to a checkpointed position. Returns false if the files do not match it. After a
  // crash it rebuilds the slots from the entries, because pages written since may or may not be on disk.
  enum class Shutdown : uint8_t { kClean, kCrash };
  Result<bool> RestoreTo(const Position& position, Shutdown shutdown);
  // Used after DropNewerThan when there is no checkpointed position. Checks and rebuilds the last file and
  // any earlier files that end at `time_ms`. Deletes a file whose entries do not match its header, and all
  // later ones.
  Status RebuildNewest(int64_t time_ms);
  // Deletes files with entries newer than `time_ms` (Apache's rule after a crash).
  Status DropNewerThan(int64_t time_ms);
  Status DropAll() { return DropNewerThan(INT64_MIN); }
  // Removes the entries of records at or above `log_end`, and any files that become empty.
  Status DropAbove(LogOffset log_end);
  // Where a scan must begin to complete the index; nullopt without files.
  std::optional<LogOffset> end() const;

  // --- repairs
  // An index to which the records from its end() on must be added. It shares the files before `path`, and
  // builds the others in a scratch directory, so that this one keeps serving. Threads: any.
  Result<std::unique_ptr<KeyIndex>> BeginReplacement(const std::string& path) const;
  // Takes over the files of a replacement that has caught up and is synced. After an error, only recovery can
  // complete the index. Threads: the dispatch executor.
  Status Adopt(KeyIndex& replacement);
  // Deletes what an unfinished replacement has built.
  Status DiscardReplacement() const;

 private:
  using Files = std::vector<std::shared_ptr<IndexFile>>;
  std::shared_ptr<const Files> all() const;
  void Publish(Files files);
  Status PutKey(int32_t hash, const MessageView& record);
  void FindNewestRecord();
  Result<std::shared_ptr<IndexFile>> WritableFile();
  Status DropFrom(size_t first);

  FileSystem& files_;
  Clock& clock_;
  Logger& log_;
  const StoreOptions& options_;
  const std::function<void(const std::string&)> on_unreadable_;
  std::string directory_;      // Where new files are created.
  std::string replaces_from_;  // In a replacement, the path of the first file that it does not share.
  const IndexShape shape_;
  std::shared_ptr<IndexFile> active_;  // The file that received the last key; null if Put must look it up.
  // The record of the newest entry, and how many entries it has so far. Some may be missing, because the next
  // file could not be created or was lost in a crash.
  int64_t newest_record_ = -1;
  int32_t newest_entries_ = 0;
  std::vector<int32_t> hashes_;           // Saves Put an allocation.
  std::weak_ptr<IndexFile> last_synced_;  // The active file at the last Sync. Owned by the disk executor.
  mutable Mutex mutex_;
  std::shared_ptr<const Files> index_files_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::store
