// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/table_journal.h"

#include <optional>
#include <utility>

#include "common/base/limits.h"
#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

std::string VersionText(const proto::DataVersion& version) {
  return StrCat(version.state_version, ',', version.counter, ',', version.timestamp);
}

std::optional<proto::DataVersion> ParseVersion(std::string_view text) {
  const auto parts = Split(text, ',');
  if (parts.size() != 3) return std::nullopt;
  const auto state_version = ParseInt<int64_t>(parts[0]);
  const auto counter = ParseInt<int64_t>(parts[1]);
  const auto timestamp = ParseInt<int64_t>(parts[2]);
  if (!state_version || !counter || !timestamp) return std::nullopt;
  return proto::DataVersion{.counter = *counter, .state_version = *state_version, .timestamp = *timestamp};
}

}  // namespace

Status TableJournal::Replay(proto::DataVersion& version, const std::function<bool(std::string_view)>& apply) {
  exists_ = files_.Exists(path_);
  if (!exists_) return {};
  const auto text = ReadWholeFile(files_, path_, limits::kTableFileBytesMax);
  if (!text.ok()) return text.status();
  for (std::string_view line : Split(*text, '\n')) {
    const std::string prefix = StrCat(VersionText(version), ' ');
    if (!line.starts_with(prefix)) continue;
    line.remove_prefix(prefix.size());
    const size_t space = line.find(' ');
    const auto after = space == line.npos ? std::nullopt : ParseVersion(line.substr(0, space));
    if (!after || !apply(line.substr(space + 1))) break;
    version = *after;
  }
  return {};
}

void TableJournal::Add(const proto::DataVersion& before, const proto::DataVersion& after,
                       std::string_view json) {
  const MutexLock lock(mutex_);
  if (!needs_rewrite_) StrAppend(pending_, VersionText(before), ' ', VersionText(after), ' ', json, '\n');
}

void TableJournal::RequireRewrite() {
  const MutexLock lock(mutex_);
  needs_rewrite_ = true;
}

bool TableJournal::TryAppend() {
  std::string lines;
  {
    const MutexLock lock(mutex_);
    lines.swap(pending_);
    if (std::exchange(needs_rewrite_, false)) return false;
  }
  // Tables that never use the journal report no changes, and are rewritten on every save.
  return lines.empty() ? !empty() : Append(lines).ok();
}

Status TableJournal::Append(std::string_view lines) {
  exists_ = true;
  const auto file = files_.Open(path_, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  if (Status s = empty() ? (*file)->Truncate(0) : Status(); !s.ok()) return s;
  const std::string_view pieces[] = {lines};
  if (Status s = (*file)->WriteAt(bytes_, pieces); !s.ok()) return s;
  if (Status s = (*file)->Sync(); !s.ok()) return s;
  if (Status s = empty() ? files_.SyncDirectory(DirectoryOf(path_)) : Status(); !s.ok()) return s;
  bytes_ += lines.size();
  return {};
}

void TableJournal::OnRewritten(const Status& status) {
  if (!status.ok()) return RequireRewrite();
  bytes_ = 0;
  if (std::exchange(exists_, false)) (void)files_.Remove(path_);
}

}  // namespace orbitmq::broker
