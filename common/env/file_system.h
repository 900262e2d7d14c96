// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"

namespace orbitmq {

// A read-only mapping of the first `size` bytes of a file, coherent with File::WriteAt. The destructor
// unmaps it. The file must not be truncated below `size` while it is mapped. A read error raises SIGBUS, so
// use it only for data that should be in memory.
class Mapping {
 public:
  virtual ~Mapping() = default;
  virtual const char* data() const = 0;
  virtual size_t size() const = 0;
  // Moves a range into memory of its own, at the same address, so that its bytes survive later changes of the
  // file. Other threads may be reading it.
  virtual Status Detach(size_t offset, size_t count) = 0;
  // Returns true if all pages of the range are in memory, so that reading them will not block on the disk.
  // Also returns true if residency cannot be determined.
  virtual bool Resident(size_t /*offset*/, size_t /*count*/) const { return true; }
};

// An access pattern hint for a range of a file.
enum class Access : uint8_t {
  kWillNeed,  // Needed soon: start reading into the page cache.
  kDontNeed,  // Not needed again: clean pages may be evicted from the page cache.
  kRandom,    // Random access: disable read-ahead for this open file.
  kWillSync,  // Will not be modified again: start writeback. Only Sync makes the data durable.
};

// An open regular file. Errors include the operation, the path and the cause. Codes: kResourceExhausted for
// ENOSPC, EDQUOT and too many open files; kPermissionDenied, kNotFound or kAlreadyExists where they apply;
// otherwise kIoError.
// Threads: all methods are thread-safe. The caller must prevent concurrent writes to overlapping ranges.
class File {
 public:
  virtual ~File() = default;
  // Reads up to buffer.size() bytes; fewer only at the end of the file.
  virtual Result<size_t> ReadAt(uint64_t offset, std::span<char> buffer) = 0;
  // Writes all pieces contiguously, retrying on EINTR and short writes. After a failure, any prefix of the
  // data may have been written.
  virtual Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) = 0;
  // Calls fdatasync. After an error, it is unknown whether the data is on disk. Do not retry: a later success
  // proves nothing.
  virtual Status Sync() = 0;
  virtual Result<uint64_t> Size() = 0;
  virtual Status Truncate(uint64_t size) = 0;
  // Reserves disk blocks for [0, size), without changing the size of the file. Truncate releases those beyond
  // its end. Returns kNotSupported if the file system cannot preallocate.
  virtual Status Allocate(uint64_t /*size*/) { return {StatusCode::kNotSupported, "cannot preallocate"}; }
  // Makes a range read as zeros and frees its blocks. Returns kNotSupported if the file system cannot.
  virtual Status PunchHole(uint64_t /*offset*/, uint64_t /*count*/) {
    return {StatusCode::kNotSupported, "cannot punch a hole"};
  }
  virtual Result<std::unique_ptr<Mapping>> Map(size_t size) = 0;
  // A hint that does not affect the data read. A count of 0 extends to the end. Some systems ignore it.
  virtual void Advise(uint64_t /*offset*/, uint64_t /*count*/, Access /*access*/) {}
  // Returns the first position at or after `offset` that may hold non-zero data, or nullopt if the rest of
  // the file is a hole. File systems that do not track holes return `offset`.
  virtual Result<std::optional<uint64_t>> SeekData(uint64_t offset) { return std::optional(offset); }
};

enum class OpenMode : uint8_t { kReadOnly, kReadWrite, kCreate /* read-write, created if absent */ };

struct DirEntry {
  std::string name;
  bool is_directory = false;
  uint64_t size = 0;
  int64_t modified_ms = 0;  // Wall clock, epoch milliseconds.
};

struct DiskSpace {
  uint64_t total_bytes = 0;   // Used plus free, without reserved blocks, so that used_ratio() is df's Use%.
  uint64_t free_bytes = 0;    // Available to this user.
  uint64_t total_inodes = 0;  // 0 if the file system has no such limit.
  uint64_t free_inodes = 0;

  // From 0 to 1. total_bytes must be positive.
  double used_ratio() const { return 1 - static_cast<double>(free_bytes) / static_cast<double>(total_bytes); }
  // The part of the disk that is filled last, of at most `bytes`. The whole disk if `bytes` is 0.
  DiskSpace Last(int64_t bytes) const {
    const uint64_t total = bytes > 0 ? std::min(total_bytes, static_cast<uint64_t>(bytes)) : total_bytes;
    return {total, std::min(free_bytes, total), total_inodes, free_inodes};
  }
};

// A lock held for the lifetime of this object. The operating system releases it when the process exits.
class FileLock {
 public:
  virtual ~FileLock() = default;
};

// Paths are absolute or relative to the working directory. Threads: any. The methods block, so call them only
// on kMayBlock executors (appending to the commit log is the documented exception).
class FileSystem {
 public:
  virtual ~FileSystem() = default;
  virtual Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) = 0;
  // Atomically creates a sparse file of `bytes` bytes. Even if the process is killed, the file either has its
  // full size or does not exist; Apache's 4.x broker fails to start if a file is too short. Returns
  // kAlreadyExists if the file exists, or kNotSupported if the file system cannot do this, in which case the
  // caller creates and sizes the file in two steps.
  virtual Result<std::unique_ptr<File>> CreateWithSize(const std::string& path, uint64_t bytes) {
    return Status(StatusCode::kNotSupported,
                  "cannot atomically create " + path + " with " + std::to_string(bytes) + " bytes");
  }
  // Writes a file that only the current user can read, replacing any existing file. `path` is relative to
  // `base`, a directory such as /tmp that others may write to. Directories in `path` are created with
  // owner-only access; returns kPermissionDenied if one of them is a symlink or belongs to another user. The
  // file is not synced.
  virtual Status WritePrivateFile(const std::string& base, const std::string& path, std::string_view) {
    return {StatusCode::kNotSupported, "cannot write private file " + path + " under " + base};
  }
  // Returns false only if the path definitely does not exist. Errors such as EIO return true.
  virtual bool Exists(const std::string& path) = 0;
  virtual Result<std::vector<DirEntry>> List(const std::string& directory) = 0;  // Sorted by name.
  virtual Status CreateDirectories(const std::string& directory) = 0;
  virtual Status Remove(const std::string& path) = 0;  // A file or an empty directory; kNotFound if absent.
  // Replaces `to` atomically. kPermissionDenied if either is a mount point, such as a file that is mounted
  // into a container.
  virtual Status Rename(const std::string& from, const std::string& to) = 0;
  // Whether the permission bits let every user read or write the file. False if that cannot be determined.
  virtual bool IsOpenToOthers(const std::string& /*path*/) { return false; }
  // Gives `to` the permission bits of `from`. Does nothing if `from` does not exist.
  virtual Status CopyPermissions(const std::string& /*from*/, const std::string& /*to*/) { return {}; }
  virtual Status SyncDirectory(const std::string& directory) = 0;
  // Syncs all data and metadata of the file system that contains `path`, which is faster than thousands of
  // individual syncs. kNotSupported if the system cannot, or would not report a write error. Treat other
  // errors as described for File::Sync.
  virtual Status SyncAll(const std::string& path) {
    return {StatusCode::kNotSupported, "cannot sync the file system containing " + path};
  }
  virtual Result<DiskSpace> Space(const std::string& path) = 0;
  // kAlreadyExists if this or another process holds the lock.
  virtual Result<std::unique_ptr<FileLock>> Lock(const std::string& path) = 0;
};

// The parts of `path` before and after its last slash. The directory of a path without one is ".".
std::string DirectoryOf(const std::string& path);
std::string FileNameOf(const std::string& path);

// Reads the entire file. Returns kResourceExhausted if it is larger than `bytes_max`.
Result<std::string> ReadWholeFile(FileSystem& files, const std::string& path, uint64_t bytes_max);

// Like ReadWholeFile, but reads `path`.bak if `path` is absent. Use it for files that WriteFileAtomically or
// Apache's broker writes. kNotFound if both are absent.
Result<std::string> ReadFileOrBackup(FileSystem& files, const std::string& path, uint64_t bytes_max);

// Creates `directory` and any missing parents so that they survive power loss, by syncing the parent of each
// directory created. If `directory` already exists, its parent is still synced, because a killed process may
// have created it without syncing. That sync is best effort: it can fail if the parent is read-only or
// belongs to another user.
Status CreateDirectoriesDurably(FileSystem& files, const std::string& directory);

// Replaces `path`. After a crash at any moment ReadFileOrBackup finds either the old or the new content.
// Steps: write and sync `path`.tmp, rename the old version to `path`.bak (Apache's name), rename the new one
// to `path`, sync the directory. Only one writer per path at a time.
Status WriteFileAtomically(FileSystem& files, const std::string& path, std::string_view content);

}  // namespace orbitmq
