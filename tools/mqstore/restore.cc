// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/restore.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/env/format_level.h"
#include "store/api/archive.h"
#include "store/api/store_files.h"
#include "store/api/unsupported_content.h"
#include "store/log/segment_file.h"

namespace orbitmq::tools {
namespace {

constexpr std::string_view kAsidePrefix = "replaced-";
constexpr std::string_view kPhaseMoving = "moving";
constexpr std::string_view kPhaseWriting = "writing";

// Removal is tried first, so that a symbolic link is removed instead of followed.
Status RemoveRestoredTree(FileSystem& files, const std::string& path) {
  Status removed = files.Remove(path);
  if (removed.ok()) return removed;
  const auto listed = files.List(path);
  if (!listed.ok()) return removed;
  for (const DirEntry& entry : *listed) {
    if (Status s = RemoveRestoredTree(files, StrCat(path, "/", entry.name)); !s.ok()) return s;
  }
  return files.Remove(path);
}

Result<int32_t> LevelOfBackup(BackupDirectory& backups, const BackupManifest& manifest) {
  const auto file = manifest.files.find(std::string(store::RelativePath(store::StoreFile::kFormatLevel)));
  if (file == manifest.files.end() || file->second.extents.empty()) return kBaseFormatLevel;
  const auto text = backups.ReadChunk(file->second.extents.front());
  return text.ok() ? DecodeFormatLevel(*text, ThisRelease(), "the backup") : text.status();
}

}  // namespace

StoreRestore::StoreRestore(FileSystem& files, RestoreOptions options,
                           std::unique_ptr<BackupDirectory> backups)
    : files_(files),
      options_(std::move(options)),
      log_dir_(store::PathOf(options_.root, store::StoreFile::kCommitLog, options_.commit_log_dir)),
      backups_(std::move(backups)) {}

Result<std::unique_ptr<StoreRestore>> StoreRestore::Plan(Env& env, RestoreOptions options) {
  auto backups = BackupDirectory::Open(env, {options.backups}, BackupUse::kRead);
  if (!backups.ok()) return backups.status();
  if (options.id == 0) {
    const auto ids = (*backups)->Ids();
    if (!ids.ok()) return ids.status();
    if (ids->empty()) return Status(StatusCode::kNotFound, options.backups + " has no complete backup");
    options.id = ids->back();
  }
  auto manifest = (*backups)->Load(options.id);
  if (!manifest.ok()) return manifest.status();
  const auto level = LevelOfBackup(**backups, *manifest);
  if (!level.ok()) return level.status();
  // A corrupt store can be replaced, but this release does not know which files belong to a newer one.
  if (Status s = store::CheckFormatLevel(env.files(), options.root); s.code() == StatusCode::kNotSupported)
    return Status(s.code(), StrCat(s.text(), ", or restore into an empty directory"));
  if (manifest->separate_log && options.commit_log_dir.empty()) {
    // Otherwise the broker would combine the restored queues with the log that is still in that directory.
    return Status(
        StatusCode::kInvalidArgument,
        "the backup is of a broker with storePathCommitLog; pass the log's directory as --commit-log");
  }
  auto restore = std::make_unique<StoreRestore>(env.files(), std::move(options), *std::move(backups));
  restore->format_level_ = *level;
  restore->manifest_ = *std::move(manifest);
  restore->aside_name_ = StrCat(kAsidePrefix, ToEpochMillis(env.clock().Wall()));
  if (env.files().Exists(store::PathOf(restore->options_.root, store::StoreFile::kLock))) {
    if (Status s = restore->Lock(); !s.ok()) return s;
  }
  if (Status s = restore->Inspect(); !s.ok()) return s;
  if (Status s = restore->CheckFreeSpace(); !s.ok()) return s;
  if (Status s = restore->backups_->Verify(restore->manifest_, restore->options_.progress); !s.ok()) return s;
  return restore;
}

Status StoreRestore::Lock() {
  auto lock = files_.Lock(store::PathOf(options_.root, store::StoreFile::kLock));
  if (lock.status().code() == StatusCode::kAlreadyExists) {
    return lock.status().Annotate(StrCat("a broker or mqstore is using ", options_.root, "; stop it first"));
  }
  if (!lock.ok()) return lock.status();
  lock_ = *std::move(lock);
  return {};
}

Result<std::vector<std::string>> StoreRestore::ListOwned(const std::string& directory) {
  std::vector<std::string> names;
  if (!files_.Exists(directory)) return names;
  const auto listed = files_.List(directory);
  if (!listed.ok()) return listed.status();
  for (const DirEntry& entry : *listed) {
    // Entries without a rule stay, because operators keep configuration files and logs in the data directory.
    const store::StoreFileRule* rule = store::FindStoreFileRule(entry.name);
    if (directory == log_dir_ ? store::ParseOffsetFileName(entry.name).has_value()
                              : rule != nullptr && rule->restore == store::OnRestore::kReplace) {
      names.push_back(entry.name);
    }
  }
  return names;
}

Status StoreRestore::Inspect() {
  if (log_dir_ == options_.root) {
    return {StatusCode::kInvalidArgument, "--commit-log must differ from the data directory"};
  }
  const std::string marker = store::PathOf(options_.root, store::StoreFile::kRestoreIncomplete);
  if (files_.Exists(marker)) {
    const auto text = ReadWholeFile(files_, marker, 4096);
    if (!text.ok()) return text.status();
    const std::vector<std::string_view> words = Split(Trim(*text), ' ');
    if (words.size() == 2 && words[1].starts_with(kAsidePrefix) &&
        ParseInt<int64_t>(words[1].substr(kAsidePrefix.size()))) {
      partial_ = words[0] == kPhaseWriting;
      aside_name_ = words[1];
    }
  }
  const auto entries = ListOwned(options_.root);
  if (!entries.ok()) return entries.status();
  const auto segments = ListOwned(log_dir_);
  if (!segments.ok()) return segments.status();
  // A rerun may name another log directory, so segments are deleted only if this restore would write them.
  const bool foreign_segments = std::ranges::any_of(*segments, [this](const std::string& name) {
    return !manifest_.files.contains(StrCat(kBackupLogPrefix, name));
  });
  if (partial_ && foreign_segments) {
    partial_ = false;
    aside_name_ += "0";
  }
  replaces_store_ = !partial_ && (!entries->empty() || !segments->empty());
  return {};
}

// Checks only the log's disk, which needs most of the space.
Status StoreRestore::CheckFreeSpace() {
  if (partial_) return {};
  int64_t needed = manifest_.log_end - manifest_.log_begin;
  if (options_.commit_log_dir.empty()) needed = manifest_.DataBytes();
  std::string directory = log_dir_;
  while (!files_.Exists(directory) && directory.find('/') != std::string::npos) {
    directory = DirectoryOf(directory);
  }
  const auto space = files_.Space(directory);
  if (!space.ok() || std::cmp_greater_equal(space->free_bytes, needed)) return {};
  return {StatusCode::kResourceExhausted,
          StrCat("the restore needs ", needed, " bytes, but ", directory, " has ", space->free_bytes,
                 " free; free some space, or move the existing store to another disk")};
}

std::vector<std::string> StoreRestore::ReplacedDirectories() const {
  std::vector<std::string> directories;
  const std::string in_root = StrCat(options_.root, "/", aside_name_);
  const std::string in_log = StrCat(log_dir_, "/", aside_name_);
  if (replaces_store_ || files_.Exists(in_root)) directories.push_back(in_root);
  if (files_.Exists(in_log)) directories.push_back(in_log);
  return directories;
}

Status StoreRestore::WriteMarker(std::string_view phase) {
  const std::string path = store::PathOf(options_.root, store::StoreFile::kRestoreIncomplete);
  if (Status s = WriteThenRename(files_, path, StrCat(phase, " ", aside_name_, "\n")); !s.ok()) return s;
  return files_.SyncDirectory(options_.root);
}

Status StoreRestore::MoveStoreAside() {
  const std::string aside = StrCat(options_.root, "/", aside_name_);
  if (Status s = CreateDirectoriesDurably(files_, aside + "/commitlog"); !s.ok()) return s;
  const auto entries = ListOwned(options_.root);
  if (!entries.ok()) return entries.status();
  for (const std::string& name : *entries) {
    if (Status s = files_.Rename(StrCat(options_.root, "/", name), StrCat(aside, "/", name)); !s.ok())
      return s;
  }
  const auto lock_text = ReadWholeFile(files_, store::PathOf(options_.root, store::StoreFile::kLock), 4096);
  if (!lock_text.ok()) return lock_text.status();
  if (Status s = WriteThenRename(files_, aside + "/lock", *lock_text); !s.ok()) return s;
  // The log's directory stays, because it may be a mount point or a link to another disk. Segments cannot be
  // renamed from such a disk, and move to a subdirectory instead.
  const auto segments = ListOwned(log_dir_);
  if (!segments.ok()) return segments.status();
  std::string target = aside + "/commitlog";
  for (const std::string& name : *segments) {
    const std::string from = StrCat(log_dir_, "/", name);
    if (files_.Rename(from, StrCat(target, "/", name)).ok()) continue;
    target = StrCat(log_dir_, "/", aside_name_);
    if (Status s = files_.CreateDirectories(target); !s.ok()) return s;
    if (Status s = files_.Rename(from, StrCat(target, "/", name)); !s.ok()) return s;
  }
  for (const std::string& directory : {target, aside, log_dir_, options_.root}) {
    if (Status s = files_.SyncDirectory(directory); !s.ok()) return s;
  }
  return {};
}

Status StoreRestore::RemovePartialStore() {
  for (const std::string& directory : {options_.root, log_dir_}) {
    const auto names = ListOwned(directory);
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) {
      if (Status s = RemoveRestoredTree(files_, StrCat(directory, "/", name)); !s.ok()) return s;
    }
  }
  return {};
}

Status StoreRestore::WriteFiles() {
  backups_->ReadAhead(manifest_);
  const int64_t total = manifest_.DataBytes();
  int64_t done = 0;
  std::set<std::string> directories{options_.root, log_dir_};
  // A million lite topics would otherwise need three million syncs.
  constexpr size_t kSyncAllFilesMin = 2048;
  const bool sync_all = manifest_.files.size() >= kSyncAllFilesMin && files_.SyncAll(options_.root).ok();
  const std::string queues = store::PathOf(options_.root, store::StoreFile::kConsumeQueues);
  const auto is_deferred = [&](const std::string& path) { return sync_all && path.starts_with(queues); };
  for (const auto& [key, stored] : manifest_.files) {
    const std::string path = key.starts_with(kBackupLogPrefix)
                                 ? StrCat(log_dir_, "/", key.substr(kBackupLogPrefix.size()))
                                 : StrCat(options_.root, "/", key);
    std::string directory = DirectoryOf(path);
    if (Status s = files_.CreateDirectories(directory); !s.ok()) return s;
    while (directories.insert(directory).second) directory = DirectoryOf(directory);
    auto file = files_.Open(path, OpenMode::kCreate);
    if (!file.ok()) return file.status();
    if (Status s = (*file)->Truncate(0); !s.ok()) return s;
    if (Status s = (*file)->Truncate(static_cast<uint64_t>(stored.size)); !s.ok()) return s;
    for (const BackupExtent& extent : stored.extents) {
      const auto bytes = backups_->ReadChunk(extent);
      if (!bytes.ok()) return bytes.status();
      const std::string_view pieces[] = {*bytes};
      if (Status s = (*file)->WriteAt(static_cast<uint64_t>(extent.offset), pieces); !s.ok()) return s;
      options_.progress("restoring", done += extent.bytes, total);
    }
    if (Status s = is_deferred(path) ? Status() : (*file)->Sync(); !s.ok()) return s;
  }
  for (const std::string& directory : directories) {
    if (Status s = is_deferred(directory) ? Status() : files_.SyncDirectory(directory); !s.ok()) return s;
  }
  return sync_all && files_.Exists(queues) ? files_.SyncAll(queues) : Status();
}

Status StoreRestore::Run() {
  if (Status s = CreateDirectoriesDurably(files_, options_.root); !s.ok()) return s;
  if (lock_ == nullptr) {
    if (Status s = Lock(); !s.ok()) return s;
    const bool confirmed = replaces_store_;
    if (Status s = Inspect(); !s.ok()) return s;
    if (replaces_store_ && !confirmed) {
      return {StatusCode::kAlreadyExists, StrCat("a store has appeared in ", options_.root)};
    }
  }
  if (Status s = WriteMarker(partial_ ? kPhaseWriting : kPhaseMoving); !s.ok()) return s;
  if (Status s = CreateDirectoriesDurably(files_, log_dir_); !s.ok()) return s;
  if (Status s = replaces_store_ ? MoveStoreAside() : RemovePartialStore(); !s.ok()) return s;
  if (Status s = WriteMarker(kPhaseWriting); !s.ok()) return s;
  if (Status s = WriteFiles(); !s.ok()) return s;
  const std::string restored = store::PathOf(options_.root, store::StoreFile::kRestored);
  if (Status s = CreateDirectoriesDurably(files_, DirectoryOf(restored)); !s.ok()) return s;
  if (Status s = WriteThenRename(files_, restored, ""); !s.ok()) return s;
  // The original may still be using the archive of tiered storage.
  if (format_level_ >= store::kArchiveFormatLevel) {
    const std::string archive = store::PathOf(options_.root, store::StoreFile::kArchiveRestored);
    if (Status s = WriteThenRename(files_, archive, ""); !s.ok()) return s;
  }
  if (Status s = files_.SyncDirectory(DirectoryOf(restored)); !s.ok()) return s;
  if (Status s = files_.Remove(store::PathOf(options_.root, store::StoreFile::kRestoreIncomplete)); !s.ok())
    return s;
  return files_.SyncDirectory(options_.root);
}

}  // namespace orbitmq::tools
