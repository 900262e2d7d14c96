// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/file_system.h"
#include "common/env/log.h"
#include "store/api/store_files.h"
#include "store/index/key_index.h"
#include "store/log/commit_log.h"
#include "store/log/crc_ranges.h"
#include "store/queue/deleted_topics.h"
#include "tools/mqstore/read_only_overlay.h"

namespace orbitmq::tools {

// Where a store is and how to read it. Zero and empty values are detected from the files.
struct StoreLocation {
  std::string root;            // storePathRootDir
  std::string commit_log_dir;  // storePathCommitLog; empty = root/commitlog
  int64_t segment_bytes = 0;
  int32_t index_slots = 0;
  enum class Locking : uint8_t {
    kTake,  // Fails if a broker is running.
    kNone,  // Reads the store even while a broker changes it. Findings may then be wrong.
  };
  Locking locking = Locking::kTake;
};

// A read-only view of an OrbitMQ or Apache RocketMQ store directory, which may be corrupt.
// Threads: one at a time.
class StoreDirectory final {
 public:
  // Errors: kNotFound if the directory does not exist or contains no store, kAlreadyExists if a broker is
  // running, kCorrupt if the segments are inconsistent, kIoError.
  static Result<std::unique_ptr<StoreDirectory>> Open(FileSystem& files, Logger& log,
                                                      const StoreLocation& location);
  StoreDirectory(FileSystem& files, Logger& log, store::StoreOptions options);

  FileSystem& files() { return overlay_; }
  const store::CommitLog& log() const { return log_; }
  // The values of root, commit_log_dir, segment_bytes, queue_file_units, index_slots and index_entries that
  // match this store.
  const store::StoreOptions& options() const { return options_; }
  std::string Path(store::StoreFile file) const { return store::PathOf(options_.root, file); }
  // The last broker did not shut down cleanly, or is still running. The next startup will run crash recovery.
  bool crashed() const { return crashed_; }
  bool has_index() const { return has_index_; }
  LogOffset log_begin() const;
  // The parts of the log where every record must end with a CRC.
  const store::CrcRanges& crc_ranges() const { return crc_ranges_; }
  const store::DeletedTopics& deleted() const { return deleted_; }
  // Releases the lock, for code that opens the same directory as a store.
  void Unlock() { lock_.reset(); }

 private:
  ReadOnlyOverlay overlay_;
  const store::StoreOptions options_;
  std::unique_ptr<FileLock> lock_;
  store::CommitLog log_;
  store::CrcRanges crc_ranges_;
  store::DeletedTopics deleted_;
  bool crashed_ = false;
  bool has_index_ = false;
};

// The directories into which repairs of the store at `root` have moved files, oldest first.
Result<std::vector<std::string>> RepairBackupsOf(FileSystem& files, const std::string& root);

}  // namespace orbitmq::tools
