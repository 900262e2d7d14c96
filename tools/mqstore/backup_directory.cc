// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/backup_directory.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "remoting/s3/s3_store.h"
#include "tools/mqstore/backup_bucket.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kManifestBytesMax = int64_t{4} << 30;

std::string BackupManifestKey(int64_t id) { return StrCat("manifests/", id); }

ObjectEntry ChunkOf(const BackupExtent& extent) {
  return {StrCat("chunks/", extent.sha256.substr(0, 2), "/", extent.sha256), extent.bytes};
}

// The extra byte reveals a longer file.
ObjectEntry ChunkToRead(const BackupExtent& extent) { return {ChunkOf(extent).key, extent.bytes + 1}; }

std::vector<ObjectEntry> ChunksOf(const BackupManifest& manifest,
                                  ObjectEntry (*convert)(const BackupExtent&)) {
  std::vector<ObjectEntry> chunks;
  for (const auto& [path, file] : manifest.files) {
    for (const BackupExtent& extent : file.extents) chunks.push_back(convert(extent));
  }
  return chunks;
}

}  // namespace

bool IsBucketAddress(std::string_view path) {
  // A mistyped address must not become a local directory.
  return AsciiLower(path).starts_with("s3:") || path.find("://") != std::string_view::npos;
}

BackupDirectory::BackupDirectory(std::string path, std::unique_ptr<BackupMedium> medium)
    : path_(std::move(path)), medium_(std::move(medium)) {}

Result<std::unique_ptr<BackupDirectory>> BackupDirectory::Open(Env& env, const Location& location,
                                                               BackupUse use) {
  if (!IsBucketAddress(location.path)) {
    auto disk = OpenBackupDisk(env.files(), location.path, use);
    if (!disk.ok()) return disk.status();
    return std::make_unique<BackupDirectory>(location.path, *std::move(disk));
  }
  auto store = net::OpenS3Store(env, location.path, {.throttling_timeout = std::chrono::minutes(5)});
  if (!store.ok()) return store.status();
  const std::string name(Split(location.path, '?')[0]);
  auto bucket = OpenBackupBucket(env, *std::move(store), {name, use, location.take_over});
  if (!bucket.ok()) return bucket.status();
  return std::make_unique<BackupDirectory>(name, *std::move(bucket));
}

Result<std::vector<int64_t>> BackupDirectory::Ids() {
  auto listed = medium_->List("manifests");
  if (!listed.ok()) return listed.status();
  std::vector<int64_t> ids;
  for (const ObjectEntry& entry : *listed) {
    const int32_t id = ParseInt<int32_t>(Split(entry.key, '/').back()).value_or(0);
    if (id > 0 && entry.key == BackupManifestKey(id)) ids.push_back(id);
  }
  std::ranges::sort(ids);
  return ids;
}

Result<BackupManifest> BackupDirectory::Load(int64_t id) {
  const std::string path = StrCat(path_, "/", BackupManifestKey(id));
  const auto text = medium_->Read({BackupManifestKey(id), kManifestBytesMax});
  if (text.status().code() == StatusCode::kNotFound) {
    return Status(StatusCode::kNotFound, StrCat(path_, " has no backup ", id, "; see mqstore list-backups"));
  }
  if (!text.ok()) return text.status();
  if (std::ssize(*text) == kManifestBytesMax)
    return Status(StatusCode::kResourceExhausted, path + " is too large");
  auto manifest = BackupManifest::Decode(*text);
  if (!manifest.ok()) return manifest.status().Annotate(path);
  return manifest;
}

Result<int64_t> BackupDirectory::Commit(const BackupManifest& manifest) {
  // Reused chunks count too, because an interrupted backup may have left their directories unsynced.
  if (Status s = medium_->Sync("chunks", ChunksOf(manifest, ChunkOf)); !s.ok()) return s;
  // A provider may accept uploads that it does not return as a restore asks for them.
  constexpr char kUnreadable[] = "the backup cannot be read back";
  const auto with_data =
      std::ranges::find_if(manifest.files, [](const auto& file) { return !file.second.extents.empty(); });
  if (with_data != manifest.files.end()) {
    const Status read = ReadChunk(with_data->second.extents.back()).status();
    if (!read.ok())
      return read.Annotate(
          StrCat(kUnreadable, read.code() == StatusCode::kCorrupt ? "; take one with --full" : ""));
  }
  auto ids = Ids();
  if (!ids.ok()) return ids.status();
  const int64_t id = ids->empty() ? 1 : ids->back() + 1;
  if (Status s = medium_->Write(BackupManifestKey(id), manifest.Encode()); !s.ok()) return s;
  if (Status s = medium_->Sync("manifests", {}); !s.ok()) return s;
  if (const auto loaded = Load(id); !loaded.ok()) return loaded.status().Annotate(kUnreadable);
  return id;
}

Result<bool> BackupDirectory::HasChunk(const BackupExtent& extent) {
  return medium_->HasChunk(ChunkOf(extent));
}

Status BackupDirectory::WriteChunk(const BackupExtent& extent, std::string_view bytes) {
  return medium_->Write(ChunkOf(extent).key, bytes);
}

void BackupDirectory::ReadAhead(const BackupManifest& manifest) {
  medium_->ReadAhead(ChunksOf(manifest, ChunkToRead));
}

Result<std::string> BackupDirectory::ReadChunk(const BackupExtent& extent) {
  const std::string path = StrCat(path_, "/", ChunkOf(extent).key);
  auto bytes = medium_->Read(ChunkToRead(extent));
  if (bytes.status().code() == StatusCode::kNotFound)
    return Status(StatusCode::kCorrupt, path + " is missing");
  if (bytes.ok() && (std::ssize(*bytes) != extent.bytes || Sha256Hex(*bytes) != extent.sha256)) {
    return Status(StatusCode::kCorrupt, path + " does not match its checksum");
  }
  return bytes;
}

Status BackupDirectory::Verify(const BackupManifest& manifest, const BackupProgress& progress) {
  const int64_t total = manifest.DataBytes();
  int64_t done = 0;
  ReadAhead(manifest);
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
  const auto chunks = medium_->List("chunks");
  if (!chunks.ok()) return chunks.status();
  for (const ObjectEntry& chunk : *chunks) {
    const auto parts = Split(chunk.key, '/');
    const bool is_chunk =
        parts.size() == 3 && parts[2].starts_with(parts[1]) && Split(parts[2], '.')[0].size() == 64;
    if (!is_chunk || needed.contains(std::string(parts[2]))) continue;
    plan.chunk_keys.push_back(chunk.key);
    plan.bytes += chunk.bytes;
  }
  return plan;
}

Status BackupDirectory::Prune(const PrunePlan& plan, const BackupProgress& progress) {
  if (!plan.ids.empty()) {
    const auto newest = Load(plan.newest_kept_id);
    if (Status s = newest.ok() ? Verify(*newest, progress) : newest.status(); !s.ok()) {
      if (s.code() != StatusCode::kCorrupt) return s.Annotate("nothing was removed");
      return s.Annotate(StrCat("nothing was removed; take a backup with --full first, because backup ",
                               plan.newest_kept_id, " cannot be restored"));
    }
  }
  std::vector<std::string> manifests;
  for (const int64_t id : plan.ids) manifests.push_back(BackupManifestKey(id));
  if (Status s = medium_->Remove(manifests); !s.ok()) return s;
  if (Status s = medium_->Sync("manifests", {}); !s.ok()) return s;
  return medium_->Remove(plan.chunk_keys);
}

}  // namespace orbitmq::tools
