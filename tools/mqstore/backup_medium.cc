// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/backup_medium.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

class BackupDisk final : public BackupMedium {
 public:
  BackupDisk(FileSystem& files, const std::string& path, std::unique_ptr<FileLock> lock)
      : files_(files), root_(path + "/"), lock_(std::move(lock)) {}

  Result<std::vector<ObjectEntry>> List(const std::string& directory) override {
    std::vector<ObjectEntry> found;
    std::vector<std::string> directories{directory};
    for (size_t i = 0; i < directories.size(); ++i) {
      const auto listed = files_.List(root_ + directories[i]);
      if (!listed.ok()) return listed.status();
      for (const DirEntry& entry : *listed) {
        const std::string key = StrCat(directories[i], "/", entry.name);
        if (!entry.is_directory) found.push_back({key, static_cast<int64_t>(entry.size)});
        if (entry.is_directory && i == 0) directories.push_back(key);
      }
    }
    return found;
  }

  Result<bool> HasChunk(const ObjectEntry& chunk) override {
    auto file = files_.Open(root_ + chunk.key, OpenMode::kReadOnly);
    if (!file.ok()) return false;
    const auto size = (*file)->Size();
    return size.ok() && std::cmp_equal(*size, chunk.bytes);
  }

  Result<std::string> Read(const ObjectEntry& wanted) override {
    auto file = files_.Open(root_ + wanted.key, OpenMode::kReadOnly);
    if (!file.ok()) return file.status();
    const auto size = (*file)->Size();
    if (!size.ok()) return size.status();
    std::string bytes(std::min<size_t>(*size, wanted.bytes), '\0');
    const auto count = (*file)->ReadAt(0, bytes);
    if (!count.ok()) return count.status();
    bytes.resize(*count);
    return bytes;
  }

  Status Write(const std::string& key, std::string_view bytes) override {
    if (Status s = files_.CreateDirectories(DirectoryOf(root_ + key)); !s.ok()) return s;
    return WriteThenRename(files_, root_ + key, bytes);
  }

  Status Sync(const std::string& directory, const std::vector<ObjectEntry>& files) override {
    std::set<std::string> paths{root_ + directory};
    for (const ObjectEntry& file : files) paths.insert(DirectoryOf(root_ + file.key));
    for (const std::string& path : paths) {
      if (Status s = files_.SyncDirectory(path); !s.ok()) return s;
    }
    return {};
  }

  Status Remove(const std::vector<std::string>& keys) override {
    for (const std::string& key : keys) {
      if (Status s = files_.Remove(root_ + key); !s.ok()) return s;
    }
    return {};
  }

 private:
  FileSystem& files_;
  const std::string root_;
  const std::unique_ptr<FileLock> lock_;
};

}  // namespace

Status WriteThenRename(FileSystem& files, const std::string& path, std::string_view bytes) {
  const std::string temporary = path + ".tmp";
  auto file = files.Open(temporary, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  const std::string_view pieces[] = {bytes};
  if (Status s = (*file)->Truncate(0); !s.ok()) return s;
  if (Status s = (*file)->WriteAt(0, pieces); !s.ok()) return s;
  if (Status s = (*file)->Sync(); !s.ok()) return s;
  return files.Rename(temporary, path);
}

Result<std::unique_ptr<BackupMedium>> OpenBackupDisk(FileSystem& files, const std::string& path,
                                                     BackupUse use) {
  if (use == BackupUse::kCreate) {
    for (const char* name : {"/chunks", "/manifests"}) {
      if (Status s = CreateDirectoriesDurably(files, path + name); !s.ok()) return s;
    }
  } else if (!files.Exists(path + "/manifests")) {
    return Status(StatusCode::kNotFound, StrCat(path, " is not a directory that mqstore backup created"));
  }
  std::unique_ptr<FileLock> lock;
  if (use != BackupUse::kList) {
    auto taken = files.Lock(path + "/backup.lock");
    if (taken.status().code() == StatusCode::kAlreadyExists) {
      return taken.status().Annotate(
          StrCat("another mqstore is using ", path, "; retry when it has finished"));
    }
    if (!taken.ok() && use != BackupUse::kRead) return taken.status();
    if (taken.ok()) lock = *std::move(taken);
  }
  return std::unique_ptr<BackupMedium>(std::make_unique<BackupDisk>(files, path, std::move(lock)));
}

}  // namespace orbitmq::tools
