// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "tools/mqstore/backup_directory.h"

namespace orbitmq::tools {

struct RestoreOptions {
  std::string backups{};         // A backup directory or an s3:// address.
  int64_t id = 0;                // 0 = the newest backup.
  std::string root{};            // storePathRootDir
  std::string commit_log_dir{};  // storePathCommitLog; empty = root/commitlog
  BackupProgress progress = [](std::string_view, int64_t, int64_t) {};
};

// Restores one backup into a data directory. Holds the locks of both directories.
// Threads: one.
// Invariants:
//  1. The data directory changes only after the entire backup has been verified.
//  2. From the first change to the last, a marker file keeps brokers from starting.
//  3. The previous store is moved, never deleted.
class StoreRestore final {
 public:
  // Verifies the backup and inspects the data directory, without changing it. Errors: kCorrupt if the backup
  // is corrupt or incomplete, kAlreadyExists if either directory is in use, kInvalidArgument if the log's
  // directory must be given, kResourceExhausted if the disk is too small, kNotFound, and I/O errors.
  static Result<std::unique_ptr<StoreRestore>> Plan(Env& env, RestoreOptions options);
  StoreRestore(FileSystem& files, RestoreOptions options, std::unique_ptr<BackupDirectory> backups);

  int64_t id() const { return options_.id; }
  const BackupManifest& manifest() const { return manifest_; }
  int32_t format_level() const { return format_level_; }
  // Whether Run moves an existing store out of the way.
  bool replaces_store() const { return replaces_store_; }
  // The directories that hold the previous store. Before Run, they may not exist yet.
  std::vector<std::string> ReplacedDirectories() const;

  // After an error or a crash, a new restore completes the work.
  Status Run();

 private:
  Status Lock();
  Status Inspect();
  Status CheckFreeSpace();
  // The names of the store's entries in the data directory, or of the segments in the log's directory.
  Result<std::vector<std::string>> ListOwned(const std::string& directory);
  Status WriteMarker(std::string_view phase);
  Status MoveStoreAside();
  Status RemovePartialStore();
  Status WriteFiles();

  FileSystem& files_;
  RestoreOptions options_;
  const std::string log_dir_;
  const std::unique_ptr<BackupDirectory> backups_;
  std::unique_ptr<FileLock> lock_;
  BackupManifest manifest_;
  int32_t format_level_ = 0;
  std::string aside_name_;
  bool replaces_store_ = false;
  bool partial_ = false;  // The store's files are the output of an interrupted restore.
};

}  // namespace orbitmq::tools
