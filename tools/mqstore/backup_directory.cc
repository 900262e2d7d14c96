// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/backup_directory.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {
constexpr uint64_t kManifestBytesMax = uint64_t{4} << 30;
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

BackupDirectory::BackupDirectory(FileSystem& files, std::string path, std::unique_ptr<FileLock> lock)
    : files_(files), path_(std::move(path)), lock_(std::move(lock)) {}

Result<std::unique_ptr<BackupDirectory>> BackupDirectory::Open(FileSystem& files, const std::string& path,
                                                               Use use) {
  if (use == Use::kCreate) {
    for (const char* name : {"/chunks", "/manifests"}) {
      if (Status s = CreateDirectoriesDurably(files, path + name); !s.ok()) return s;
    }
  } else if (!files.Exists(path + "/manifests")) {
    return Status(StatusCode::kNotFound, StrCat(path, " is not a directory that mqstore backup created"));
  }
  std::unique_ptr<FileLock> lock;
  if (use != Use::kList) {
    auto taken = files.Lock(path + "/backup.lock");
    if (taken.status().code() == StatusCode::kAlreadyExists) {
      return taken.status().Annotate(
          StrCat("another mqstore is using ", path, "; retry when it has finished"));
    }
    if (!taken.ok() && use != Use::kRead) return taken.status();
    if (taken.ok()) lock = *std::move(taken);
  }
  return std::make_unique<BackupDirectory>(files, path, std::move(lock));
}

std::string BackupDirectory::ManifestPath(int64_t id) const { return StrCat(path_, "/manifests/", id); }

std::string BackupDirectory::ChunkDirectory(const BackupExtent& extent) const {
  return StrCat(path_, "/chunks/", extent.sha256.substr(0, 2));
}

Result<std::vector<int64_t>> BackupDirectory::Ids() {
  auto listed = files_.List(path_ + "/manifests");
  if (!listed.ok()) return listed.status();
  std::vector<int64_t> ids;
  for (const DirEntry& entry : *listed) {
    const int32_t id = ParseInt<int32_t>(entry.name).value_or(0);
    if (id > 0 && entry.name == StrCat(id)) ids.push_back(id);
  }
  std::ranges::sort(ids);
  return ids;
}

Result<BackupManifest> BackupDirectory::Load(int64_t id) {
  if (!files_.Exists(ManifestPath(id))) {
    return Status(StatusCode::kNotFound, StrCat(path_, " has no backup ", id, "; see mqstore list-backups"));
  }
  auto text = ReadWholeFile(files_, ManifestPath(id), kManifestBytesMax);
  if (!text.ok()) return text.status();
  auto manifest = BackupManifest::Decode(*text);
  if (!manifest.ok()) return manifest.status().Annotate(ManifestPath(id));
  return manifest;
}

Result<int64_t> BackupDirectory::Commit(const BackupManifest& manifest) {
  // Reused chunks count too, because an interrupted backup may have left their directories unsynced.
  std::set<std::string> directories{path_ + "/chunks"};
  for (const auto& [path, file] : manifest.files) {
    for (const BackupExtent& extent : file.extents) directories.insert(ChunkDirectory(extent));
  }
  for (const std::string& directory : directories) {
    if (Status s = files_.SyncDirectory(directory); !s.ok()) return s;
  }
  auto ids = Ids();
  if (!ids.ok()) return ids.status();
  const int64_t id = ids->empty() ? 1 : ids->back() + 1;
  if (Status s = WriteThenRename(files_, ManifestPath(id), manifest.Encode()); !s.ok()) return s;
  if (Status s = files_.SyncDirectory(path_ + "/manifests"); !s.ok()) return s;
  return id;
}

bool BackupDirectory::HasChunk(const BackupExtent& extent) {
  auto file = files_.Open(StrCat(ChunkDirectory(extent), "/", extent.sha256), OpenMode::kReadOnly);
  if (!file.ok()) return false;
  const auto size = (*file)->Size();
  return size.ok() && std::cmp_equal(*size, extent.bytes);
}

Status BackupDirectory::WriteChunk(const BackupExtent& extent, std::string_view bytes) {
  if (Status s = files_.CreateDirectories(ChunkDirectory(extent)); !s.ok()) return s;
  return WriteThenRename(files_, StrCat(ChunkDirectory(extent), "/", extent.sha256), bytes);
}

Result<std::string> BackupDirectory::ReadChunk(const BackupExtent& extent) {
  const std::string path = StrCat(ChunkDirectory(extent), "/", extent.sha256);
  auto file = files_.Open(path, OpenMode::kReadOnly);
  if (file.status().code() == StatusCode::kNotFound)
    return Status(StatusCode::kCorrupt, path + " is missing");
  if (!file.ok()) return file.status();
  std::string bytes(static_cast<size_t>(extent.bytes) + 1, '\0');  // The extra byte reveals a longer file.
  const auto count = (*file)->ReadAt(0, bytes);
  if (!count.ok()) return count.status();
  bytes.resize(*count);
  if (std::ssize(bytes) != extent.bytes || Sha256Hex(bytes) != extent.sha256) {
    return Status(StatusCode::kCorrupt, path + " does not match its checksum");
  }
  return bytes;
}

Status BackupDirectory::Verify(const BackupManifest& manifest, const BackupProgress& progress) {
  const int64_t total = manifest.DataBytes();
  int64_t done = 0;
  for (const auto& [path, file] : manifest.files) {
    for (const BackupExtent& extent : file.extents) {
      if (const auto chunk = ReadChunk(extent); !chunk.ok()) {
        return chunk.status().Annotate(StrCat("the backup of ", path, " at byte ", extent.offset));
      }
      progress("verifying", done += extent.bytes, total);
    }
  }
  return {};
}

Result<BackupDirectory::PrunePlan> BackupDirectory::PlanPrune(int64_t keep) {
  auto ids = Ids();
  if (!ids.ok()) return ids.status();
  PrunePlan plan;
  std::set<std::string> needed;
  int64_t kept = 0;
  for (auto id = ids->rbegin(); id != ids->rend(); ++id) {
    const auto manifest = Load(*id);
    // A manifest that is merely unreadable or too new may still need its chunks.
    if (!manifest.ok() && manifest.status().code() != StatusCode::kCorrupt) return manifest.status();
    if (!manifest.ok() || kept == keep) {
      plan.ids.insert(plan.ids.begin(), *id);
      continue;
    }
    if (kept++ == 0) plan.newest_kept_id = *id;
    for (const auto& [path, file] : manifest->files) {
      for (const BackupExtent& extent : file.extents) needed.insert(extent.sha256);
    }
  }
  if (kept == 0 && !ids->empty()) {
    return Status(StatusCode::kCorrupt, StrCat("no manifest in ", path_, " is intact; take a backup first"));
  }
  auto directories = files_.List(path_ + "/chunks");
  if (!directories.ok()) return directories.status();
  for (const DirEntry& directory : *directories) {
    if (!directory.is_directory) continue;
    const std::string prefix = StrCat(path_, "/chunks/", directory.name, "/");
    auto chunks = files_.List(prefix);
    if (!chunks.ok()) return chunks.status();
    for (const DirEntry& chunk : *chunks) {
      const bool is_chunk = !chunk.is_directory && chunk.name.starts_with(directory.name) &&
                            Split(chunk.name, '.')[0].size() == 64;
      if (!is_chunk || needed.contains(chunk.name)) continue;
      plan.chunk_paths.push_back(prefix + chunk.name);
      plan.bytes += static_cast<int64_t>(chunk.size);
    }
  }
  return plan;
}

Status BackupDirectory::Prune(const PrunePlan& plan, const BackupProgress& progress) {
  if (!plan.ids.empty()) {
    const auto newest = Load(plan.newest_kept_id);
    if (Status s = newest.ok() ? Verify(*newest, progress) : newest.status(); !s.ok()) {
      return s.Annotate(StrCat("nothing was removed; take a backup with --full first, because backup ",
                               plan.newest_kept_id, " cannot be restored"));
    }
  }
  for (const int64_t id : plan.ids) {
    if (Status s = files_.Remove(ManifestPath(id)); !s.ok()) return s;
  }
  if (Status s = files_.SyncDirectory(path_ + "/manifests"); !s.ok()) return s;
  for (const std::string& path : plan.chunk_paths) {
    if (Status s = files_.Remove(path); !s.ok()) return s;
  }
  return {};
}

}  // namespace orbitmq::tools
