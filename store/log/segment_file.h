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

#include "common/base/bytes.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/env/file_system.h"

namespace orbitmq::store {

// Names of log and queue files: the offset of their first byte as 20 decimal digits.
std::string OffsetFileName(int64_t offset);
std::optional<int64_t> ParseOffsetFileName(std::string_view name);

// One file of the CommitLog, covering a fixed-size range of log offsets. It is written with positioned
// vectored writes, so that a full disk causes an error code and never a signal. Pin reads through one shared
// read-only mapping, which is created on first use and kept until Unmap. Bytes held by readers stay valid
// after Unmap, after Erase and after the file is deleted.
//
// Threads: any, except that concurrent writes must not overlap.
class SegmentFile final {
 public:
  // Creates a sparse file of the full size and syncs it and its directory entry, after which fdatasync is
  // enough to make a record durable. Empties any existing file of that name.
  static Result<std::shared_ptr<SegmentFile>> Create(FileSystem& files, const std::string& directory,
                                                     LogOffset begin, int64_t bytes);
  static Result<std::shared_ptr<SegmentFile>> Open(FileSystem& files, const std::string& directory,
                                                   LogOffset begin, int64_t bytes);
  SegmentFile(std::unique_ptr<File> file, std::string path, LogOffset begin, int64_t bytes)
      : file_(std::move(file)), path_(std::move(path)), begin_(begin), bytes_(bytes) {}

  LogOffset begin() const { return begin_; }
  LogOffset end() const { return begin_ + bytes_; }
  const std::string& path() const { return path_; }
  bool Contains(LogOffset at) const { return at >= begin_ && at < end(); }

  Status Write(LogOffset at, std::span<const std::string_view> pieces) {
    return file_->WriteAt(static_cast<uint64_t>(at - begin_), pieces);
  }
  // Fills `out` completely or fails. [at, at + out.size()) must be within this segment.
  Status Read(LogOffset at, std::span<char> out) const;
  // The first offset from `at` on that is not in a hole of the sparse file, or end().
  Result<LogOffset> SkipHole(LogOffset at) const;
  // The bytes [at, at + count) by reference, without a copy.
  Result<Bytes> Pin(LogOffset at, size_t count);
  // Whether those bytes are in the page cache now.
  bool Resident(LogOffset at, size_t count);
  // Releases the mapping. It is unmapped once no reader holds its bytes; the next Pin creates a new one.
  void Unmap();
  // Skips long runs of zeros, so that they take no disk space. The file must have zeros there already.
  Status WriteSparse(LogOffset at, std::string_view bytes);
  Status Sync() { return file_->Sync(); }
  // Gives the page cache a hint for [begin, end), which must be within this segment.
  void Advise(LogOffset begin, LogOffset end, Access access) const {
    file_->Advise(static_cast<uint64_t>(begin - begin_), static_cast<uint64_t>(end - begin), access);
  }
  // Durably zeroes everything from `at`, so that a stale record can never follow a new one. Recovery only:
  // the file must not be mapped.
  Status ClearFrom(LogOffset at);
  // Durably zeroes [from, to), after which the file has only zeros. The work is proportional to that range,
  // and the file keeps its size. A kill in between leaves a prefix of the range.
  Status Erase(LogOffset from, LogOffset to);
  // Durably copies [from, to) to the same positions in `file`, which is zero-padded to this file's size.
  Status CopyInto(File& file, LogOffset from, LogOffset to) const;

 private:
  Result<std::shared_ptr<const Mapping>> GetMapping();
  Status WriteZeros(LogOffset from, LogOffset to);

  std::unique_ptr<File> file_;
  const std::string path_;
  const LogOffset begin_;
  const int64_t bytes_;
  Mutex mutex_;
  std::shared_ptr<const Mapping> mapping_ ORBITMQ_GUARDED_BY(mutex_);
  // Every mapping that shows the file, including those that only readers hold since Unmap.
  std::vector<std::weak_ptr<Mapping>> mappings_ ORBITMQ_GUARDED_BY(mutex_);
};

// Passes the hint to each segment that overlaps [from, to).
template <class Segments>
void AdviseRange(const Segments& segments, LogOffset from, LogOffset to, Access access) {
  if (from >= to) return;
  for (const auto& segment : segments) {
    const LogOffset begin = std::max(from, segment->begin());
    const LogOffset end = std::min(to, segment->end());
    if (begin < end) segment->Advise(begin, end, access);
  }
}

}  // namespace orbitmq::store
