// SPDX-License-Identifier: Apache-2.0
#include "store/log/tail_backup.h"

#include <algorithm>
#include <optional>

#include "common/base/strings.h"
#include "store/api/store_files.h"
#include "store/log/segment_file.h"

namespace orbitmq::store {
namespace {

constexpr size_t kBackupNameFields = 3;  // In a directory name: time, begin, end.

std::string BackupRoot(const std::string& root) { return PathOf(root, StoreFile::kTailBackups); }
std::string LogDirectoryOf(const TailBackup& backup) { return backup.directory + "/commitlog"; }

std::optional<TailBackup> ParseBackupName(const std::string& backup_root, const std::string& name) {
  std::vector<int64_t> numbers;
  for (const std::string_view piece : Split(name, '-')) {
    const auto number = ParseInt<int64_t>(piece);
    if (!number) return std::nullopt;
    numbers.push_back(*number);
  }
  if (numbers.size() != kBackupNameFields) return std::nullopt;
  return TailBackup{StrCat(backup_root, "/", name), {numbers[1]}, {numbers[2]}, numbers[0]};
}

Status CopyFiles(FileSystem& files, const CommitLog& log, const TailBackup& backup) {
  if (Status s = CreateDirectoriesDurably(files, LogDirectoryOf(backup)); !s.ok()) return s;
  for (const auto all = log.segments(); const auto& segment : *all) {
    if (segment->end() <= backup.begin || segment->begin() >= backup.end) continue;
    auto file = files.Open(StrCat(LogDirectoryOf(backup), "/", OffsetFileName(segment->begin().value)),
                           OpenMode::kCreate);
    if (!file.ok()) return file.status();
    const LogOffset from = std::max(backup.begin, segment->begin());
    if (Status s = segment->CopyInto(**file, from, std::min(backup.end, segment->end())); !s.ok()) return s;
  }
  return files.SyncDirectory(LogDirectoryOf(backup));
}

}  // namespace

Result<TailBackup> BackUpTail(FileSystem& files, const std::string& root, const CommitLog& log,
                              LogOffset begin, LogOffset end, int64_t now_ms) {
  TailBackup backup{.directory = {}, .begin = begin, .end = end, .created_ms = now_ms};
  backup.directory = StrCat(BackupRoot(root), "/", now_ms, "-", backup.begin.value, "-", backup.end.value);
  if (Status s = CopyFiles(files, log, backup); !s.ok()) {
    (void)RemoveTailBackup(files, backup);
    return s.Annotate("back up the log tail before truncation");
  }
  return backup;
}

std::vector<TailBackup> ListTailBackups(FileSystem& files, const std::string& root) {
  std::vector<TailBackup> found;
  const std::string backup_root = BackupRoot(root);
  if (!files.Exists(backup_root)) return found;
  const auto listed = files.List(backup_root);
  if (!listed.ok()) return found;
  for (const DirEntry& entry : *listed) {
    auto backup = entry.is_directory ? ParseBackupName(backup_root, entry.name) : std::nullopt;
    if (backup) found.push_back(*std::move(backup));
  }
  std::sort(found.begin(), found.end(),
            [](const TailBackup& a, const TailBackup& b) { return a.created_ms < b.created_ms; });
  return found;
}

Status RemoveTailBackup(FileSystem& files, const TailBackup& backup) {
  const std::string log = LogDirectoryOf(backup);
  if (files.Exists(log)) {
    const auto listed = files.List(log);
    if (!listed.ok()) return listed.status();
    for (const DirEntry& entry : *listed) {
      if (Status s = files.Remove(StrCat(log, "/", entry.name)); !s.ok()) return s;
    }
    if (Status s = files.Remove(log); !s.ok()) return s;
  }
  return files.Remove(backup.directory);
}

}  // namespace orbitmq::store
