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

Status FlushMark::Open(FileSystem& files, const std::string& root, LogOffset flushed) {
  const std::string path = PathOf(root, StoreFile::kFlushMark);
  const bool is_new = !files.Exists(path);
  const Status created = is_new ? CreateDirectoriesDurably(files, DirectoryOf(path)) : Status();
  auto file = created.ok() ? files.Open(path, OpenMode::kCreate) : created;
  if (is_new && file.status().code() == StatusCode::kResourceExhausted) return {};
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  if (Status s = Reset(flushed); !s.ok()) return s;
  return is_new ? files.SyncDirectory(DirectoryOf(path)) : Status();
}

Status FlushMark::Reset(LogOffset flushed) {
  Status status = Write(flushed);
  if (status.code() == StatusCode::kResourceExhausted) status = file_->Truncate(0);
  return status.ok() ? Sync() : status;
}

Status FlushMark::Write(LogOffset flushed) {
  if (file_ == nullptr) return {};
  char bytes[kMarkBytes];
  StoreBigEndian<int64_t>(bytes, flushed.value);
  StoreBigEndian<uint32_t>(bytes + kMarkCrcAt, Crc32({bytes, kMarkCrcAt}));
  const std::string_view pieces[] = {{bytes, kMarkBytes}};
  return file_->WriteAt(0, pieces);
}

}  // namespace orbitmq::store
