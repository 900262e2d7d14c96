// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "common/env/file_system.h"

namespace orbitmq::store {

// Selects which calls fail, and how. Calls are numbered from 1, across all files of a FaultyFiles.
struct Fault {
  enum class Error : uint8_t {
    kIo,           // EIO from any call.
    kSpace,        // ENOSPC from calls that may need space; other calls succeed.
    kDescriptors,  // EMFILE from calls that need a descriptor.
  };
  enum class Persistence : uint8_t { kOnce, kPermanent };
  uint64_t at = 0;  // The number of the first failing call; 0 = none.
  Error error = Error::kIo;
  Persistence persistence = Persistence::kOnce;
  uint64_t burst = 1;  // With kOnce, how many consecutive calls fail.
};

// A file system that fails at a chosen call. A failed write leaves half of its bytes written, as the kernel
// may.
class FaultyFiles final : public FileSystem {
 public:
  struct Plan {
    Fault fault;
    uint64_t calls = 0;
    std::string first_failure;  // The first failed operation and its path; empty if none has failed.
    bool first_failure_was_sync = false;
    std::map<std::string, uint64_t> failure_counts;  // Failure counts by operation.
  };
  // `inner` changes with each simulated process, while `plan` is shared across them.
  FaultyFiles(FileSystem& inner, std::shared_ptr<Plan> plan) : inner_(inner), plan_(std::move(plan)) {}

  Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  bool Exists(const std::string& path) override;
  Result<std::vector<DirEntry>> List(const std::string& directory) override;
  Status CreateDirectories(const std::string& directory) override;
  Status Remove(const std::string& path) override;
  Status Rename(const std::string& from, const std::string& to) override;
  Status SyncDirectory(const std::string& directory) override;
  Result<DiskSpace> Space(const std::string& path) override;
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

 private:
  FileSystem& inner_;
  std::shared_ptr<Plan> plan_;
};

}  // namespace orbitmq::store
