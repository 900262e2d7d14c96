// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/file_system.h"
#include "common/env/object_store.h"

namespace orbitmq::tools {

enum class BackupUse : uint8_t {
  kList,    // Takes no lock.
  kRead,    // Takes the lock of a writable directory, but not that of a bucket.
  kModify,  // Takes the lock.
  kCreate,  // Like kModify, and creates the directory if necessary.
};

// Stores the files of a BackupDirectory, on disk or in a bucket. Keys are paths relative to that directory.
// Threads: one.
class BackupMedium {
 public:
  virtual ~BackupMedium() = default;
  // The files in `directory` and in its immediate subdirectories.
  virtual Result<std::vector<ObjectEntry>> List(const std::string& directory) = 0;
  // Whether the chunk exists with this size. Needs BackupUse::kCreate.
  virtual Result<bool> HasChunk(const ObjectEntry& chunk) = 0;
  // Returns the first file.bytes, or fewer if the file is shorter. kNotFound if it does not exist.
  virtual Result<std::string> Read(const ObjectEntry& file) = 0;
  // Announces the arguments of the next calls of Read.
  virtual void ReadAhead(std::vector<ObjectEntry> /*files*/) {}
  // Atomically creates or replaces a file. A failure may be reported by a later Write or Sync.
  virtual Status Write(const std::string& key, std::string_view bytes) = 0;
  // Makes these files below `directory` durable.
  virtual Status Sync(const std::string& directory, const std::vector<ObjectEntry>& files) = 0;
  // The removal is durable after a Sync of the files' directory.
  virtual Status Remove(const std::vector<std::string>& keys) = 0;
};

// Errors: kNotFound if `path` is not a backup directory, kAlreadyExists if another process is using it.
Result<std::unique_ptr<BackupMedium>> OpenBackupDisk(FileSystem& files, const std::string& path,
                                                     BackupUse use);

// Writes and syncs a temporary file, then renames it to `path`. The caller must sync the directory.
Status WriteThenRename(FileSystem& files, const std::string& path, std::string_view bytes);

}  // namespace orbitmq::tools
