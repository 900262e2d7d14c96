// SPDX-License-Identifier: Apache-2.0
#include "store/log/segment_file.h"

#include <algorithm>
#include <cstdio>

#include "common/base/check.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/env/exhausted_resource.h"

namespace orbitmq::store {
namespace {
constexpr size_t kNameDigits = 20;
constexpr size_t kCopyBytes = size_t{1} << 20;
}  // namespace

std::string OffsetFileName(int64_t offset) {
  char name[32];
  const int count = std::snprintf(name, sizeof(name), "%020lld", static_cast<long long>(offset));
  return {name, static_cast<size_t>(count)};
}

std::optional<int64_t> ParseOffsetFileName(std::string_view name) {
  if (name.size() != kNameDigits || name.find_first_not_of("0123456789") != std::string_view::npos) return {};
  return ParseInt<int64_t>(name);
}

Result<std::shared_ptr<SegmentFile>> SegmentFile::Create(FileSystem& files, const std::string& directory,
                                                         LogOffset begin, int64_t bytes) {
  const std::string path = directory + "/" + OffsetFileName(begin.value);
  auto file = files.CreateWithSize(path, static_cast<uint64_t>(bytes));
  if (!file.ok()) {
    file = files.Open(path, OpenMode::kCreate);
    if (!file.ok()) return file.status();
    if (Status s = (*file)->Truncate(0); !s.ok()) return s;
    if (Status s = (*file)->Truncate(static_cast<uint64_t>(bytes)); !s.ok()) return s;
  }
  if (Status s = (*file)->Sync(); !s.ok()) return s.WithFatal();
  if (!BugInjected(Bug::kNoDirectorySync)) {
    // Running out of descriptors is not fatal: no sync was attempted, and the next attempt repeats every
    // step.
    if (Status s = files.SyncDirectory(directory); !s.ok()) {
      return ExhaustedResourceOf(s) == ExhaustedResource::kDescriptors ? s : s.WithFatal();
    }
  }
  return std::make_shared<SegmentFile>(*std::move(file), path, begin, bytes);
}

Result<std::shared_ptr<SegmentFile>> SegmentFile::Open(FileSystem& files, const std::string& directory,
                                                       LogOffset begin, int64_t bytes) {
  const std::string path = directory + "/" + OffsetFileName(begin.value);
  auto file = files.Open(path, OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  return std::make_shared<SegmentFile>(*std::move(file), path, begin, bytes);
}

Status SegmentFile::Read(LogOffset at, std::span<char> out) const {
  ORBITMQ_CHECK(at >= begin_ && at + static_cast<int64_t>(out.size()) <= end(),
                "read outside of the segment");
  auto count = file_->ReadAt(static_cast<uint64_t>(at - begin_), out);
  if (!count.ok()) return count.status();
  if (*count == out.size()) return {};
  return {StatusCode::kIoError, StrCat(path_, ": ends at byte ", at - begin_ + static_cast<int64_t>(*count),
                                       ", expected ", bytes_, " bytes")};
}

Status SegmentFile::WriteSparse(LogOffset at, std::string_view bytes) {
  constexpr size_t kHoleBytesMin = size_t{64} << 10;
  static constexpr char kZeros[kHoleBytesMin] = {};
  while (!bytes.empty()) {
    const size_t data_bytes = std::min(bytes.size(), bytes.find(std::string_view(kZeros, kHoleBytesMin)));
    const std::string_view pieces[] = {bytes.substr(0, data_bytes)};
    if (Status s = Write(at, pieces); !s.ok()) return s;
    const size_t next = std::min(bytes.size(), bytes.find_first_not_of('\0', data_bytes));
    at += static_cast<int64_t>(next);
    bytes.remove_prefix(next);
  }
  return {};
}

Result<std::shared_ptr<const Mapping>> SegmentFile::GetMapping() {
  // A system call under a leaf lock: it happens once per segment, and a duplicate mapping would cost more.
  const MutexLock lock(mutex_);
  if (mapping_ == nullptr) {
    auto mapped = file_->Map(static_cast<size_t>(bytes_));
    if (!mapped.ok()) return mapped.status();
    const std::shared_ptr<Mapping> mapping = *std::move(mapped);
    std::erase_if(mappings_, [](const auto& known) { return known.expired(); });
    mappings_.push_back(mapping);
    mapping_ = mapping;
  }
  return mapping_;
}

Result<Bytes> SegmentFile::Pin(LogOffset at, size_t count) {
  ORBITMQ_CHECK(at >= begin_ && at + static_cast<int64_t>(count) <= end(), "pin outside of the segment");
  auto mapping = GetMapping();
  if (!mapping.ok()) return mapping.status();
  const std::string_view view((*mapping)->data() + (at - begin_), count);
  return Bytes(*std::move(mapping), view);
}

bool SegmentFile::Resident(LogOffset at, size_t count) {
  const auto mapping = GetMapping();
  return mapping.ok() && (*mapping)->Resident(static_cast<size_t>(at - begin_), count);
}

void SegmentFile::Unmap() {
  std::shared_ptr<const Mapping> mapping;  // Unmapped after the lock is released.
  const MutexLock lock(mutex_);
  mapping.swap(mapping_);
}

Result<LogOffset> SegmentFile::SkipHole(LogOffset at) const {
  const auto data = file_->SeekData(static_cast<uint64_t>(at - begin_));
  if (!data.ok()) return data.status();
  return data->has_value() ? begin_ + static_cast<int64_t>(**data) : end();
}

Status SegmentFile::ClearFrom(LogOffset at) {
  // On btrfs, a truncation within a block copies it, and so fails on a full disk.
  constexpr int64_t kBlockBytes = 4096;
  const LogOffset block_end =
      std::min(end(), begin_ + (at - begin_ + kBlockBytes - 1) / kBlockBytes * kBlockBytes);
  std::string rest(static_cast<size_t>(block_end - at), '\0');
  if (Read(at, rest).ok() && rest.find_first_not_of('\0') == std::string::npos) at = block_end;
  if (Status s = file_->Truncate(static_cast<uint64_t>(at - begin_)); !s.ok()) return s;
  if (Status s = file_->Truncate(static_cast<uint64_t>(bytes_)); !s.ok()) return s;
  return file_->Sync();
}

Status SegmentFile::Erase(LogOffset from, LogOffset to) {
  {
    // Held until the bytes are gone, so that no reader pins them in between.
    const MutexLock lock(mutex_);
    mapping_.reset();
    const auto offset = static_cast<size_t>(from - begin_);
    for (const std::weak_ptr<Mapping>& known : mappings_) {
      const std::shared_ptr<Mapping> held = known.lock();
      if (Status s = held ? held->Detach(offset, static_cast<size_t>(to - from)) : Status(); !s.ok())
        return s;
    }
    Status erased = file_->PunchHole(offset, static_cast<uint64_t>(end() - from));
    if (erased.code() == StatusCode::kNotSupported) erased = WriteZeros(from, to);
    if (!erased.ok()) return erased;
  }
  return Sync();
}

// Backwards, so that a kill leaves what recovery takes for an interrupted append.
Status SegmentFile::WriteZeros(LogOffset from, LogOffset to) {
  const std::string zeros(kCopyBytes, '\0');
  while (to > from) {
    const LogOffset at = std::max(from, begin_ + (to - begin_ - 1) / std::ssize(zeros) * std::ssize(zeros));
    const std::string_view pieces[] = {std::string_view(zeros).substr(0, static_cast<size_t>(to - at))};
    if (Status s = Write(at, pieces); !s.ok()) return s;
    to = at;
  }
  return {};
}

Status SegmentFile::CopyInto(File& file, LogOffset from, LogOffset to) const {
  if (Status s = file.Truncate(0); !s.ok()) return s;
  if (Status s = file.Truncate(static_cast<uint64_t>(bytes_)); !s.ok()) return s;
  std::string buffer(kCopyBytes, '\0');
  for (LogOffset at = from; at < to;) {
    const auto count = static_cast<size_t>(std::min<int64_t>(to - at, static_cast<int64_t>(kCopyBytes)));
    if (Status s = Read(at, std::span(buffer).first(count)); !s.ok()) return s;
    const std::string_view pieces[] = {std::string_view(buffer).substr(0, count)};
    if (Status s = file.WriteAt(static_cast<uint64_t>(at - begin_), pieces); !s.ok()) return s;
    at += static_cast<int64_t>(count);
  }
  Status synced = file.Sync();
  return synced.ok() ? synced : synced.WithFatal();
}

}  // namespace orbitmq::store
