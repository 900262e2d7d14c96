// SPDX-License-Identifier: Apache-2.0
#include "store/log/flush_mark.h"

#include "common/base/bytes.h"
#include "common/base/crc32.h"
#include "store/api/store_files.h"

namespace orbitmq::store {
namespace {
constexpr size_t kMarkCrcAt = sizeof(int64_t);
constexpr size_t kMarkBytes = kMarkCrcAt + sizeof(uint32_t);
}  // namespace

Result<LogOffset> FlushMark::Load(FileSystem& files, const std::string& root) {
  const auto file = files.Open(PathOf(root, StoreFile::kFlushMark), OpenMode::kReadOnly);
  if (file.status().code() == StatusCode::kNotFound) return LogOffset{0};
  char bytes[kMarkBytes] = {};
  const Status read = file.ok() ? (*file)->ReadAt(0, bytes).status() : file.status();
  if (!read.ok()) return read.Annotate("read the flush mark (delete it if it stays unreadable)");
  const bool intact = LoadBigEndian<uint32_t>(bytes + kMarkCrcAt) == Crc32({bytes, kMarkCrcAt});
  return LogOffset{intact ? LoadBigEndian<int64_t>(bytes) : 0};
}

FlushMark::FlushMark(FileSystem& files, const std::string& root)
    : files_(files), path_(PathOf(root, StoreFile::kFlushMark)) {}

// Leaves file_ null if there is no space to create it.
Status FlushMark::Open() {
  const bool is_new = !files_.Exists(path_);
  const Status created = is_new ? CreateDirectoriesDurably(files_, DirectoryOf(path_)) : Status();
  auto file = created.ok() ? files_.Open(path_, OpenMode::kCreate) : created;
  if (file.ok()) file_ = *std::move(file);
  const Status opened = file.ok() && is_new ? files_.SyncDirectory(DirectoryOf(path_)) : file.status();
  return is_new && opened.code() == StatusCode::kResourceExhausted ? Status() : opened;
}

Status FlushMark::Set(LogOffset flushed) {
  if (file_ == nullptr) {
    if (Status s = Open(); !s.ok() || file_ == nullptr) return s;
  }
  Status written = Write(flushed);
  if (written.code() == StatusCode::kResourceExhausted) written = file_->Truncate(0);
  return written.ok() ? Sync() : written;
}

Status FlushMark::Write(LogOffset flushed) {
  char bytes[kMarkBytes];
  StoreBigEndian<int64_t>(bytes, flushed.value);
  StoreBigEndian<uint32_t>(bytes + kMarkCrcAt, Crc32({bytes, kMarkCrcAt}));
  const std::string_view pieces[] = {{bytes, kMarkBytes}};
  return file_->WriteAt(0, pieces);
}

}  // namespace orbitmq::store
