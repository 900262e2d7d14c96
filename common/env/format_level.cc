// SPDX-License-Identifier: Apache-2.0
#include "common/env/format_level.h"

#include "common/base/crc32.h"
#include "common/base/strings.h"

namespace orbitmq {
namespace {

constexpr uint64_t kLevelFileBytesMax = 4096;

std::string LevelFileLine(int32_t level) {
  const std::string covered = StrCat("OMQLEVEL ", level);
  return StrCat(covered, " ", Crc32(covered));
}

}  // namespace

Result<int32_t> DecodeFormatLevel(std::string_view text, const Release& release, std::string_view path) {
  const std::string_view line = text.substr(0, text.find('\n'));
  const auto words = Split(line, ' ');
  const int32_t level = words.size() == 3 ? ParseInt<int32_t>(words[1]).value_or(0) : 0;
  if (level < kBaseFormatLevel || line != LevelFileLine(level)) {
    return Status(StatusCode::kCorrupt, StrCat(path,
                                               " is corrupt; copy it from another server of the cluster, or "
                                               "delete it if the format level has never been raised"));
  }
  if (Status supported = release.CheckLevel(path, level); !supported.ok()) return supported;
  return level;
}

// A corrupt file has no fallback, because its previous version holds a lower level.
Result<int32_t> ReadFormatLevel(FileSystem& files, const std::string& path, const Release& release) {
  if (!files.Exists(path) && !files.Exists(path + ".bak")) return kBaseFormatLevel;
  const auto text = ReadFileOrBackup(files, path, kLevelFileBytesMax);
  if (!text.ok()) return text.status();
  return DecodeFormatLevel(*text, release, path);
}

Status FormatLevel::Load() {
  const Result<int32_t> level = ReadFormatLevel(env_.files(), path_, release());
  if (!level.ok()) return level.status();
  active_.store(*level);
  // The previous process may have been killed before it synced the directory.
  if (*level > kBaseFormatLevel) return env_.files().SyncDirectory(DirectoryOf(path_));
  // A missing file means the same, so a full disk need not prevent the start.
  if (!env_.files().Exists(path_)) (void)Save(*level);
  return {};
}

Status FormatLevel::Save(int32_t level) {
  if (Status s = CreateDirectoriesDurably(env_.files(), DirectoryOf(path_)); !s.ok()) return s;
  return WriteFileAtomically(env_.files(), path_, LevelFileLine(level) + "\n");
}

Status FormatLevel::Raise(std::string_view holder, int32_t level) {
  if (level <= active()) return {};
  if (Status supported = release().CheckLevel(holder, level); !supported.ok()) return supported;
  {
    const MutexLock lock(save_mutex_);
    if (level <= active()) return {};
    if (Status saved = Save(level); !saved.ok()) return saved.Annotate("cannot save the format level");
    active_.store(level);
  }
  env_.log().Info("raised the format level", {{"level", level}, {"source", holder}});
  return {};
}

Status FormatLevel::Follow(std::string_view holder, int32_t level) {
  const Status raised = Raise(holder, level);
  if (level > release().level_max) MarkOutdated(raised.text());
  return raised;
}

void FormatLevel::MarkOutdated(std::string_view why) {
  if (outdated()) return;
  why_outdated_.Set(std::string(why));
  outdated_.store(true);
  env_.log().Error(
      "this release is too old for its cluster; the server neither replicates nor serves clients",
      {{"reason", why}});
}

}  // namespace orbitmq
