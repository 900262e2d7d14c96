// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/boot_file.h"

#include <algorithm>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/env/file_system.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

// Values that the file may contain instead of a boot id.
constexpr std::string_view kAllSynced = "synced";
constexpr std::string_view kLostTail = "lost";
// The marker of a broker that may lack records, but has not led yet.
constexpr LogOffset kNoReuseYet{INT64_MAX};

}  // namespace

BootFile::BootFile(Env& env, const BrokerOptions& options)
    : env_(env),
      path_(store::PathOf(options.store_path_root_dir, store::StoreFile::kBootId)),
      marker_prefix_(store::PathOf(options.store_path_root_dir, store::StoreFile::kReuseMarkers)),
      contents_(options.flush_disk_type == store::FlushMode::kSync ? kAllSynced : env.identity().boot_id),
      elected_(options.enable_controller_mode),
      unknown_(options.accept_missing) {}

// A killed process loses no data, because the kernel still writes back its pages.
Status BootFile::Load(bool crashed) {
  const bool exists = env_.files().Exists(path_);
  const Result<std::string> before =
      exists ? ReadWholeFile(env_.files(), path_, limits::kConfigFileBytesMax) : std::string();
  if (!before.ok()) return before.status();
  if (Status s = LoadMarkers(); !s.ok()) return s;
  // A process that does not maintain the file has crashed.
  if (crashed && (!exists || (*before == kAllSynced && contents_ != kAllSynced))) unknown_.store(true);
  if (unknown_.load() && elected_) MarkReuse(kNoReuseYet);
  const bool same_boot = !before->empty() && *before == env_.identity().boot_id;
  lost_tail_.store((exists && !same_boot && *before != kAllSynced) || (unknown_.load() && !elected_));
  if (exists && *before == (lost_tail() ? kLostTail : contents_)) return {};
  Status saved = CreateDirectoriesDurably(env_.files(), DirectoryOf(path_));
  if (saved.ok()) saved = WriteOrEmpty(lost_tail() ? kLostTail : contents_);
  return !exists && !elected_ && saved.code() == StatusCode::kResourceExhausted ? Status() : saved;
}

Status BootFile::LoadMarkers() {
  const std::string directory = DirectoryOf(path_);
  const auto entries = env_.files().List(directory);
  if (!entries.ok()) return entries.status().code() == StatusCode::kNotFound ? Status() : entries.status();
  for (const DirEntry& entry : *entries) {
    const std::string path = StrCat(directory, "/", entry.name);
    if (!path.starts_with(marker_prefix_)) continue;
    if (const auto from = ParseInt<int64_t>(path.substr(marker_prefix_.size())))
      markers_.insert(LogOffset{*from});
  }
  if (!markers_.empty()) unknown_.store(true);
  return {};
}

// The offset is in the name, because an empty file needs no space.
void BootFile::MarkReuse(LogOffset from) {
  // Create a known marker again, because the earlier attempt may have failed.
  if (!markers_.empty()) from = std::min(from, *markers_.begin());
  markers_.insert(from);
  unknown_.store(true);
  FileSystem& files = env_.files();
  Status saved = CreateDirectoriesDurably(files, DirectoryOf(path_));
  if (saved.ok()) saved = files.Open(StrCat(marker_prefix_, from.value), OpenMode::kCreate).status();
  if (saved.ok()) saved = files.SyncDirectory(DirectoryOf(path_));
  if (!saved.ok()) env_.log().Error("cannot record that offsets need fences", {{"error", saved.ToString()}});
}

std::optional<LogOffset> BootFile::reused_from() const {
  if (markers_.empty() || *markers_.begin() == kNoReuseYet) return std::nullopt;
  return *markers_.begin();
}

Status BootFile::RemoveMarkers() {
  if (markers_.empty()) return {};
  for (const LogOffset from : markers_) {
    const Status removed = env_.files().Remove(StrCat(marker_prefix_, from.value));
    if (!removed.ok() && removed.code() != StatusCode::kNotFound) return removed;
  }
  markers_.clear();
  return env_.files().SyncDirectory(DirectoryOf(path_));
}

// A full disk must not prevent startup. An empty file needs no space and makes the next startup assume a
// power loss.
Status BootFile::WriteOrEmpty(std::string_view text) {
  const Status written = WriteFileAtomically(env_.files(), path_, text);
  if (written.code() != StatusCode::kResourceExhausted) return written;
  const auto file = env_.files().Open(path_, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  const Status emptied = (*file)->Truncate(0);
  return emptied.ok() ? (*file)->Sync() : emptied;
}

Status BootFile::MarkLostTail() { return lost_tail_.exchange(true) ? Status() : WriteOrEmpty(kLostTail); }

Status BootFile::MarkStoreFailed() {
  store_failed_ = true;
  return contents_ == kAllSynced ? Status() : WriteOrEmpty(kLostTail);
}

Status BootFile::Clear() {
  if (store_failed_) return {};
  if (Status s = RemoveMarkers(); !s.ok()) return s;
  unknown_.store(false);
  if (!lost_tail()) return {};
  Status saved = WriteFileAtomically(env_.files(), path_, contents_);
  if (saved.ok()) lost_tail_.store(false);
  return saved;
}

Status BootFile::SaveCleanShutdown() {
  return lost_tail() ? Status() : WriteFileAtomically(env_.files(), path_, kAllSynced);
}

}  // namespace orbitmq::broker
